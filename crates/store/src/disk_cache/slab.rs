//! Format of a cache file: name, header and table of entries.
//!
//! ```text
//! "LARCHSLB" · version u16 · 2 zeros · number u32 · checksum u64        header, 24 bytes
//! entries
//! table      · rows of digest u128, offset u32, bytes u32               if the file is complete
//! "LARCHTAB" · offset of the table u32 · rows u32 · checksum u64        trailer, 24 bytes
//! ```
//!
//! Little-endian. The header checksum covers the 16 bytes before it, and the trailer checksum covers the table and
//! the 16 bytes before it. A row with 0 bytes removes a range. A file without a trailer was not finished: its
//! entries are read in order, up to the first invalid one. Files of other versions are deleted, because this is
//! only a cache.
//!
//! The number of a slab is the Unix second of its creation, or the next free number after it.

use std::io;
use std::time::Duration;

use larch_types::{SegmentId, Timestamp};
use larch_wal::{DirFile, FileName, MemoryFile};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use super::entry::{EntryHeader, EntryKey, EntryKind, MAX_HEAD_BYTES, u32_at, u64_at};

pub(super) const HEADER_BYTES: u64 = 24;
pub(super) const TRAILER_BYTES: u64 = 24;
pub(super) const ROW_BYTES: u64 = 24;

const VERSION: u16 = 1;
const MAGIC: &[u8; 8] = b"LARCHSLB";
const TABLE_MAGIC: &[u8; 8] = b"LARCHTAB";
const SUFFIX: &str = ".slab";

/// Maximum size of a slab. Slabs are closed at 64 MiB, and their tables are smaller than their entries.
pub(super) const MAX_SLAB_BYTES: u64 = 256 << 20;

/// A slab is evicted at this age. Data that is used daily stays in the cache.
const MAX_AGE_SECS: u32 = 24 * 3600;

/// A number that is further ahead of the clock does not tell the age of its slab.
const MAX_AHEAD_SECS: u32 = 3600;

/// A running cache deletes an entry at most this long after its last use, in which the entry moves to one more slab.
pub const MAX_UNUSED_CACHE_AGE: Duration = Duration::from_secs(2 * (MAX_AGE_SECS + MAX_AHEAD_SECS) as u64);

/// Location of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) digest: u128,
    pub(super) offset: u32,
    /// Size of the whole entry; 0 if the range was removed.
    pub(super) bytes: u32,
}

/// Content of a slab.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct SlabContent {
    /// In the order of writing.
    pub(super) rows: Vec<Row>,
    pub(super) is_damaged: bool,
}

/// The lowest number for a slab that is created now.
pub(super) fn number_at(now: Timestamp) -> u32 {
    u32::try_from(now.millis() / 1000).unwrap_or(0)
}

pub(super) fn is_expired(number: u32, now: Timestamp) -> bool {
    let now = number_at(now);
    now.saturating_sub(number) >= MAX_AGE_SECS || number.saturating_sub(now) > MAX_AHEAD_SECS
}

/// Ten digits, so that names sort like numbers.
#[expect(clippy::expect_used, reason = "digits and letters make a file name")]
pub(super) fn slab_name(number: u32) -> FileName {
    format!("{number:010}{SUFFIX}").parse().expect("a file name")
}

/// Number of a slab, or `None` for other files.
pub(super) fn number_of(name: &FileName) -> Option<u32> {
    let number = name.as_str().strip_suffix(SUFFIX)?.parse().ok()?;
    // Rejects other spellings.
    (slab_name(number) == *name).then_some(number)
}

pub(super) fn encode_header(number: u32) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    out.extend_from_slice(&VERSION.to_le_bytes());
    out.extend_from_slice(&[0; 2]);
    out.extend_from_slice(&number.to_le_bytes());
    let checksum = xxh3_64(&out);
    out.extend_from_slice(&checksum.to_le_bytes());
    out
}

/// Encodes table and trailer, which start at the given offset.
pub(super) fn encode_table(rows: &[Row], offset: u32) -> Vec<u8> {
    let mut out = Vec::with_capacity(rows.len() * ROW_BYTES as usize + TRAILER_BYTES as usize);
    for row in rows {
        out.extend_from_slice(&row.digest.to_le_bytes());
        out.extend_from_slice(&row.offset.to_le_bytes());
        out.extend_from_slice(&row.bytes.to_le_bytes());
    }
    out.extend_from_slice(TABLE_MAGIC);
    out.extend_from_slice(&offset.to_le_bytes());
    // No file has that many rows.
    out.extend_from_slice(&(rows.len() as u32).to_le_bytes());
    let checksum = xxh3_64(&out);
    out.extend_from_slice(&checksum.to_le_bytes());
    out
}

