//! Map from word hashes to chunks, split into pages that are fetched one by one.
//!
//! The top bits of a hash select the page, and the next bits are kept as its fingerprint. Entries of a page
//! are sorted by fingerprint and delta-encoded with a Golomb-Rice code: the low bits of the distance as
//! they are, the rest in unary, then the number of the chunk.
//!
//! ```text
//! fingerprints 130, 135 in chunks 2 and 0, chunk numbers of 2 bits:
//!   distance 130 = 2 * 64 + 2   unary 110, low bits 000010, chunk 10
//!   distance   5 = 0 * 64 + 5   unary   0, low bits 000101, chunk 00
//! ```
//!
//! Each chunk has its own number of *hash bits*, because a copied chunk has only those that its first segment kept. The
//! other bits of its fingerprints are zeros, and match any bit.

use std::ops::Range;
use std::sync::Arc;

use crate::error::{Corrupt, Section};
use crate::pack::width_of;
use crate::scan;
use crate::set::OrdinalSet;
use crate::wire::{Cursor, put_varint};

/// An absent hash is found by mistake once in 2^6 lookups. Each further bit takes an eighth of a byte per
/// entry; each mistake makes a search decode one chunk.
const PRECISION: u32 = 6;

/// Further bits for merges. With them, the map of 32 segments is as precise as [`PRECISION`] demands.
const SPARE_BITS: u32 = 5;

/// Spare bits end here. A terabyte of lines has some five billion entries, of which five then match by mistake.
const ENOUGH_BITS: u32 = 30;

/// Average entries per page, as a power of two. Such a page has some 8 KiB and decodes faster than a request
/// takes.
const PAGE_ENTRIES: u32 = 12;

/// Layout of an entry in memory: 44 bits of the hash, then 20 bits for the number of the chunk.
pub(super) const HASH_BITS: u32 = 44;
pub(super) const CHUNK_BITS: u32 = 64 - HASH_BITS;

/// Number of chunks that an entry can tell apart.
pub(super) const MAX_CHUNKS: usize = (1 << CHUNK_BITS) - 1;

/// Combines hash and chunk in one integer that sorts by hash.
pub(super) const fn entry(hash: u64, chunk: u32) -> u64 {
    (hash & !((1 << CHUNK_BITS) - 1)) | chunk as u64
}

/// Hash bits of the shortest fingerprints of a map.
pub(super) const fn least_hash_bits(entries: usize) -> u8 {
    (width_of(entries as u64) + PRECISION) as u8
}

/// Hash bits that a writer keeps.
pub(super) fn mergeable_hash_bits(entries: usize) -> u8 {
    most_hash_bits(entries).min(ENOUGH_BITS as u8).max(least_hash_bits(entries))
}

/// Readers accept no more, so that the low bits and the chunk of an entry fit into 32 bits.
pub(super) const fn most_hash_bits(entries: usize) -> u8 {
    least_hash_bits(entries) + SPARE_BITS as u8
}

/// Layout of the pages. It follows from the number of entries and the hash bits of the chunks, and is not stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Shape {
    /// Number of pages, as a power of two.
    page_bits: u32,
    /// Bits of the fingerprint.
    kept_bits: u32,
    /// Bits of a distance that are not in unary.
    low_bits: u32,
    chunk_bits: u32,
    chunks: u32,
    /// By chunk.
    hash_bits: Arc<[u8]>,
}

impl Shape {
    /// No chunk may have more hash bits than [`most_hash_bits`].
    pub(super) fn new(entries: usize, hash_bits: &[u8]) -> Self {
        let least = hash_bits.iter().copied().min().unwrap_or_default();
        let most = hash_bits.iter().copied().fold(least_hash_bits(entries), u8::max);
        let page_bits = width_of(entries as u64 >> PAGE_ENTRIES).min(u32::from(least));
        Self {
            page_bits,
            kept_bits: u32::from(most) - page_bits,
            low_bits: u32::from(most) - width_of(entries as u64),
            chunk_bits: width_of(hash_bits.len() as u64),
            chunks: hash_bits.len() as u32,
            hash_bits: hash_bits.into(),
        }
    }

    /// Makes the pages larger, so that there are at most 2^`bits`.
    pub(super) fn with_most_page_bits(self, bits: u32) -> Self {
        let page_bits = self.page_bits.min(bits);
        Self { page_bits, kept_bits: self.kept_bits + self.page_bits - page_bits, ..self }
    }

    /// Hash bits of a chunk. Entries for "any chunk" use their whole fingerprint.
    pub(super) fn hash_bits(&self, chunk: u32) -> u32 {
        self.hash_bits.get(chunk as usize).map_or(self.page_bits + self.kept_bits, |bits| u32::from(*bits))
    }

    pub(super) const fn pages(&self) -> usize {
        1 << self.page_bits
    }

    const fn page_of(&self, hash: u64) -> usize {
        if self.page_bits == 0 { 0 } else { (hash >> (64 - self.page_bits)) as usize }
    }

