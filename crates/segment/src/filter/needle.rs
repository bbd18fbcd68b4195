//! Splits a search text into words and derives what a chunk must contain to match.

use crate::filter::words::{
    Hasher, MIN_SAMPLED, Triple, UUID_LAST, Word, WordTable, core_around, for_each_local_part,
    for_each_triple, for_each_word, is_mapped, uuid_around,
};

/// Number of letter triples that are looked up, per piece and in all. Only the rarest are: text that is no
/// word of a language nearly always has a triple that few chunks contain.
pub(super) const MAX_TRIPLE_LOOKUPS: usize = 4;

/// Maximum number of pieces, of samples of a piece, and of each other kind of part of a needle. Each is checked against
/// every chunk, so a needle must not have thousands. A whole sentence fits, and more would rule out few chunks more.
const MAX_PARTS: usize = 16;

/// Word, or part of a word, of the needle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NeedlePiece {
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
pub(super) enum WordLookup {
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
    /// Somewhere in the value of a field, after decoding.
    FieldPart,
}

/// Words, UUIDs and addresses of a needle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NeedleParts {
    pub(super) pieces: Vec<NeedlePiece>,
    /// Hashes of complete UUIDs. The map has them wherever they stand in a line.
    pub(super) uuids: Vec<u64>,
    /// Hashes of the cores of IPv4 addresses.
    pub(super) cores: Vec<u64>,
    /// Hashes of the local parts of email addresses that cannot begin earlier in the line.
    pub(super) local_parts: Vec<u64>,
}

/// Whether the map can have an entry for a part of the text. If not, the text rules out hardly any chunk.
pub fn is_indexed(text: &[u8]) -> bool {
    let mut has_entry = false;
    for_each_word(text, |word| {
        has_entry |= is_mapped(word.end - word.start, word.mask) || core_around(text, word).is_some();
        for_each_triple(&text[word.start..word.end], |_| has_entry = true);
    });
    for_each_local_part(text, |_| has_entry = true);
    has_entry
}

/// Splits a needle at all bytes that are not part of words. Leaving out parts only adds false positives.
pub(super) fn split_needle(needle: &[u8], occurrence: Occurrence, hasher: &Hasher) -> NeedleParts {
    let is_field = occurrence == Occurrence::Field;
    let mut words = Vec::new();
    let mut uuids = Vec::new();
    let mut cores = Vec::new();
    let mut local_parts = Vec::new();
    for_each_word(needle, |word| {
        let is_bounded = is_field || (word.start > 0 && word.end < needle.len());
        keep_rarest(&mut words, NeedleWord::new(needle, word, is_bounded));
        if word.end - word.start >= UUID_LAST
            && let Some(uuid) = uuid_around(needle, word.start)
        {
            keep_first(&mut uuids, hasher.uuid(uuid));
        }
        if let Some(core) = core_around(needle, word) {
            keep_first(&mut cores, hasher.core(core));
        }
    });
    for_each_local_part(needle, |part| {
        // The line `mary.ann.lee@` contains `ann.lee@`. A value of a field follows a blank or one of `"=:,[`.
        if is_field || part.start > 0 {
            keep_first(&mut local_parts, hasher.local_part(&needle[part]));
        }
    });
    let pieces = words.into_iter().map(|word| NeedlePiece::new(word, hasher)).collect();
    NeedleParts { pieces, uuids, cores, local_parts }
}

/// Candidate for a [`NeedlePiece`], which is expensive to make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct NeedleWord<'a> {
    text: &'a [u8],
    mask: u8,
    is_bounded: bool,
}

impl<'a> NeedleWord<'a> {
    fn new(needle: &'a [u8], word: Word, is_bounded: bool) -> Self {
        Self { text: &needle[word.start..word.end], mask: word.mask, is_bounded }
    }