/// Reads the entries of a slab, up to a maximum number. Blocks.
pub(super) fn find_entries(file: &dyn DirFile, number: u32, most_rows: u64) -> io::Result<SlabContent> {
    let size = file.size()?;
    let header = read(file, 0, HEADER_BYTES)?;
    if header != encode_header(number) || size > MAX_SLAB_BYTES {
        return Ok(SlabContent { rows: Vec::new(), is_damaged: true });
    }
    match read_table(file, size, most_rows)? {
        Some(rows) => Ok(SlabContent { rows, is_damaged: false }),
        None => scan_entries(file, size, most_rows),
    }
}

/// Reads the table. `None` if it is missing or damaged.
fn read_table(file: &dyn DirFile, size: u64, most_rows: u64) -> io::Result<Option<Vec<Row>>> {
    let Some(trailer_at) = size.checked_sub(TRAILER_BYTES).filter(|at| *at >= HEADER_BYTES) else {
        return Ok(None);
    };
    let trailer = read(file, trailer_at, TRAILER_BYTES)?;
    let offset = u64::from(u32_at(&trailer, 8));
    let count = u64::from(u32_at(&trailer, 12));
    let fits = offset >= HEADER_BYTES && offset + count * ROW_BYTES == trailer_at && count <= most_rows;
    if !trailer.starts_with(TABLE_MAGIC) || !fits {
        return Ok(None);
    }
    let table = read(file, offset, count * ROW_BYTES)?;
    let mut hash = Xxh3::new();
    hash.update(&table);
    hash.update(&trailer[..16]);
    if hash.digest() != u64_at(&trailer, 16) {
        return Ok(None);
    }
    let mut rows = Vec::with_capacity(table.len() / ROW_BYTES as usize);
    for row in table.chunks_exact(ROW_BYTES as usize) {
        let digest = u128::from(u64_at(row, 0)) | u128::from(u64_at(row, 8)) << 64;
        let row = Row { digest, offset: u32_at(row, 16), bytes: u32_at(row, 20) };
        if u64::from(row.offset) + u64::from(row.bytes) > offset {
            return Ok(None);
        }
        rows.push(row);
    }
    Ok(Some(rows))
}

/// Reads entry by entry, up to the first invalid one.
fn scan_entries(file: &dyn DirFile, size: u64, most_rows: u64) -> io::Result<SlabContent> {
    let mut found = SlabContent::default();
    let mut at = HEADER_BYTES;
    while at < size && (found.rows.len() as u64) < most_rows {
        let bytes = read(file, at, MAX_HEAD_BYTES as u64)?;
        let head = EntryHeader::parse(&bytes);
        let Some(head) = head.filter(|head| at + head.entry_bytes() <= size) else {
            found.is_damaged = true;
            break;
        };
        let bytes = match head.kind {
            EntryKind::Range => head.entry_bytes() as u32,
            EntryKind::Removed => 0,
        };
        // Offsets fit, because the size of slabs is limited.
        found.rows.push(Row { digest: head.key.digest(), offset: at as u32, bytes });
        at += head.entry_bytes();
    }
    Ok(found)
}

/// Reads up to `length` bytes, fewer only at the end of the file.
fn read(file: &dyn DirFile, offset: u64, bytes: u64) -> io::Result<Vec<u8>> {
    let mut buffer = vec![0; bytes as usize];
    let read = file.read_at(offset, &mut buffer)?;
    buffer.truncate(read);
    Ok(buffer)
}

/// Fuzz target: reads any bytes as a slab. All entries must lie inside the file, and changed entries must not be
/// readable.
pub fn fuzz_slab(bytes: &[u8]) {
    let memory = MemoryFile(bytes.to_vec());
    // Reading from memory does not fail.
    let Ok(found) = find_entries(&memory, 7, 1000) else { return };
    assert!(found.rows.len() <= 1000);
    for row in found.rows {
        let begin = row.offset as usize;
        let end = row.offset as usize + row.bytes as usize;
        let Some(head) = EntryHeader::parse(&bytes[begin..end]) else { continue };
        let Some(inside) = super::entry::check_range(&bytes[begin..end], &head.key) else { continue };
        let mut again = Vec::new();
        super::entry::encode_range(&mut again, &head.key, &bytes[begin..end][inside]);
        assert_eq!(again, bytes[begin..end], "one text for one entry");
    }
}

/// Valid inputs for [`fuzz_slab`], because a fuzzer cannot guess checksums: an empty, a torn and a complete slab.
pub fn slab_examples() -> Vec<Vec<u8>> {
    let Ok(tenant) = "t".parse() else { return Vec::new() };
    let Some(key) = EntryKey::of(&tenant, SegmentId::from_u128(1), &(3..9)) else { return Vec::new() };
    let mut torn = encode_header(7);
    super::entry::encode_range(&mut torn, &key, b"abcdef");
    let row = Row { digest: key.digest(), offset: HEADER_BYTES as u32, bytes: key.entry_bytes() as u32 };
    let table = encode_table(&[row, Row { bytes: 0, ..row }], torn.len() as u32);
    vec![encode_header(7), torn.clone(), [torn, table].concat()]
}