    const fn kept(&self, hash: u64) -> u64 {
        (hash << self.page_bits) >> (64 - self.kept_bits)
    }
}

/// Replaces the entries of a hash that occurs in more than three quarters of the chunks by one for "any
/// chunk".
pub(super) fn join_common(entries: &mut Vec<u64>, chunks: u32) {
    const HASH: u64 = !((1 << CHUNK_BITS) - 1);
    for same in entries.chunk_by_mut(|a, b| a & HASH == b & HASH) {
        if same.len() * 4 > chunks as usize * 3 {
            same.fill(entry(same[0], chunks));
        }
    }
    entries.dedup();
}

/// Encodes all pages. `entries` must be sorted and distinct.
pub(super) fn encode(entries: &[u64], shape: &Shape) -> Vec<Vec<u8>> {
    encode_some(entries, shape, 0..shape.pages())
}

/// Like [`encode`], for the entries of these pages.
pub(super) fn encode_some(entries: &[u64], shape: &Shape, numbers: Range<usize>) -> Vec<Vec<u8>> {
    let mut pages = Vec::with_capacity(numbers.len());
    let mut rest = entries;
    for page in numbers {
        let len = rest.partition_point(|entry| shape.page_of(*entry) <= page);
        let (head, tail) = rest.split_at(len);
        pages.push(encode_page(head, shape));
        rest = tail;
    }
    pages
}

fn encode_page(entries: &[u64], shape: &Shape) -> Vec<u8> {
    let mut out = Vec::new();
    put_varint(&mut out, entries.len() as u64);
    let mut bits = BitWriter { out, pending: 0, count: 0 };
    let mut previous = 0;
    for entry in entries {
        let kept = shape.kept(*entry);
        let step = kept - previous;
        bits.put_ones(step >> shape.low_bits);
        bits.put(step & ((1 << shape.low_bits) - 1), shape.low_bits);
        bits.put(entry & MAX_CHUNKS as u64, shape.chunk_bits);
        previous = kept;
    }
    bits.finish()
}

/// Adds the chunks of a hash to `set`. `page` must be the page that [`page_of`] returns for it.
pub(super) fn find(page: &[u8], hash: u64, shape: &Shape, set: &mut OrdinalSet) -> Result<(), Corrupt> {
    let wanted = shape.kept(hash);
    read_page(page, shape, wanted, |kept, chunk| {
        let unknown_bits = shape.page_bits + shape.kept_bits - shape.hash_bits(chunk);
        if (kept ^ wanted) >> unknown_bits == 0 {
            if chunk == shape.chunks {
                set.insert_range(0..shape.chunks);
            }
            set.insert(chunk);
        }
    })
}

/// Passes the hash and the chunk of each entry of a page to `each`. The bits that the map lacks are zeros.
pub(super) fn decode_page(
    page: &[u8],
    number: usize,
    shape: &Shape,
    mut each: impl FnMut(u64, u32),
) -> Result<(), Corrupt> {
    read_page(page, shape, (1 << shape.kept_bits) - 1, |kept, chunk| {
        let top = (number as u64) << shape.kept_bits | kept;
        each(top << (64 - shape.page_bits - shape.kept_bits), chunk);
    })
}

/// Passes the fingerprints up to `last`, inclusive, to `each`, with their chunks.
fn read_page(page: &[u8], shape: &Shape, last: u64, mut each: impl FnMut(u64, u32)) -> Result<(), Corrupt> {
    let mut cursor = Cursor::new(page, Section::FilterPages);
    // An entry has at least eight bits.
    let entries = cursor.count()?;
    let mut bits = BitReader { bytes: cursor.rest(), at: 0 };
    let mut kept = 0_u64;
    for _ in 0..entries {
        let (high, rest) = bits.take_entry(shape.low_bits + shape.chunk_bits)?;
        let low = rest & ((1 << shape.low_bits) - 1);
        let chunk = (rest >> shape.low_bits) as u32;
        kept = kept.saturating_add(high << shape.low_bits | low);
        if kept > last {
            break;
        }
        each(kept, chunk);
    }
    Ok(())
}

pub(super) const fn page_of(hash: u64, shape: &Shape) -> usize {
    shape.page_of(hash)
}

struct BitWriter {
    out: Vec<u8>,
    pending: u64,
    count: u32,
}

impl BitWriter {
    /// Appends at most 32 bits.
    fn put(&mut self, value: u64, width: u32) {
        self.pending |= value << self.count;
        self.count += width;
        while self.count >= 8 {
            self.out.push(self.pending as u8);
            self.pending >>= 8;
            self.count -= 8;
        }
    }

    /// Appends a number in unary: that many ones, then a zero.
    fn put_ones(&mut self, mut ones: u64) {
        while ones >= 16 {
            self.put(0xffff, 16);
            ones -= 16;
        }
        self.put((1 << ones) - 1, ones as u32 + 1);
    }

