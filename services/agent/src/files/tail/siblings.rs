//! The rotated files that are not open. A writer that has missed a rotation may still append to one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use larch_types::Monotonic;

use super::{MissingFile, Surroundings, Tail};
use crate::files::claims::Claims;
use crate::files::disk::{FileIdentity, Stat};
use crate::files::names::is_compressed_name;
use crate::files::view::Sibling;

/// Less than a rotated file stays open, so that its growth until then is seen.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Late lines in older files are found at the next rotation or start.
const MAX_WATCHED: usize = 16;

/// An archive that cannot be decoded is damaged if it has not changed for this long. Until then it is incomplete.
const DAMAGED_AFTER: Duration = Duration::from_secs(30);

pub(super) struct Siblings {
    /// The newest uncompressed ones, as they were last seen.
    watched: Vec<Sibling>,
    checked: Monotonic,
    unreadable: BTreeMap<FileIdentity, Unreadable>,
    /// The compressed ones that expand too much.
    pub(super) oversized: BTreeMap<FileIdentity, Stat>,
}

struct Unreadable {
    file: Sibling,
    error: io::Error,
    since: Monotonic,
    is_reported: bool,
}

impl Unreadable {
    fn may_be_incomplete(&self) -> bool {
        !matches!(self.error.kind(), io::ErrorKind::FileTooLarge | io::ErrorKind::PermissionDenied)
    }

    /// How long the problem must last before it is reported.
    fn patience(&self) -> Duration {
        match self.error.kind() {
            io::ErrorKind::FileTooLarge => Duration::ZERO,
            // A compressor sets the owner last, and the file of another user may get a track of its own.
            io::ErrorKind::PermissionDenied => CHECK_INTERVAL,
            _ => DAMAGED_AFTER,
        }
    }

    fn report(&mut self) -> Option<MissingFile> {
        let missing = || MissingFile {
            reason: "unreadable",
            path: self.file.path.clone(),
            problem: self.error.to_string(),
        };
        (!std::mem::replace(&mut self.is_reported, true)).then(missing)
    }
}

impl Siblings {
    /// Whether one may yet become readable, or be reported.
    pub(super) fn is_unsettled(&self) -> bool {
        self.unreadable.values().any(|file| !file.is_reported)
    }

    pub(super) fn new(now: Monotonic) -> Self {
        Self { watched: Vec::new(), checked: now, unreadable: BTreeMap::new(), oversized: BTreeMap::new() }
    }
}

impl Tail {
    /// Takes the results of a search.
    pub(super) fn note_siblings(
        &mut self,
        mut siblings: Vec<Sibling>,
        unreadable: Vec<(Sibling, io::Error)>,
        now: Monotonic,
    ) {
        let present: BTreeSet<FileIdentity> = siblings.iter().map(|sibling| sibling.stat.identity).collect();
        self.siblings.oversized.retain(|identity, _| present.contains(identity));
        siblings.retain(|sibling| !is_compressed_name(&sibling.path));
        siblings.sort_by_key(|sibling| Reverse(sibling.stat.modified));
        siblings.truncate(MAX_WATCHED);
        siblings.shrink_to_fit();
        self.siblings.watched = siblings;
        let mut earlier = std::mem::take(&mut self.siblings.unreadable);
        for (file, error) in unreadable {
            let stat = file.stat;
            let mut new = Unreadable { file, error, since: now, is_reported: false };
            let is_same = |old: &Unreadable| {
                old.file.stat == stat || (!new.may_be_incomplete() && old.file.stat.created == stat.created)
            };
            if let Some(old) = earlier.remove(&stat.identity).filter(is_same) {
                new.since = old.since;
                new.is_reported = old.is_reported;
            }
            if now.since(new.since) >= new.patience() {
                self.missing.extend(new.report());
            }
            self.siblings.unreadable.insert(stat.identity, new);
        }
    }

    /// Reports the unreadable ones without waiting, unless another tail reads them.
    pub(crate) fn give_up_siblings(&mut self, claims: &Claims) {
        for (identity, file) in &mut self.siblings.unreadable {
            if !claims.contains(*identity) {
                self.missing.extend(file.report());
            }
        }
    }

    /// Asks for a search if one has changed.
    pub(super) fn check_siblings(&mut self, around: &Surroundings<'_>) {
        let is_due = around.now.since(self.siblings.checked) >= CHECK_INTERVAL;
        if is_due {
            self.siblings.checked = around.now;
            self.needs_search |= self.siblings.is_unsettled();
        } else if !self.needs_search {
            return;
        }
        for sibling in self.siblings.watched.iter_mut().filter(|sibling| is_due || sibling.stat.size == 0) {
            let Ok(stat) = around.disk.stat(&sibling.path) else { continue };
            match stat.filter(|stat| stat.identity == sibling.stat.identity) {
                Some(stat) if stat == sibling.stat || around.claims.contains(stat.identity) => {
                    sibling.stat = stat
                }
                // No mark remembers an empty file, so it must count as a new one.
                Some(stat) if sibling.stat.size == 0 => {
                    self.modified = self.modified.min(stat.modified);
                    self.needs_search = true;
                }
                _ => self.needs_search = true,
            }
        }
    }
}
