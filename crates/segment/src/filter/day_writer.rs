//! Writes a day index from the filters of segments, without reading lines.
//!
//! Each part covers one range of hashes, and needs only the matching pages of each filter. That bounds memory.
//!
//! ```text
//! hashes       00..  01..  10..  11..
//! segment 0    [ 0 ] [ 1 ] [ 2 ] [ 3 ]     its pages
//! segment 1    [          0          ]
//! index        [ part 0  ] [ part 1  ]
//! ```

use std::ops::{Range, RangeInclusive};

use bytes::Bytes;
use larch_types::SegmentId;
use xxhash_rust::xxh3::xxh3_64;

use crate::error::{Corrupt, Section};
use crate::filter::builder::{
    HAS_CORES, HAS_DECODED, HAS_FOLD_VARIANTS, HAS_LOCAL_PARTS, HAS_TRIPLES, UNSAMPLED,
};
use crate::filter::day_index::{MAGIC, MAX_ENTRIES, MAX_SEGMENTS, MOST_PAGE_BITS, hash_label_name, shape_of};
use crate::filter::map::{self, Shape};
use crate::filter::reader::Filter;
use crate::filter::words::{MASKS, WordTable};
use crate::pack::width_of;
use crate::wire::put_varint;

/// Keeps the head small. A stream has at most 15 labels by default.
const MAX_LABEL_NAMES: usize = 256;

/// Hashes spread evenly over the parts, unless a client crafts them. So many entries take 256 MiB.
const MAX_PART_ENTRIES: usize = 1 << 25;

/// Collects the segments of a day index.
#[derive(Debug, Default)]
pub struct DayIndexSources {
    listed: Vec<ListedSegment>,
    left_out: Vec<SegmentId>,
    /// Of all listed filters. The index has fewer, because it keeps a hash once for each segment.
    entries: usize,
}

#[derive(Debug)]
struct ListedSegment {
    id: SegmentId,
    filter: Filter,
    /// The least of its chunks.
    hash_bits: u8,
    label_names: Vec<u32>,
}

/// Encodes the parts of a day index in any order, and then its head.
#[derive(Debug)]
pub struct DayIndexWriter {
    sources: DayIndexSources,
    shape: Shape,
    /// Number of parts, as a power of two.
    part_bits: u32,
}

#[derive(Debug)]
pub struct DayIndexPart {
    pub bytes: Vec<u8>,
    /// Lengths and checksums of its pages, for [`DayIndexWriter::head`].
    pub directory: Vec<u8>,
}

impl DayIndexSources {
    /// Adds a segment with the names of all its stream labels. Leaves it out if its filter is of no use, or if the index is full.
    pub fn add(&mut self, id: SegmentId, filter: Option<&Filter>, label_names: &[String]) {
        let has_room = |listed: &ListedSegment| {
            self.listed.len() < MAX_SEGMENTS && self.entries + listed.filter.entries <= MAX_ENTRIES
        };
        match filter.and_then(|filter| ListedSegment::new(id, filter, label_names)).filter(has_room) {
            Some(listed) => {
                self.entries += listed.filter.entries;
                self.listed.push(listed);
            }
            None => self.left_out.push(id),
        }
    }

    /// A part gets about `part_entries` entries at most, of eight bytes each in memory.
    pub fn into_writer(self, part_entries: usize) -> DayIndexWriter {
        let hash_bits: Vec<u8> = self.listed.iter().map(|listed| listed.hash_bits).collect();
        let shape = shape_of(self.entries, &hash_bits);
        let part_bits = width_of((self.entries / part_entries.max(1)) as u64).min(shape.pages().ilog2());
        DayIndexWriter { sources: self, shape, part_bits }
    }
}

impl DayIndexWriter {
    pub const fn parts(&self) -> usize {
        1 << self.part_bits
    }

    /// The listed segments, and the range of each that a part needs.
    pub fn ranges(&self, part: usize) -> Vec<(SegmentId, Range<u64>)> {
        let mut ranges = Vec::new();
        for ListedSegment { id, filter, .. } in &self.sources.listed {
            let numbers = pages_with(&self.hashes(part), &filter.shape);
            ranges.push((
                *id,
                filter.pages[numbers.start].range.start..filter.pages[numbers.end - 1].range.end,
            ));
        }
        ranges
    }

