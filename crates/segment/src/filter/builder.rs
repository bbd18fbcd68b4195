//! Builds the filter of a segment while its chunks are written.

use larch_types::SegmentId;
use memchr::{memchr, memchr2_iter};
use xxhash_rust::xxh3::xxh3_64;

use crate::batch::Batch;
use crate::filter::decode::{for_each_decoded, may_be_encoded};
use crate::filter::map::{self, Shape};
use crate::filter::words::{
    Hasher, LONG_WORD, OTHER, TRIPLES, Triple, UUID_LAST, Word, WordTable, core_around, for_each_local_part,
    for_each_triple, for_each_word, is_mapped, uuid_around,
};
use crate::texts::Lines;
use crate::wire::put_varint;

/// Samples of long words may take 1 % of a chunk, at some two bytes each. A chunk with more is full of
/// encoded data, and nobody searches for parts of that.
const BYTES_PER_SAMPLE: usize = 200;

/// Longer words are not sampled: they are encoded data, and sampling needs eight bytes of memory per byte.
const MAX_SAMPLED_WORD: usize = 64 << 10;

/// Maximum number of letter triples of a chunk in the map. Text of one language has some three thousand. A
/// chunk with more holds encoded data, in which nearly every triple occurs.
const MAX_TRIPLES: usize = 4096;

/// Maximum number of local parts of a chunk in the map: one for every 128 bytes of a full chunk.
pub(super) const MAX_LOCAL_PARTS: usize = 32_768;

/// Size of the cache of recent hashes, which keeps repeated words from being collected again. It fits into
/// the L1 cache together with the lines.
const RECENT: usize = 1 << 11;

/// Flags of a chunk: samples of long words are missing; a line contains `ſ` or the Kelvin sign, which match
/// `s` and `k` if case is ignored; all letter triples are in the map; so are the words of decoded
/// lines; so are the cores of IPv4 addresses, in every chunk; so are the local parts of email addresses.
pub(super) const UNSAMPLED: u8 = 1;
pub(super) const HAS_FOLD_VARIANTS: u8 = 2;
pub(super) const HAS_TRIPLES: u8 = 4;
pub(super) const HAS_DECODED: u8 = 8;
pub(super) const HAS_CORES: u8 = 16;
pub(super) const HAS_LOCAL_PARTS: u8 = 32;

/// Encoded filter: its directory and the pages of its map.
pub(crate) struct FilterSections {
    pub(crate) directory: Vec<u8>,
    pub(crate) pages: Vec<u8>,
}

/// Filter with its map decoded, so that its chunks can move to another filter.
pub(crate) struct DecodedFilter {
    pub(super) chunks: Vec<DecodedChunk>,
    /// Hashes that can be in any chunk.
    pub(super) common: Vec<u64>,
}

pub(super) struct DecodedChunk {
    pub(super) table: WordTable,
    pub(super) flags: u8,
    pub(super) hash_bits: u8,
    pub(super) hashes: Vec<u64>,
}

pub(crate) struct FilterBuilder {
    /// Keyed by the segment's id.
    secret: Hasher,
    recent: Vec<u64>,
    entries: Vec<u64>,
    chunks: Vec<(WordTable, u8)>,
    /// Numbers and hash bits of the copied chunks.
    copied: Vec<(usize, u8)>,
    /// Bitmap of the letter triples in the current chunk.
    triples: Vec<u64>,
}

impl FilterBuilder {
    pub(crate) fn new(id: SegmentId) -> Self {
        let triples = vec![0; TRIPLES.div_ceil(64)];
        Self {
            secret: Hasher::new(id),
            recent: vec![0; RECENT],
            entries: Vec::new(),
            chunks: Vec::new(),
            copied: Vec::new(),
            triples,
        }
    }

