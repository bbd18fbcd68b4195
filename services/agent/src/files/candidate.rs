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

/// A copy takes at most this long, and a second for each megabyte. It also covers the lag of a file system's clock.
const COPY_NANOS: i64 = 2 * NANOS_PER_SECOND;
const COPY_NANOS_PER_BYTE: i64 = 1000;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// What a tail knows of the time in which its file can have been copied.
#[derive(Clone, Copy)]
pub(super) struct Sight {
    /// See [`crate::ledger::Place::seen`].
    pub(super) seen: i64,
    /// The file that has the path now.
    pub(super) at_path: Option<Stat>,
}

/// An open file that the tail does not know yet.
pub(super) struct Candidate {
    pub(super) path: PathBuf,
    pub(super) content: Content,
    pub(super) stat: Stat,
    pub(super) head: Vec<u8>,
    /// Whether it is a copy of the file at the path, which has not been truncated yet.
    pub(super) is_copy: bool,
    /// Whether a log of its own may have such a name, as `web-2` beside `web`.
    pub(super) is_doubtful: bool,
    /// The finished file that it is, or whose copy it is. It may have more lines.
    pub(super) known: Option<Mark>,
}

impl Candidate {
    pub(super) fn new(path: &Path, mut content: Content) -> io::Result<Self> {
        // In this order, the size is never below the length of the head.
        let head = mark::read_head(&mut content)?;
        let stat = content.stat()?;
        content.rest();
        Ok(Self {
            path: path.to_owned(),
            content,
            stat,
            head,
            is_copy: false,
            is_doubtful: false,
            known: None,
        })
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

    /// Whether equal content would make it that file or its copy. A small file may have only a header that its
    /// neighbours share, so under a doubtful name the times must be those of a copy too.
    pub(super) fn may_stand_for(&mut self, file: &FileState, sight: Sight) -> bool {
        if !self.is_doubtful || file.mark.offset > MAX_HEADER_BYTES || self.has_birth_of(file) {
            return true;
        }
        // The original did not have more bytes when it was last seen.
        let lead = if self.size() > Some(file.size) { COPY_NANOS } else { MAX_COPY_AGE_NANOS };
        let is_recent = self.stat.born() >= sight.seen.max(file.mark.modified).saturating_sub(lead);
        if self.content.is_compressed() {
            return is_recent || self.stat.created == 0;
        }
        let writing = self.stat.modified.saturating_sub(self.stat.born());
        let copying = (self.stat.size as i64).saturating_mul(COPY_NANOS_PER_BYTE).saturating_add(COPY_NANOS);
        let is_truncated_after =
            |live: Stat| live.identity.inode == file.mark.inode && live.modified >= self.stat.modified;
        // logrotate's `renamecopy` creates the new log, and then copies the old one.
        let is_replaced = |live: Stat| {
            live.identity.inode != file.mark.inode
                && live.born() >= self.stat.born().saturating_sub(COPY_NANOS)
        };
        is_recent
            && writing <= copying
            && sight.at_path.is_some_and(|live| is_truncated_after(live) || is_replaced(live))
    }

    /// Whether a file with a doubtful name is the known file or its copy, and not a neighbour with the same header.
    pub(super) fn proves_rotation(&mut self, file: &FileState, sight: Sight) -> bool {
        let mark = &file.mark;
        if self.matches(mark) {
            return self.may_stand_for(file, sight);
        }
        let is_truncated = sight.at_path.is_some_and(|live| live.identity.inode == mark.inode);
        // A short copy was complete before the bytes that it lacks were written. One equal line is no evidence.
        is_truncated
            && self.stat.modified <= mark.modified
            && mark::starts_with(&self.head, mark.head)
            && self.is_short_copy(mark)
            && self.may_stand_for(file, sight)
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
