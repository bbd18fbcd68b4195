//! The result of a search, and which of its files continues a known one.

use std::io;
use std::path::PathBuf;

use super::candidate::{Candidate, Sight, may_be_copy};
use super::claims::Claims;
use super::disk::Stat;
use crate::ledger::FileState;

/// A file that is not open.
#[derive(Clone)]
pub(super) struct Sibling {
    pub(super) path: PathBuf,
    pub(super) stat: Stat,
}

/// The files beside the path, and in the directories of rotated files.
#[derive(Default)]
pub(super) struct Listing {
    /// The rotated files, and the places where a closed file may be.
    pub(super) siblings: Vec<Sibling>,
    /// Names such as `web-2`, with their inodes. They only count as rotated once a known file has got such a name.
    pub(super) strangers: Vec<(PathBuf, u64)>,
}

/// The files at one moment.
pub(super) struct View {
    /// The file at the path.
    pub(super) live: Option<Candidate>,
    /// The closed files whose content it had. It may be truncated at any time, so a later comparison could fail.
    pub(super) in_live: Vec<u64>,
    /// The open files without a name that have a copy among the rotated files.
    pub(super) copied: Vec<u64>,
    /// Oldest first.
    pub(super) others: Vec<Candidate>,
    /// New rotated files that cannot be opened.
    pub(super) unreadable: Vec<(Sibling, io::Error)>,
    pub(super) listing: Listing,
    pub(super) sight: Sight,
}

impl View {
    /// Whether the file at the path is this one, whatever its content.
    pub(super) fn has_at_path(&self, file: &FileState) -> bool {
        let is_itself = |live: &Candidate| {
            live.has_inode_of(&file.mark) && (file.created == 0 || live.has_birth_of(file))
        };
        self.live.as_ref().is_some_and(is_itself)
    }

    /// Whether the file at the path only looks like the known one: it was truncated, and got the same bytes again.
    ///
    /// The evidence is a new rotated file that has these bytes, and is not a copy of what the path has now.
    pub(super) fn shows_truncation(&mut self, file: &FileState) -> bool {
        let mark = &file.mark;
        let Some(live) = self.live.as_ref().filter(|live| live.has_inode_of(mark)) else { return false };
        let sight = self.sight;
        let is_rewritten =
            |other: &Candidate| live.stat.size == file.size && other.stat.modified <= live.stat.modified;
        let is_evidence = |other: &mut Candidate| {
            (!other.is_copy || is_rewritten(other))
                && other.is_later_form(mark)
                && other.may_stand_for(file, sight)
        };
        mark.head.length > 0 && live.stat.modified != mark.modified && self.others.iter_mut().any(is_evidence)
    }

    /// Takes a rotated file that was empty when it was closed. It has no content that could identify a copy.
    pub(super) fn take_empty(&mut self, file: &FileState, claims: &Claims) -> Option<Candidate> {
        let is_itself = |other: &Candidate| {
            other.has_birth_of(file)
                && (file.created != 0 || other.stat.size == 0)
                && !claims.contains(other.stat.identity)
        };
        let index = self.others.iter().position(is_itself)?;
        Some(self.others.remove(index))
    }

    /// Takes the file that has the content of a closed one: that file itself, or else its copy.
    pub(super) fn take_match(&mut self, file: &FileState) -> Option<Candidate> {
        let mark = &file.mark;
        let sight = self.sight;
        let is_in_live = self.in_live.contains(&file.id);
        if is_in_live
            && self.live.as_ref().is_some_and(|live| live.has_inode_of(mark))
            && !self.shows_truncation(file)
        {
            return self.live.take();
        }
        let is_itself = |other: &mut Candidate| other.has_inode_of(mark) && other.matches(mark);
        let unchanged =
            self.others.iter_mut().position(|other| other.stat.modified == mark.modified && is_itself(other));
        let itself = self.others.iter_mut().position(is_itself);
        // After a compression, a later file may have the inode. So the oldest one wins.
        let later_form = |other: &mut Candidate| {
            (itself.is_none() || other.content.is_compressed())
                && other.is_later_form(mark)
                && other.may_stand_for(file, sight)
        };
        let oldest = || self.others.iter_mut().position(later_form).into_iter().chain(itself).min();
        if let Some(index) = unchanged.or_else(oldest) {
            return Some(self.others.remove(index));
        }
        let is_unknown = |other: &mut Candidate| {
            may_be_copy(mark, other.stat) && !other.is_finished() && other.may_stand_for(file, sight)
        };
        let whole = self.others.iter_mut().position(|other| other.matches(mark) && is_unknown(other));
        let index = whole.or_else(|| {
            self.others.iter_mut().position(|other| other.is_short_copy(mark) && is_unknown(other))
        });
        match index {
            Some(index) => Some(self.others.remove(index)),
            // A volume that was moved has new inodes.
            None => self.live.take_if(|_| is_in_live && mark.offset > 0),
        }
    }
}