    /// Starts the next chunk of the segment.
    pub(crate) fn next_chunk(&mut self, batch: &Batch) -> ChunkWords<'_> {
        self.recent.fill(0);
        // No hash of the first slot is odd, so the slot is empty even for the hash 0.
        self.recent[0] = 1;
        self.triples.fill(0);
        let mut words = ChunkWords {
            secret: self.secret,
            chunk: self.chunks.len() as u32,
            recent: &mut self.recent,
            entries: &mut self.entries,
            chunks: &mut self.chunks,
            table: WordTable::new(),
            samples: Vec::new(),
            samples_left: batch.buffer_bytes() / BYTES_PER_SAMPLE,
            flags: if has_fold_variants(batch.lines().buffer()) { HAS_FOLD_VARIANTS } else { 0 },
            triples: &mut self.triples,
            triple_count: 0,
            local_part_count: 0,
        };
        if memchr(b'@', batch.lines().buffer()).is_some() {
            batch.lines().iter().for_each(|line| words.add_local_parts(line));
        }
        words
    }

    /// Adds a chunk of another filter as the next one. Panics if the chunk does not exist.
    pub(crate) fn copy_chunk(&mut self, from: &DecodedFilter, chunk: u32) {
        let copy = &from.chunks[chunk as usize];
        let number = self.chunks.len();
        let hashes = copy.hashes.iter().chain(&from.common);
        self.entries
            .extend(hashes.map(|hash| map::entry(*hash & !(u64::MAX >> copy.hash_bits), number as u32)));
        self.chunks.push((copy.table, copy.flags));
        self.copied.push((number, copy.hash_bits));
    }

    /// Returns `None` if there are no chunks, or more than an entry can number.
    pub(crate) fn finish(mut self) -> Option<FilterSections> {
        if self.chunks.is_empty() || self.chunks.len() >= map::MAX_CHUNKS {
            return None;
        }
        self.entries.sort_unstable();
        self.entries.dedup();
        // An entry for "any chunk" needs all hash bits, and a copied chunk may lack some.
        if self.copied.is_empty() {
            map::join_common(&mut self.entries, self.chunks.len() as u32);
        }
        let entries = self.entries;
        let most_bits = map::mergeable_hash_bits(entries.len());
        let mut hash_bits = vec![most_bits; self.chunks.len()];
        for (chunk, bits) in self.copied {
            hash_bits[chunk] = bits.min(most_bits);
        }
        let shape = Shape::new(entries.len(), &hash_bits);
        let mut directory = Vec::new();
        put_varint(&mut directory, self.chunks.len() as u64);
        for (table, flags) in &self.chunks {
            directory.extend_from_slice(&table.longest);
            directory.extend_from_slice(&table.longest_short);
            directory.push(*flags);
        }
        put_varint(&mut directory, entries.len() as u64);
        directory.extend_from_slice(&hash_bits);
        let mut pages = Vec::new();
        for page in map::encode(&entries, &shape) {
            put_varint(&mut directory, page.len() as u64);
            directory.extend_from_slice(&xxh3_64(&page).to_le_bytes());
            pages.extend_from_slice(&page);
        }
        Some(FilterSections { directory, pages })
    }
}

/// Whether the text contains `ſ` (U+017F) or the Kelvin sign (U+212A): the only letters outside ASCII that
/// match an ASCII letter if case is ignored.
fn has_fold_variants(text: &[u8]) -> bool {
    memchr2_iter(LONG_S[0], KELVIN[0], text)
        .any(|at| text[at..].starts_with(LONG_S) || text[at..].starts_with(KELVIN))
}

const LONG_S: &[u8] = "\u{17f}".as_bytes();
const KELVIN: &[u8] = "\u{212a}".as_bytes();

/// Collects the words of one chunk. It must see all lines, either whole or as skeletons and values.
pub(crate) struct ChunkWords<'a> {
    secret: Hasher,
    chunk: u32,
    recent: &'a mut [u64],
    entries: &'a mut Vec<u64>,
    chunks: &'a mut Vec<(WordTable, u8)>,
    table: WordTable,
    /// Samples of long words, held back until it is clear that they are not too many.
    samples: Vec<u64>,
    samples_left: usize,
    flags: u8,
    triples: &'a mut [u64],
    triple_count: usize,
    local_part_count: usize,
}

