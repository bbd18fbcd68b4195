//! Names such as `app.1.log` and `web-2`, which may be rotated files or logs of their own.
//!
//! They count as rotated once a known file, or its copy, has got a name of the same scheme.

use std::io;
use std::path::Path;

use super::{Surroundings, Tail};
use crate::files::candidate::{Candidate, MAX_COPY_AGE_NANOS};
use crate::files::claims::Claims;
use crate::files::content::Content;
use crate::files::disk::FileIdentity;
use crate::files::names::scheme;
use crate::files::rotation::View;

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

impl Admission {
    pub(super) fn allows(self, identity: FileIdentity) -> bool {
        self == Self::Any || self == Self::Only(identity)
    }
}

impl Tail {
    /// Whether a file with a doubtful name is one of its rotated files.
    pub(crate) fn has_rotated(&self, path: &Path, identity: FileIdentity, claims: &Claims) -> bool {
        !self.schemes.is_empty()
            && self.schemes.contains(&scheme(path))
            && (!claims.contains(identity) || self.files.iter().any(|file| file.stat.identity == identity))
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
