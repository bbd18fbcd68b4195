//! Splits a search text into words and derives what a chunk must contain to match.

use crate::filter::words::{
    Hasher, MIN_SAMPLED, Triple, UUID_LAST, WordTable, core_around, for_each_triple, for_each_word,
    is_mapped, uuid_around,
};

/// Number of letter triples that are looked up, per piece and in all. Only the rarest are: text that is no
/// word of a language nearly always has a triple that few chunks contain.
pub(super) const MAX_TRIPLE_LOOKUPS: usize = 4;

/// Word, or part of a word, of the needle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Piece {
    len: usize,
    mask: u8,
    /// Both neighbours are separators or ends of a field, so the piece is a whole word of the line.
    is_bounded: bool,
    /// Contains `k` or `s`, which also match a letter outside ASCII if case is ignored.
    has_fold_variants: bool,
    hash: u64,
    /// Samples of a long piece; empty for short ones.
    samples: Vec<u64>,
    /// Rarest letter triples.
    triples: Vec<Triple>,
}

/// Conclusion about a piece from the word table of a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// No word of the chunk is long enough to contain the piece.
    Impossible,
    /// The piece must be a whole word: the chunk has it only if the map does.
    Whole,
    /// The piece is a whole word, or part of a long word whose samples are in the map.
    WholeOrSampled,
    /// The table does not decide.
    Possible,
}

/// How a needle occurs in a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Occurrence {
    Substring,
    SubstringWithoutCase,
    /// The whole value of a field, after decoding. So its first and last words are whole words too.
    Field,
}

/// Words, UUIDs and addresses of a needle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NeedleParts {
    pub(super) pieces: Vec<Piece>,
    /// Hashes of complete UUIDs. The map has them wherever they stand in a line.
    pub(super) uuids: Vec<u64>,
    /// Hashes of the cores of addresses.
    pub(super) cores: Vec<u64>,
}

/// Whether the map can have an entry for a part of the text. If not, the text rules out hardly any chunk.
pub fn is_indexed(text: &[u8]) -> bool {
    let mut has_entry = false;
    for_each_word(text, |word| {
        has_entry |= is_mapped(word.end - word.start, word.mask) || core_around(text, word).is_some();
        for_each_triple(&text[word.start..word.end], |_| has_entry = true);
    });
    has_entry
}

/// Splits a needle at all bytes that are not part of words.
pub(super) fn split_needle(needle: &[u8], occurrence: Occurrence, hasher: &Hasher) -> NeedleParts {
    let mut all = NeedleParts { pieces: Vec::new(), uuids: Vec::new(), cores: Vec::new() };
    for_each_word(needle, |word| {
        let text = &needle[word.start..word.end];
        let mut triples = Vec::new();
        for_each_triple(text, |triple| triples.push(triple));
        triples.sort_unstable_by_key(|triple| (std::cmp::Reverse(triple.rarity()), *triple));
        triples.dedup();
        triples.truncate(MAX_TRIPLE_LOOKUPS);
        all.pieces.push(Piece {
            len: text.len(),
            mask: word.mask,
            is_bounded: occurrence == Occurrence::Field || (word.start > 0 && word.end < needle.len()),
            has_fold_variants: text.iter().any(|byte| matches!(byte, b'k' | b'K' | b's' | b'S')),
            hash: hasher.word(text),
            samples: if text.len() >= MIN_SAMPLED { hasher.samples(text) } else { Vec::new() },
            triples,
        });
        if text.len() >= UUID_LAST
            && let Some(uuid) = uuid_around(needle, word.start)
        {
            all.uuids.push(hasher.uuid(uuid));
        }
        all.cores.extend(core_around(needle, word).map(|core| hasher.core(core)));
    });
    all
}

impl Piece {
    pub(super) fn verdict(&self, table: &WordTable, is_sampled: bool) -> Verdict {
        let (longest, longest_short) = table.longest_with(self.mask);
        if longest < self.len {
            return Verdict::Impossible;
        }
        if !is_mapped(self.len, self.mask) {
            return Verdict::Possible;
        }
        if self.is_bounded || longest == self.len {
            return Verdict::Whole;
        }
        if self.len >= MIN_SAMPLED && longest_short <= self.len && is_sampled {
            return Verdict::WholeOrSampled;
        }
        Verdict::Possible
    }

    pub(super) const fn has_fold_variants(&self) -> bool {
        self.has_fold_variants
    }

    pub(super) const fn hash(&self) -> u64 {
        self.hash
    }

    pub(super) fn samples(&self) -> &[u64] {
        &self.samples
    }

    pub(super) fn triples(&self) -> &[Triple] {
        &self.triples
    }

    /// Lookup priority. Long pieces with several character classes are rare and rule out most chunks.
    pub(super) const fn rarity(&self) -> usize {
        self.len * self.mask.count_ones() as usize
    }
}