impl ChunkWords<'_> {
    pub(crate) fn add_line(&mut self, line: &[u8]) {
        for_each_word(line, |word| self.add_word(line, word));
    }

    /// Adds the words that parsers find only after decoding.
    pub(crate) fn add_decoded(&mut self, lines: Lines<'_>) {
        if may_be_encoded(lines.buffer()) {
            let mut buffer = Vec::new();
            for line in lines.iter() {
                let outcome = for_each_decoded(line, &mut buffer, |decoded| {
                    self.add_line(decoded);
                    self.add_local_parts(decoded);
                });
                if outcome.is_err() {
                    return;
                }
            }
        }
        self.flags |= HAS_DECODED;
    }

    pub(crate) fn add_metadata(&mut self, name: &str, value: &str) {
        self.put(Hasher::SHARED.metadata(name, value));
    }

    fn add_word(&mut self, line: &[u8], word: Word) {
        let len = word.end - word.start;
        self.table.add(len, word.mask);
        let text = &line[word.start..word.end];
        let is_mapped = is_mapped(len, word.mask);
        // If the cache has the word, its triples and samples were added together with it.
        let is_new = !is_mapped || self.put_word(text);
        if is_new && word.mask & OTHER != 0 {
            self.add_triples(text);
        }
        if !is_mapped {
            self.add_core(line, word);
            return;
        }
        if len >= UUID_LAST
            && word.start > 0
            && line[word.start - 1] == b'-'
            && let Some(uuid) = uuid_around(line, word.start)
        {
            self.put(Hasher::SHARED.uuid(uuid));
        }
        if is_new && len > LONG_WORD && self.flags & UNSAMPLED == 0 {
            self.add_samples(text);
        }
    }

    #[inline]
    fn add_core(&mut self, line: &[u8], word: Word) {
        if let Some(core) = core_around(line, word) {
            self.put(Hasher::SHARED.core(core));
        }
    }

    fn add_local_parts(&mut self, line: &[u8]) {
        for_each_local_part(line, |part| {
            if self.local_part_count <= MAX_LOCAL_PARTS {
                let is_new = self.put(Hasher::SHARED.local_part(&line[part]));
                self.local_part_count += usize::from(is_new);
            }
        });
    }

    fn add_triples(&mut self, word: &[u8]) {
        if self.triple_count > MAX_TRIPLES {
            return;
        }
        for_each_triple(word, |triple| {
            let bits = &mut self.triples[triple.number() / 64];
            let bit = 1 << (triple.number() % 64);
            self.triple_count += usize::from(*bits & bit == 0);
            *bits |= bit;
        });
    }

    fn add_samples(&mut self, word: &[u8]) {
        let is_too_long = word.len() > MAX_SAMPLED_WORD;
        let samples = if is_too_long { Vec::new() } else { Hasher::SHARED.samples(word) };
        match self.samples_left.checked_sub(samples.len()).filter(|_| !is_too_long) {
            Some(left) => {
                self.samples_left = left;
                self.samples.extend(samples);
            }
            None => {
                self.flags |= UNSAMPLED;
                self.samples.clear();
            }
        }
    }

    /// Adds an entry, unless the hash is in the cache of recent ones. Returns whether it was new.
    fn put(&mut self, hash: u64) -> bool {
        let is_new = self.remember(hash);
        if is_new {
            self.entries.push(map::entry(hash, self.chunk));
        }
        is_new
    }

    /// Like [`ChunkWords::put`]. The cache gets a secret hash, or a crafted collision could hide the triples of a word.
    fn put_word(&mut self, word: &[u8]) -> bool {
        let is_new = self.remember(self.secret.word(word));
        if is_new {
            self.entries.push(map::entry(Hasher::SHARED.word(word), self.chunk));
        }
        is_new
    }

    /// Puts a hash into the cache of recent ones. Returns whether it was new.
    fn remember(&mut self, hash: u64) -> bool {
        std::mem::replace(&mut self.recent[hash as usize % RECENT], hash) != hash
    }

    pub(crate) fn finish(mut self) {
        for sample in std::mem::take(&mut self.samples) {
            self.put(sample);
        }
        if self.triple_count <= MAX_TRIPLES {
            self.flags |= HAS_TRIPLES;
            for place in 0..self.triples.len() {
                let mut bits = self.triples[place];
                while bits != 0 {
                    let number = 64 * place as u16 + bits.trailing_zeros() as u16;
                    self.put(Hasher::SHARED.triple(Triple::new(number)));
                    bits &= bits - 1;
                }
            }
        }
        if self.local_part_count <= MAX_LOCAL_PARTS {
            self.flags |= HAS_LOCAL_PARTS;
        }
        self.chunks.push((self.table, self.flags | HAS_CORES));
    }
}
