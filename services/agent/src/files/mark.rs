//! Recognises a file by its content: its first kilobyte, and the bytes before an offset.

use std::io;
use std::path::Path;

use xxhash_rust::xxh3::xxh3_64;

use super::content::Content;
use super::disk::{Disk, Stat};
use crate::ledger::{Mark, Prefix};

/// Reaches past the headers of usual formats into lines with timestamps.
pub(super) const HEAD_BYTES: usize = 1024;

/// About the end of one line.
pub(super) const TAIL_BYTES: usize = 64;

pub(super) fn read_head(content: &mut Content) -> io::Result<Vec<u8>> {
    content.bytes_at(0, HEAD_BYTES)
}

/// Hash of the end of the bytes before an offset.
pub(super) fn tail_hash(before: &[u8]) -> u64 {
    xxh3_64(&before[before.len().saturating_sub(TAIL_BYTES)..])
}

/// Marks an offset in a file with this head.
pub(super) fn mark_at(content: &mut Content, stat: Stat, head: &[u8], offset: u64) -> io::Result<Mark> {
    let inode = stat.identity.inode;
    let modified = stat.modified;
    let mut mark = Mark { inode, modified, offset, tail_hash: tail_at(content, offset)?, ..Mark::default() };
    set_head(&mut mark, head);
    Ok(mark)
}

pub(super) fn set_head(mark: &mut Mark, head: &[u8]) {
    let prefix = |bytes: &[u8]| Prefix { length: bytes.len() as u32, hash: xxh3_64(bytes) };
    mark.head = prefix(head);
    mark.first_line = prefix(head.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default());
}

pub(super) fn starts_with(head: &[u8], prefix: Prefix) -> bool {
    head.get(..prefix.length as usize).is_some_and(|bytes| xxh3_64(bytes) == prefix.hash)
}

/// Whether a file with this head has the marked content.
pub(super) fn matches(mark: &Mark, head: &[u8], content: &mut Content) -> io::Result<bool> {
    Ok(starts_with(head, mark.head) && tail_at(content, mark.offset)? == mark.tail_hash)
}

/// Whether the file still has the marked content.
pub(super) fn still_matches(mark: &Mark, content: &mut Content) -> io::Result<bool> {
    matches(mark, &read_head(content)?, content)
}

pub(super) fn tail_at(content: &mut Content, offset: u64) -> io::Result<u64> {
    let length = offset.min(TAIL_BYTES as u64);
    Ok(tail_hash(&content.bytes_at(offset - length, length as usize)?))
}

/// Ties an entry of a positions file to the file that has its path now.
pub(crate) fn import_position(disk: &dyn Disk, path: &Path, position: u64) -> Option<Mark> {
    let stat = disk.stat(path).ok()??;
    let mut content = Content::new(disk.open(path, &[]).ok()?, None);
    let head = read_head(&mut content).ok()?;
    mark_at(&mut content, stat, &head, position).ok()
}