    /// `fetched` are the bytes of [`DayIndexWriter::ranges`], in the same order.
    pub fn part(&self, part: usize, fetched: &[Bytes]) -> Result<DayIndexPart, Corrupt> {
        let corrupt = |what| Corrupt::new(Section::FilterPages, what);
        let hashes = self.hashes(part);
        let mut entries = Vec::new();
        for (number, listed) in self.sources.listed.iter().enumerate() {
            let bytes = fetched.get(number).ok_or(corrupt("a page was not fetched"))?;
            let found = listed.decode(&hashes, bytes)?;
            if entries.len() + found.len() > MAX_PART_ENTRIES {
                return Err(corrupt("too many hashes have the same prefix"));
            }
            entries.extend(found.into_iter().map(|hash| map::entry(hash, number as u32)));
        }
        entries.sort_unstable();
        let pages = map::encode_some(&entries, &self.shape, pages_with(&hashes, &self.shape));
        let mut directory = Vec::new();
        put_varint(&mut directory, pages.len() as u64);
        for page in &pages {
            put_varint(&mut directory, page.len() as u64);
            directory.extend_from_slice(&xxh3_64(page).to_le_bytes());
        }
        Ok(DayIndexPart { bytes: pages.concat(), directory })
    }

    /// `directories` are those of all parts, in their order.
    pub fn head(&self, id: SegmentId, directories: &[Vec<u8>]) -> Vec<u8> {
        let DayIndexSources { listed, left_out, entries } = &self.sources;
        let mut out = MAGIC.to_vec();
        out.extend_from_slice(&id.as_u128().to_le_bytes());
        put_varint(&mut out, *entries as u64);
        put_varint(&mut out, listed.len() as u64);
        for segment in listed {
            segment.encode(&mut out);
        }
        put_varint(&mut out, left_out.len() as u64);
        for id in left_out {
            out.extend_from_slice(&id.as_u128().to_le_bytes());
        }
        put_varint(&mut out, directories.len() as u64);
        out.extend_from_slice(&directories.concat());
        let checksum = xxh3_64(&out);
        out.extend_from_slice(&checksum.to_le_bytes());
        out
    }

    fn hashes(&self, part: usize) -> RangeInclusive<u64> {
        let first = (part as u64).checked_shl(64 - self.part_bits).unwrap_or(0);
        first..=first | (u64::MAX >> self.part_bits)
    }
}

impl ListedSegment {
    fn new(id: SegmentId, filter: &Filter, names: &[String]) -> Option<Self> {
        let hash_bits = (0..filter.chunks.len() as u32).map(|chunk| filter.shape.hash_bits(chunk)).min()?;
        (hash_bits >= MOST_PAGE_BITS && names.len() <= MAX_LABEL_NAMES).then(|| Self {
            id,
            filter: filter.clone(),
            hash_bits: hash_bits as u8,
            label_names: names.iter().map(|name| hash_label_name(name)).collect(),
        })
    }

    /// The distinct hashes in the range, cut to the hash bits of the segment. `bytes` are the pages with them.
    fn decode(&self, hashes: &RangeInclusive<u64>, mut bytes: &[u8]) -> Result<Vec<u64>, Corrupt> {
        let Filter { shape, pages, .. } = &self.filter;
        let mut found = Vec::new();
        for number in pages_with(hashes, shape) {
            let entry = &pages[number];
            let split = bytes.split_at_checked((entry.range.end - entry.range.start) as usize);
            let intact = split.filter(|(page, _)| xxh3_64(page) == entry.checksum);
            let (page, rest) =
                intact.ok_or(Corrupt::new(Section::FilterPages, "the checksum does not match"))?;
            bytes = rest;
            map::decode_page(page, number, shape, |hash, _| {
                if hashes.contains(&hash) {
                    found.push(hash & !(u64::MAX >> self.hash_bits));
                }
            })?;
        }
        // Pages are sorted.
        found.dedup();
        Ok(found)
    }

    /// Describes the segment as one chunk, which has the longest words of all and promises only what all promise.
    fn encode(&self, out: &mut Vec<u8>) {
        let mut table = WordTable::new();
        let mut in_all = HAS_TRIPLES | HAS_DECODED | HAS_CORES | HAS_LOCAL_PARTS;
        let mut in_any = 0;
        for chunk in &self.filter.chunks {
            for mask in 0..MASKS {
                table.longest[mask] = table.longest[mask].max(chunk.table.longest[mask]);
                table.longest_short[mask] = table.longest_short[mask].max(chunk.table.longest_short[mask]);
            }
            in_all &= chunk.flags;
            in_any |= chunk.flags & (UNSAMPLED | HAS_FOLD_VARIANTS);
        }
        out.extend_from_slice(&self.id.as_u128().to_le_bytes());
        out.extend_from_slice(&table.longest);
        out.extend_from_slice(&table.longest_short);
        out.extend_from_slice(&[in_all | in_any, self.hash_bits]);
        put_varint(out, self.label_names.len() as u64);
        for name in &self.label_names {
            out.extend_from_slice(&name.to_le_bytes());
        }
    }
}

/// Numbers of the pages that can have these hashes. There is at least one.
fn pages_with(hashes: &RangeInclusive<u64>, shape: &Shape) -> Range<usize> {
    map::page_of(*hashes.start(), shape)..map::page_of(*hashes.end(), shape) + 1
}