    fn finish(mut self) -> Vec<u8> {
        if self.count > 0 {
            self.out.push(self.pending as u8);
        }
        self.out
    }
}

struct BitReader<'a> {
    bytes: &'a [u8],
    /// Offset in bits.
    at: usize,
}

impl BitReader<'_> {
    /// At least the next 57 bits; zeros past the end.
    fn window(&self) -> u64 {
        scan::load(self.bytes, self.at / 8) >> (self.at % 8)
    }

    fn skip(&mut self, bits: u32) -> Result<(), Corrupt> {
        self.at += bits as usize;
        if self.at > self.bytes.len() * 8 {
            return Err(Corrupt::new(Section::FilterPages, "unexpected end of data"));
        }
        Ok(())
    }

    /// Reads a number in unary and the `width` bits behind it, at most 32.
    fn take_entry(&mut self, width: u32) -> Result<(u64, u64), Corrupt> {
        const STEP: u32 = 24;
        let mut skipped = 0;
        loop {
            let window = self.window();
            let ones = window.trailing_ones();
            if ones < STEP {
                self.skip(ones + 1 + width)?;
                return Ok((skipped + u64::from(ones), window >> (ones + 1) & ((1 << width) - 1)));
            }
            self.skip(STEP)?;
            skipped += u64::from(STEP);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn every_entry_is_found(
            hashes in prop::collection::vec((any::<u64>(), 0_u32..40), 0..9000),
            same in any::<u64>(),
        ) {
            let mut entries: Vec<u64> = hashes.iter().map(|(hash, chunk)| entry(*hash, *chunk)).collect();
            entries.extend((0..35).map(|chunk| entry(same, chunk)));
            entries.extend((0..3).map(|chunk| entry(same ^ (1 << 63), chunk)));
            entries.sort_unstable();
            entries.dedup();
            join_common(&mut entries, 40);
            let shape = Shape::new(entries.len(), &[mergeable_hash_bits(entries.len()); 40]);
            let pages = encode(&entries, &shape);
            prop_assert_eq!(pages.len(), shape.pages());
            let look = |hash: u64| {
                let mut set = OrdinalSet::none(40);
                find(&pages[page_of(hash, &shape)], hash, &shape, &mut set).unwrap();
                set
            };
            for (hash, chunk) in &hashes {
                prop_assert!(look(*hash).contains(*chunk));
            }
            prop_assert_eq!(look(same).len(), 40, "a hash in most chunks stands for all");
            let found = look(same ^ (1 << 63));
            prop_assert!((0..3).all(|chunk| found.contains(chunk)));
        }

        #[test]
        fn chunks_with_fewer_hash_bits_are_found_and_decoded(
            hashes in prop::collection::vec((any::<u64>(), 0_u32..8), 0..20_000),
            mut hash_bits in prop::collection::vec(1_u8..30, 8),
        ) {
            hash_bits.iter_mut().for_each(|bits| *bits = most_hash_bits(hashes.len()).min(*bits));
            let known = |hash: u64, chunk: u32| hash & !(u64::MAX >> hash_bits[chunk as usize]);
            let mut entries: Vec<u64> =
                hashes.iter().map(|(hash, chunk)| entry(known(*hash, *chunk), *chunk)).collect();
            entries.sort_unstable();
            let shape = Shape::new(entries.len(), &hash_bits);
            let pages = encode(&entries, &shape);
            for (hash, chunk) in hashes.iter().take(300) {
                let mut set = OrdinalSet::none(8);
                find(&pages[page_of(*hash, &shape)], *hash, &shape, &mut set).unwrap();
                prop_assert!(set.contains(*chunk));
            }
            let mut decoded = Vec::new();
            for (number, page) in pages.iter().enumerate() {
                decode_page(page, number, &shape, |hash, chunk| decoded.push(entry(hash, chunk))).unwrap();
            }
            prop_assert!(decoded == entries);
        }
    }

    #[test]
    fn absent_hashes_are_seldom_found() {
        let mut entries: Vec<u64> = (0..50_000_u64).map(|i| entry(scramble(i), (i % 40) as u32)).collect();
        entries.sort_unstable();
        let shape = Shape::new(entries.len(), &[least_hash_bits(entries.len()); 40]);
        let pages = encode(&entries, &shape);
        let mut found = 0;
        for i in 50_000..60_000 {
            let hash = scramble(i);
            let mut set = OrdinalSet::none(40);
            find(&pages[page_of(hash, &shape)], hash, &shape, &mut set).unwrap();
            found += usize::from(!set.is_empty());
        }
        assert!(found < 10_000 >> PRECISION, "{found} of 10,000");
        let bytes: usize = pages.iter().map(Vec::len).sum();
        assert!(bytes * 8 < entries.len() * 16, "{bytes} bytes");
    }

    fn scramble(value: u64) -> u64 {
        xxhash_rust::xxh3::xxh3_64(&value.to_le_bytes())
    }
}
