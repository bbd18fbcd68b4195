//! Constants of the file format, codes of columns and sections, and the directory of chunks and pages.
//! `docs/formats/segment.md` specifies the whole format.

use std::ops::Range;

use bytes::Bytes;
use larch_types::Timestamp;

use crate::error::{Corrupt, Section};
use crate::wire::{Cursor, put_signed, put_varint};

/// First bytes of a segment.
pub(crate) const HEADER: [u8; 8] = *b"LARCHSEG";

/// Last bytes of a segment.
pub(crate) const MAGIC: [u8; 8] = *b"GESHCRAL";

/// Version of the format. Segments of any other version are refused.
pub const VERSION: u16 = 3;

/// Version of the section with this code.
pub(crate) const fn section_version(code: u64) -> u64 {
    if matches!(code, section::FILTER | section::FILTER_PAGES) { 2 } else { 1 }
}

/// Trailer: footer length u32 · version u16 · zero u16 · tail offset u64 · object length u64 · checksum u64 ·
/// magic. The checksum covers the footer and the trailer fields before the checksum.
pub(crate) const TRAILER_LEN: usize = 40;

/// Maximum number of rows in a chunk.
pub(crate) const MAX_CHUNK_ROWS: usize = 65_536;

/// Section codes. They are stored in files.
pub(crate) mod section {
    pub(crate) const PAGES: u64 = 1;
    pub(crate) const DIRECTORY: u64 = 2;
    pub(crate) const SYMBOLS: u64 = 3;
    pub(crate) const STREAM_IDS: u64 = 4;
    pub(crate) const SERIES: u64 = 5;
    pub(crate) const POSTINGS: u64 = 6;
    pub(crate) const HISTOGRAMS: u64 = 7;
    pub(crate) const FILTER: u64 = 8;
    pub(crate) const FILTER_PAGES: u64 = 9;
    pub(crate) const METADATA_NAMES: u64 = 10;
    pub(crate) const LINE_BYTES: u64 = 11;
}

/// One column of a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Column {
    Times,
    Streams,
    Stamps,
    Levels,
    Shapes,
    MetadataRest,
    /// Metadata column, numbered in the order in which the shapes page introduces it.
    Metadata(u32),
    /// The skeletons of the lines.
    Head,
    /// The codecs, codes and numbers of a group of fields.
    Narrow(u8),
    /// The ids and free texts of a group of fields.
    Wide(u8),
    /// Lengths of the lines.
    Lengths,
}

/// Code of the first column of metadata.
const FIRST_METADATA: u64 = 16;

/// Above the code of any column of metadata, of which a chunk has at most 256.
const FIRST_GROUP: u64 = 512;
const LENGTHS: u64 = 1024;

/// One group for narrow lines and for words, and sixteen for the fields of wide lines. Each further one would cost two
/// entries of the directory and a frame of zstd.
pub(crate) const GROUPS: u8 = 17;

/// A set of the pages that hold the lines of a chunk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LinePages(pub(crate) u64);

impl LinePages {
    pub const NONE: Self = Self(0);
    pub const ALL: Self = Self(u64::MAX);
    /// The skeletons, and the codes and numbers of narrow lines.
    pub const FIRST: Self = Self::of(Column::Head).union(Self::of(Column::Narrow(0)));

    pub(crate) const fn of(column: Column) -> Self {
        Self(match column {
            Column::Head => 1,
            Column::Narrow(group) => 2 << group,
            Column::Wide(group) => 1 << 32 << group,
            _ => 0,
        })
    }

    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub const fn has(self, column: Column) -> bool {
        self.0 & Self::of(column).0 != 0
    }

    /// Whether it has the texts of narrow lines, or of more than two groups.
    pub const fn is_large(self) -> bool {
        self.has(Column::Wide(0)) || (self.0 >> 32).count_ones() > 2
    }
}

impl Column {
    /// Code that identifies the column in files.
    pub const fn code(self) -> u64 {
        match self {
            Self::Times => 1,
            Self::Streams => 2,
            Self::Stamps => 3,
            Self::Levels => 4,
            Self::Shapes => 5,
            Self::MetadataRest => 6,
            Self::Head => 8,
            Self::Narrow(group) => FIRST_GROUP + group as u64,
            Self::Wide(group) => FIRST_GROUP + (GROUPS + group) as u64,
            Self::Lengths => LENGTHS,
            Self::Metadata(number) => FIRST_METADATA + number as u64,
        }
    }

    const fn from_code(code: u64) -> Option<Self> {
        Some(match code {
            1 => Self::Times,
            2 => Self::Streams,
            3 => Self::Stamps,
            4 => Self::Levels,
            5 => Self::Shapes,
            6 => Self::MetadataRest,
            8 => Self::Head,
            LENGTHS => Self::Lengths,
            FIRST_METADATA..FIRST_GROUP => Self::Metadata((code - FIRST_METADATA) as u32),
            FIRST_GROUP.. if code - FIRST_GROUP < GROUPS as u64 => Self::Narrow((code - FIRST_GROUP) as u8),
            FIRST_GROUP.. if code - FIRST_GROUP < 2 * GROUPS as u64 => {
                Self::Wide((code - FIRST_GROUP) as u8 - GROUPS)
            }
            _ => return None,
        })
    }

