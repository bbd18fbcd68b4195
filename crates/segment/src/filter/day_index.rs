//! Head of a day index: one filter for many segments, with segments in place of chunks.
//!
//! The pages of its map are stored in *parts*, which are objects of their own. `docs/formats/day-index.md` specifies the bytes.

use std::ops::Range;

use larch_types::SegmentId;
use xxhash_rust::xxh3::xxh3_64;

use crate::error::{Corrupt, Section};
use crate::filter::map::{self, Shape};
use crate::filter::reader::{ChunkFilter, Filter, PageEntry};
use crate::set::OrdinalSet;
use crate::wire::Cursor;

/// Name and version of the format.
pub(super) const MAGIC: &[u8] = b"LARCHDAY\x01";

/// A terabyte of lines then has pages of some 200 KB, and a head below 1 MB. Segments need as many hash bits.
pub(super) const MOST_PAGE_BITS: u32 = 16;

/// Enough for some seven terabytes of lines. The writer keeps the directories of all filters in memory.
pub(super) const MAX_ENTRIES: usize = 1 << 35;
pub(super) const MAX_SEGMENTS: usize = 1 << 14;

/// Tells which segments of a day can contain a needle. It says nothing about segments that it does not list.
#[derive(Debug)]
pub struct DayIndex {
    id: SegmentId,
    segments: Vec<SegmentId>,
    left_out: Vec<SegmentId>,
    /// Hashes of the label names, by segment.
    label_names: Vec<Vec<u32>>,
    filter: Filter,
    /// The range of each part in the sequence of all pages.
    parts: Vec<Range<u64>>,
}

impl DayIndex {
    /// Fails if the head is damaged or has another version.
    pub fn open(head: &[u8]) -> Result<Self, Corrupt> {
        let corrupt = |what| Corrupt::new(Section::Filter, what);
        let (body, checksum) = head.split_last_chunk::<8>().ok_or(corrupt("unexpected end of data"))?;
        let fields = body.strip_prefix(MAGIC).ok_or(corrupt("the version is not supported"))?;
        if xxh3_64(body) != u64::from_le_bytes(*checksum) {
            return Err(corrupt("the checksum does not match"));
        }
        let mut cursor = Cursor::new(fields, Section::Filter);
        let id = SegmentId::from_u128(cursor.u128_le()?);
        let entries = cursor.at_most(MAX_ENTRIES)?;
        let mut segments = Vec::new();
        let mut left_out = Vec::new();
        let mut chunks = Vec::new();
        let mut hash_bits = Vec::new();
        let mut label_names = Vec::new();
        for _ in 0..cursor.at_most(MAX_SEGMENTS)? {
            segments.push(SegmentId::from_u128(cursor.u128_le()?));
            chunks.push(ChunkFilter::read(&mut cursor)?);
            hash_bits.push(cursor.at_most(usize::from(map::most_hash_bits(entries)))? as u8);
            let mut names = Vec::new();
            for _ in 0..cursor.count()? {
                names.push(u32::from_le_bytes(cursor.array()?));
            }
            label_names.push(names);
        }
        for _ in 0..cursor.count()? {
            left_out.push(SegmentId::from_u128(cursor.u128_le()?));
        }
        let shape = shape_of(entries, &hash_bits);
        let mut pages = Vec::new();
        let mut parts = Vec::new();
        let mut at = 0_u64;
        for _ in 0..cursor.count()? {
            let start = at;
            for _ in 0..cursor.count()? {
                let end = at + u64::from(cursor.u32()?);
                pages.push(PageEntry { range: at..end, checksum: cursor.u64_le()? });
                at = end;
            }
            parts.push(start..at);
        }
        cursor.finish()?;
        if pages.len() != shape.pages() {
            return Err(corrupt("the number of pages does not match the entries"));
        }
        let filter = Filter { chunks, entries, shape, pages };
        Ok(Self { id, segments, left_out, label_names, filter, parts })
    }

    /// Names the parts. It is unique like the id of a segment.
    pub const fn id(&self) -> SegmentId {
        self.id
    }

    /// The listed segments, by their numbers in the filter.
    pub fn segments(&self) -> &[SegmentId] {
        &self.segments
    }

    /// Segments that the writer could not list.
    pub fn left_out(&self) -> &[SegmentId] {
        &self.left_out
    }

    /// [`DayIndex::locate`] translates the ranges of its probes.
    pub const fn filter(&self) -> &Filter {
        &self.filter
    }

    /// Segments that can have a stream with this label. The filter does not cover labels.
    pub fn with_label(&self, name: &str) -> OrdinalSet {
        let hash = hash_label_name(name);
        let mut found = OrdinalSet::none(self.segments.len() as u32);
        for (number, names) in self.label_names.iter().enumerate() {
            if names.contains(&hash) {
                found.insert(number as u32);
            }
        }
        found
    }

    pub fn parts(&self) -> usize {
        self.parts.len()
    }

    /// Size of a part. Panics if the part does not exist.
    pub fn part_bytes(&self, part: usize) -> u64 {
        self.parts[part].end - self.parts[part].start
    }

    /// Returns the part with a page, and the range of the page in it.
    pub fn locate(&self, page: &Range<u64>) -> (usize, Range<u64>) {
        let part = self.parts.partition_point(|part| part.start <= page.start).saturating_sub(1);
        let start = self.parts.get(part).map_or(0, |part| part.start);
        (part, page.start - start..page.end - start)
    }

    /// Approximate memory of this value.
    pub fn memory_bytes(&self) -> usize {
        let names: usize = self.label_names.iter().map(|names| size_of_val(names.as_slice())).sum();
        let of_segment = size_of::<(SegmentId, ChunkFilter, Vec<u32>)>();
        size_of_val(self.filter.pages.as_slice())
            + names
            + (self.segments.len() + self.left_out.len()) * of_segment
    }
}

pub(super) fn shape_of(entries: usize, hash_bits: &[u8]) -> Shape {
    Shape::new(entries, hash_bits).with_most_page_bits(MOST_PAGE_BITS)
}

pub(super) fn hash_label_name(name: &str) -> u32 {
    xxh3_64(name.as_bytes()) as u32
}
