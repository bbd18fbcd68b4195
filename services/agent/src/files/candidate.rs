//! An open file that a search has found, and its comparison with the known ones.
//!
//! A search has many of them, so none keeps a decoder between calls.

use std::io;
use std::path::{Path, PathBuf};

use super::content::Content;
use super::disk::Stat;
use super::mark;
use crate::ledger::{FileState, Mark};

/// A copy is at most this much older than the last write to its original: the truncation follows at once.
pub(super) const MAX_COPY_AGE_NANOS: i64 = 60 * NANOS_PER_SECOND;

/// A file of this size may have nothing but a header, which its writer repeats after a truncation. Ample for the names
/// of columns or a banner.
pub(super) const MAX_HEADER_BYTES: u64 = 4096;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// An open file that the tail does not know yet.
pub(super) struct Candidate {
    pub(super) path: PathBuf,
    pub(super) content: Content,
    pub(super) stat: Stat,
    pub(super) head: Vec<u8>,
    /// Whether it is a copy of the file at the path, which has not been truncated yet.
    pub(super) is_copy: bool,
    /// The finished file that it is, or whose copy it is. It may have more lines.
    pub(super) known: Option<Mark>,
}

impl Candidate {
    pub(super) fn new(path: &Path, mut content: Content) -> io::Result<Self> {
        // In this order, the size is never below the length of the head.
        let head = mark::read_head(&mut content)?;
        let stat = content.stat()?;
        content.rest();
        Ok(Self { path: path.to_owned(), content, stat, head, is_copy: false, known: None })
    }

    /// `None` if it is compressed and incomplete.
    pub(super) fn size(&mut self) -> Option<u64> {
        self.content.size(self.stat).ok()
    }

    pub(super) fn matches(&mut self, mark: &Mark) -> bool {
        let matches = mark::matches(mark, &self.head, &mut self.content).unwrap_or(false);
        self.content.rest();
        matches && self.size().is_some()
    }

    /// Whether all of its lines were read in a finished file.
    pub(super) fn is_finished(&mut self) -> bool {
        self.known.is_some_and(|known| self.size().is_some_and(|size| size <= known.offset))
    }

    pub(super) fn has_inode_of(&self, mark: &Mark) -> bool {
        self.stat.identity.inode == mark.inode
    }

    /// Whether it is that file itself, as far as this shows without its content.
    pub(super) fn has_birth_of(&self, file: &FileState) -> bool {
        self.has_inode_of(&file.mark) && self.stat.created == file.created
    }

    /// Whether it is the marked file itself. One that was written since then and is no longer only reuses the inode.
    pub(super) fn continues(&mut self, mark: &Mark) -> bool {
        self.has_inode_of(mark)
            && self.matches(mark)
            && (self.stat.modified == mark.modified || self.size() > Some(mark.offset))
    }

    /// Whether the marked file may have become this one.
    pub(super) fn is_later_form(&mut self, mark: &Mark) -> bool {
        (self.stat.modified >= mark.modified || has_time_of(mark, self.stat))
            && self.matches(mark)
            && !self.is_finished()
    }

    /// `is_known` is false if the file at the path has replaced the known ones, which a copy never does.
    pub(super) fn is_copy_of(&mut self, live: &mut Self, is_known: bool) -> bool {
        self.repeats(&mut live.content)
            && if self.size() == live.size() { self.stat.modified >= live.stat.modified } else { is_known }
    }

    pub(super) fn mark_at(&mut self, offset: u64) -> io::Result<Mark> {
        let mark = mark::mark_at(&mut self.content, self.stat, &self.head, offset);
        self.content.rest();
        mark
    }

    pub(super) fn mark_at_end(&mut self) -> io::Result<Mark> {
        let size = self.content.size(self.stat)?;
        self.mark_at(size)
    }

    /// Whether it is a copy that lacks marked bytes, because they were written between the copy and the truncation.
    pub(super) fn is_short_copy(&mut self, mark: &Mark) -> bool {
        let is_start = mark::starts_with(&self.head, mark.head)
            || (self.head.len() < mark.head.length as usize
                && mark::starts_with(&self.head, mark.first_line));
        is_start && self.size().is_some_and(|size| size < mark.offset.max(mark.head.length.into()))
    }

    /// Whether a file with a doubtful name is the known file or its copy, and not a neighbour with the same header.
    pub(super) fn proves_rotation(&mut self, file: &FileState, is_truncated: bool) -> bool {
        let mark = &file.mark;
        if self.matches(mark) {
            // A copy is written in one go, and a log for much longer.
            let age = self.stat.modified.saturating_sub(self.stat.created);
            let is_log = self.stat.created != 0 && age > MAX_COPY_AGE_NANOS;
            return mark.offset > MAX_HEADER_BYTES || !is_log || self.has_birth_of(file);
        }
        // A short copy was complete before the bytes that it lacks were written. One equal line is no evidence.
        is_truncated
            && self.stat.modified <= mark.modified
            && mark::starts_with(&self.head, mark.head)
            && self.is_short_copy(mark)
    }

    /// Whether the original begins with the content of this file.
    pub(super) fn repeats(&mut self, original: &mut Content) -> bool {
        let repeats = mark::read_head(original).is_ok_and(|head| head.starts_with(&self.head))
            && self.mark_at_end().and_then(|end| mark::still_matches(&end, original)).unwrap_or(false);
        original.rest();
        repeats
    }
}

/// Most programs give a compressed file the time of its original, and some only its whole seconds.
pub(super) fn has_time_of(mark: &Mark, stat: Stat) -> bool {
    [mark.modified, mark.modified - mark.modified % NANOS_PER_SECOND].contains(&stat.modified)
}

pub(super) fn may_be_copy(mark: &Mark, stat: Stat) -> bool {
    stat.modified >= mark.modified.saturating_sub(MAX_COPY_AGE_NANOS)
}