    /// Whether the page is needed to rebuild lines.
    pub const fn is_of_lines(self) -> bool {
        matches!(self.section(), Section::Lines)
    }

    pub const fn section(self) -> Section {
        match self {
            Self::Times => Section::Times,
            Self::Streams => Section::Streams,
            Self::Stamps => Section::Stamps,
            Self::Levels => Section::Levels,
            Self::Shapes => Section::Shapes,
            Self::MetadataRest | Self::Metadata(_) => Section::Metadata,
            Self::Head | Self::Narrow(_) | Self::Wide(_) => Section::Lines,
            Self::Lengths => Section::Lengths,
        }
    }
}

/// Location of a page in the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PageEntry {
    pub(crate) column: Column,
    pub(crate) offset: u64,
    pub(crate) len: u64,
    pub(crate) checksum: u64,
}

/// Page to fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageRef {
    pub column: Column,
    /// Byte range in the object.
    pub range: Range<u64>,
    /// The XXH3 checksum of the fetched bytes, if a cache has computed it already.
    pub checksum: Option<u64>,
}

/// Directory entry of a chunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ChunkEntry {
    pub(crate) rows: u32,
    pub(crate) raw_bytes: u64,
    pub(crate) first_time: Timestamp,
    pub(crate) last_time: Timestamp,
    pub(crate) first_stream: u32,
    pub(crate) last_stream: u32,
    pub(crate) pages: Vec<PageEntry>,
    /// The entry as it was read. Empty while it is written.
    pub(crate) encoded: Bytes,
}

pub(crate) fn put_directory(chunks: &[ChunkEntry]) -> Vec<u8> {
    let mut out = Vec::new();
    put_varint(&mut out, chunks.len() as u64);
    for chunk in chunks {
        put_chunk(&mut out, chunk);
    }
    out
}

fn put_chunk(out: &mut Vec<u8>, chunk: &ChunkEntry) {
    put_varint(out, u64::from(chunk.rows));
    put_varint(out, chunk.raw_bytes);
    put_signed(out, chunk.first_time.nanos());
    put_varint(out, chunk.last_time.nanos().wrapping_sub(chunk.first_time.nanos()) as u64);
    put_varint(out, u64::from(chunk.first_stream));
    put_varint(out, u64::from(chunk.last_stream - chunk.first_stream));
    put_varint(out, chunk.pages.len() as u64);
    for page in &chunk.pages {
        put_varint(out, page.column.code());
        put_varint(out, page.offset);
        put_varint(out, page.len);
        out.extend_from_slice(&page.checksum.to_le_bytes());
    }
}

/// Decodes the directory. All pages must lie within the first `pages_end` bytes of the object.
pub(crate) fn read_directory(
    bytes: &Bytes,
    streams: u32,
    pages_end: u64,
) -> Result<Vec<ChunkEntry>, Corrupt> {
    let mut cursor = Cursor::new(bytes, Section::Directory);
    let count = cursor.count()?;
    let mut chunks = Vec::with_capacity(count.min(cursor.remaining() / 8));
    for _ in 0..count {
        let start = bytes.len() - cursor.remaining();
        let chunk = read_chunk(&mut cursor, streams, pages_end)?;
        chunks.push(ChunkEntry { encoded: bytes.slice(start..bytes.len() - cursor.remaining()), ..chunk });
    }
    cursor.finish()?;
    Ok(chunks)
}

pub(crate) fn read_chunk(
    cursor: &mut Cursor<'_>,
    streams: u32,
    pages_end: u64,
) -> Result<ChunkEntry, Corrupt> {
    let rows = cursor.at_most(MAX_CHUNK_ROWS)? as u32;
    let raw_bytes = cursor.varint()?;
    let first = cursor.signed()?;
    let last =
        first.checked_add_unsigned(cursor.varint()?).ok_or(cursor.corrupt("timestamp out of range"))?;
    let first_stream = cursor.u32()?;
    let last_stream = first_stream.saturating_add(cursor.u32()?);
    if last_stream >= streams || rows == 0 {
        return Err(cursor.corrupt("chunk has no rows, or names a stream that does not exist"));
    }
    let page_count = cursor.count()?;
    let mut pages = Vec::with_capacity(page_count.min(cursor.remaining() / 8));
    for _ in 0..page_count {
        pages.push(read_page(cursor, pages_end)?);
    }
    Ok(ChunkEntry {
        rows,
        raw_bytes,
        first_time: Timestamp::from_nanos(first),
        last_time: Timestamp::from_nanos(last),
        first_stream,
        last_stream,
        pages,
        encoded: Bytes::new(),
    })
}

fn read_page(cursor: &mut Cursor<'_>, pages_end: u64) -> Result<PageEntry, Corrupt> {
    let column = Column::from_code(cursor.varint()?).ok_or(cursor.corrupt("unknown column"))?;
    let offset = cursor.varint()?;
    let len = cursor.varint()?;
    let checksum = cursor.u64_le()?;
    if offset.checked_add(len).is_none_or(|end| end > pages_end) {
        return Err(cursor.corrupt("page extends past the end of the pages section"));
    }
    Ok(PageEntry { column, offset, len, checksum })
}