    /// Words of the map rank above all others.
    fn rank(&self) -> (bool, usize) {
        (is_mapped(self.text.len(), self.mask), rarity(self.text.len(), self.mask))
    }
}

/// Keeps the distinct words with the highest ranks, in descending order.
fn keep_rarest<'a>(kept: &mut Vec<NeedleWord<'a>>, word: NeedleWord<'a>) {
    let place = kept.partition_point(|other| other.rank() >= word.rank());
    if place < MAX_PARTS && !kept.contains(&word) {
        kept.insert(place, word);
        kept.truncate(MAX_PARTS);
    }
}

fn keep_first(kept: &mut Vec<u64>, hash: u64) {
    if kept.len() < MAX_PARTS && !kept.contains(&hash) {
        kept.push(hash);
    }
}

/// Long words with several character classes are rare and rule out most chunks.
const fn rarity(len: usize, mask: u8) -> usize {
    len * mask.count_ones() as usize
}

impl NeedlePiece {
    fn new(word: NeedleWord<'_>, hasher: &Hasher) -> Self {
        let NeedleWord { text, mask, is_bounded } = word;
        let mut triples = Vec::new();
        for_each_triple(text, |triple| triples.push(triple));
        triples.sort_unstable_by_key(|triple| (std::cmp::Reverse(triple.rarity()), *triple));
        triples.dedup();
        triples.truncate(MAX_TRIPLE_LOOKUPS);
        let mut samples = if text.len() >= MIN_SAMPLED { hasher.samples(text) } else { Vec::new() };
        samples.truncate(MAX_PARTS);
        Self {
            len: text.len(),
            mask,
            is_bounded,
            has_fold_variants: text.iter().any(|byte| matches!(byte, b'k' | b'K' | b's' | b'S')),
            hash: hasher.word(text),
            samples,
            triples,
        }
    }

    pub(super) fn lookup(&self, table: &WordTable, is_sampled: bool) -> WordLookup {
        let (longest, longest_short) = table.longest_with(self.mask);
        if longest < self.len {
            return WordLookup::Impossible;
        }
        if !is_mapped(self.len, self.mask) {
            return WordLookup::Possible;
        }
        if self.is_bounded || longest == self.len {
            return WordLookup::Whole;
        }
        if self.len >= MIN_SAMPLED && longest_short <= self.len && is_sampled {
            return WordLookup::WholeOrSampled;
        }
        WordLookup::Possible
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

    /// Lookup priority.
    pub(super) const fn rarity(&self) -> usize {
        rarity(self.len, self.mask)
    }
}

#[cfg(test)]
mod tests {
    use larch_types::SegmentId;

    use super::*;

    #[test]
    fn long_needles_keep_their_rarest_parts() {
        let hasher = Hasher::new(SegmentId::from_u128(1));
        let repeat = |part: fn(usize) -> String| (0..1000).map(part).collect::<String>();
        let cases = [
            "a ".repeat(64_000),
            "a_long_word_of_3_classes ".repeat(1000),
            repeat(|number| format!("{} ", 100_000 + number)),
            repeat(|number| format!("1.{number}.3.4 a.{number}@ ")),
            repeat(|number| format!("01234567-89ab-4def-8123-{number:012} ")),
            repeat(|number| format!("x{number}")),
        ];
        for (number, filler) in cases.iter().enumerate() {
            let needle = format!("{filler} alice0042 {filler}");
            let parts = split_needle(needle.as_bytes(), Occurrence::Substring, &hasher);
            let mut counts =
                vec![parts.pieces.len(), parts.uuids.len(), parts.cores.len(), parts.local_parts.len()];
            counts.extend(parts.pieces.iter().map(|piece| piece.samples().len()));
            assert!(counts.iter().all(|count| *count <= MAX_PARTS), "case {number}: {counts:?}");
            assert!(
                parts.pieces.iter().any(|piece| piece.hash() == hasher.word(b"alice0042")),
                "case {number}"
            );
        }
    }
}
