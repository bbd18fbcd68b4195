//! The rotated files that are not open. A writer that has missed a rotation may still append to one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use larch_types::Monotonic;

use super::{MissingFile, Surroundings, Tail};
use crate::files::disk::{FileIdentity, Stat};
use crate::files::names::is_compressed_name;
use crate::files::rotation::Sibling;

/// Less than a rotated file stays open, so that its growth until then is seen.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Late lines in older files are found at the next rotation or start.
const MAX_WATCHED: usize = 16;

pub(super) struct Siblings {
    /// The newest uncompressed ones, as they were last seen.
    watched: Vec<Sibling>,
    checked: Monotonic,
    /// The unreadable ones that have been reported.
    reported: BTreeMap<FileIdentity, Stat>,
    /// The compressed ones that expand too much.
    pub(super) oversized: BTreeMap<FileIdentity, Stat>,
}

impl Siblings {
    pub(super) fn new(now: Monotonic) -> Self {
        Self { watched: Vec::new(), checked: now, reported: BTreeMap::new(), oversized: BTreeMap::new() }
    }
}

impl Tail {
    /// Takes the results of a search.
    pub(super) fn note_siblings(
        &mut self,
        mut siblings: Vec<Sibling>,
        unreadable: Vec<(Sibling, io::Error)>,
    ) {
        let present: BTreeSet<FileIdentity> = siblings.iter().map(|sibling| sibling.stat.identity).collect();
        self.siblings.oversized.retain(|identity, _| present.contains(identity));
        siblings.retain(|sibling| !is_compressed_name(&sibling.path));
        siblings.sort_by_key(|sibling| Reverse(sibling.stat.modified));
        siblings.truncate(MAX_WATCHED);
        siblings.shrink_to_fit();
        self.siblings.watched = siblings;
        let reported = std::mem::take(&mut self.siblings.reported);
        for (Sibling { path, stat }, error) in unreadable {
            self.siblings.reported.insert(stat.identity, stat);
            if reported.get(&stat.identity) != Some(&stat) {
                self.missing.push(MissingFile { reason: "unreadable", path, problem: error.to_string() });
            }
        }
    }

    /// Asks for a search if one has changed.
    pub(super) fn check_siblings(&mut self, around: &Surroundings<'_>) {
        let is_due = around.now.since(self.siblings.checked) >= CHECK_INTERVAL;
        if is_due {
            self.siblings.checked = around.now;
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
