//! Names such as `app.1.log` and `web-2`, which may be rotated files or logs of their own.
//!
//! An unknown one counts as rotated if a known file, or its copy, has got a name of the same scheme, and if it has
//! appeared together with a rotation of the path.

use std::io;
use std::path::Path;

use super::{Surroundings, Tail};
use crate::files::candidate::{Candidate, MAX_COPY_AGE_NANOS};
use crate::files::content::Content;
use crate::files::disk::{FileIdentity, Stat};
use crate::files::mark;
use crate::files::names::{origins, scheme};
use crate::files::view::View;

/// A path has one scheme, unless its rotation was configured anew.
const MAX_SCHEMES: usize = 8;

/// The new files at its path that a tail may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    Any,
    /// Other files may belong to the path from which this name is derived.
    Only(FileIdentity),
    Nothing,
}

/// What has happened to the file at the path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rotation {
    /// It has lost the path.
    Replaced,
    /// It has other content, or had none, so it may have been copied and truncated.
    Rewritten,
}

impl Admission {
    pub(super) fn allows(self, identity: FileIdentity) -> bool {
        self == Self::Any || self == Self::Only(identity)
    }
}

impl Tail {
    /// Whether a file with a doubtful name is one that it reads, or has finished.
    pub(crate) fn has_rotated(&self, path: &Path, stat: Stat, around: &Surroundings<'_>) -> bool {
        if self.schemes.is_empty() || !self.schemes.contains(&scheme(path)) {
            return false;
        }
        if around.claims.contains(stat.identity) {
            return self.files.iter().any(|file| file.stat.identity == stat.identity);
        }
        let has_content = |known| {
            let handle = around.disk.open(path, &self.real.links);
            handle
                .and_then(|handle| mark::still_matches(known, &mut Content::new(handle, None)))
                .unwrap_or(false)
        };
        // The copy of a deleted file has no mark of its own until a search follows the end of the original.
        let deleted = self.files.iter().filter(|file| file.stat.is_deleted && file.stat.size == stat.size);
        let finished = self.finished.iter().filter(|known| known.offset == stat.size);
        let mut originals = deleted.map(|file| &file.state.mark).chain(finished);
        if originals.any(|known| known.offset > 0 && has_content(known)) {
            return true;
        }
        let mut marks = self.finished.iter().filter(|known| known.inode == stat.identity.inode);
        marks
            .any(|known| (known.modified == stat.modified && known.offset == stat.size) || has_content(known))
    }

    /// Whether a rotation of the path explains an unknown file with a doubtful name.
    pub(super) fn explains(
        &self,
        other: &Candidate,
        rotation: Option<Rotation>,
        at_path: Option<Stat>,
    ) -> bool {
        let stat = other.stat;
        if self
            .last_empty
            .is_some_and(|empty| empty.identity == stat.identity && empty.created == stat.created)
        {
            return true;
        }
        rotation.is_some() && stat.born() >= self.modified && !is_too_young(other, rotation, at_path)
    }

    /// Whether one of its files may have had this path. With `is_sure`, a doubtful name must be a learned one.
    pub(crate) fn may_have_had(&self, path: &Path, is_sure: bool, around: &Surroundings<'_>) -> bool {
        let (Some(own), Some(base)) = (self.directory(), self.real.path.file_name()) else { return false };
        let Some((directory, name)) = path.parent().zip(path.file_name()) else { return false };
        if directory != own
            && !around.format.rotated_directories_of(own).iter().any(|other| other == directory)
        {
            return false;
        }
        let is_trusted = !is_sure || self.schemes.contains(&scheme(path));
        let text = name.to_string_lossy();
        name == base
            || origins(&text).iter().any(|origin| *base == *origin.name && (origin.is_certain || is_trusted))
    }

    pub(super) fn learn_from_renames(&mut self, view: &View) {
        for (path, inode) in &view.listing.strangers {
            let mut rotated = self.files.iter().filter(|file| file.content.is_some() && !file.is_live);
            if rotated.any(|file| file.stat.identity.inode == *inode) {
                self.learn(path);
            }
        }
    }

    /// Returns whether the scheme of this name was added.
    pub(super) fn learn(&mut self, path: &Path) -> bool {
        let scheme = scheme(path);
        let is_added = self.schemes.len() < MAX_SCHEMES && !self.schemes.contains(&scheme);
        if is_added {
            self.schemes.push(scheme);
            self.has_new_place = true;
        }
        is_added
    }
}

/// A renamed file had the path before the present one. A younger one is a log of its own, or a late copy.
pub(super) fn is_too_young(other: &Candidate, rotation: Option<Rotation>, at_path: Option<Stat>) -> bool {
    rotation == Some(Rotation::Replaced)
        && !other.content.is_compressed()
        && at_path.is_some_and(|live| other.stat.created > live.created)
}

/// Whether a file is empty, or has just been written with the start of another. That one may be truncated next.
pub(crate) fn may_be_fresh_copy(path: &Path, original: &Path, around: &Surroundings<'_>) -> bool {
    let open = |path| around.disk.open(path, &[]).map(|handle| Content::new(handle, None));
    let compare = || -> io::Result<bool> {
        let mut copy = Candidate::new(path, open(path)?)?;
        let is_fresh = around.time.nanos().abs_diff(copy.stat.modified) < MAX_COPY_AGE_NANOS.unsigned_abs();
        Ok(copy.head.is_empty() || (is_fresh && copy.repeats(&mut open(original)?)))
    };
    // The track of a file reports its errors.
    compare().unwrap_or(false)
}
