//! Sorts the paths that patterns match into logs of their own, and files that were rotated from another path.
//!
//! A name such as `app.log.1` says that. `app.1.log` and `worker-1` may be either, so their files wait until the track of
//! `app.log` or `worker` has had the chance to recognise them as its own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::file_track::FileTrack;
use super::lane::{ClientLane, Moment};
use super::targets::Access;
use crate::files::{FileIdentity, Stat, is_compressed_name, is_foreign, may_be_fresh_copy, origins};

/// The paths of one lane in one scan.
pub(super) struct Neighbours<'a> {
    lane: &'a ClientLane,
    found: &'a BTreeMap<PathBuf, Access>,
    /// The paths that have a track, and its index.
    known: &'a BTreeMap<PathBuf, usize>,
    /// For each of the job's `rotated_directories`, the directories whose files go there.
    sources: BTreeMap<PathBuf, BTreeSet<&'a Path>>,
    doubts: BTreeMap<&'a Path, Doubt>,
    /// Tracks that must look for changes before [`Self::sort`].
    asked: BTreeSet<usize>,
}

/// A path that may have a rotated file of another track.
struct Doubt {
    /// Index of that track.
    base: usize,
    /// The file at the path, if it is no copy of that track's file. It may still be the copy of an earlier content.
    distinct: Option<FileIdentity>,
}

/// The path from which a file may have been rotated.
struct Base {
    path: PathBuf,
    is_certain: bool,
}

#[derive(Default)]
pub(super) struct Sorting<'a> {
    /// Paths that need a track.
    pub(super) new: Vec<(&'a Path, &'a Access)>,
    /// By the path from which they were rotated.
    pub(super) rotated: BTreeMap<PathBuf, Vec<(PathBuf, Stat)>>,
    /// Doubtful tracks, and the file that each may take.
    pub(super) cleared: Vec<(usize, FileIdentity)>,
    /// Files with lines that no track may take yet.
    pub(super) undecided: Vec<PathBuf>,
}

impl<'a> Neighbours<'a> {
    pub(super) fn new(
        lane: &'a ClientLane,
        found: &'a BTreeMap<PathBuf, Access>,
        known: &'a BTreeMap<PathBuf, usize>,
        moment: Moment,
    ) -> Self {
        let paths = || known.keys().chain(found.keys().filter(|path| !known.contains_key(*path)));
        let mut sources: BTreeMap<PathBuf, BTreeSet<&Path>> = BTreeMap::new();
        for parent in paths().filter_map(|path| path.parent()) {
            for directory in lane.job.format.rotated_directories_of(parent) {
                sources.entry(directory).or_default().insert(parent);
            }
        }
        let mut neighbours =
            Self { lane, found, known, sources, doubts: BTreeMap::new(), asked: BTreeSet::new() };
        let around = lane.surroundings(moment);
        for path in paths().filter(|path| !is_archive(lane, path)) {
            let Some(base) = neighbours.base_of(path).filter(|base| !base.is_certain) else { continue };
            let Some(index) = known.get(&base.path) else { continue };
            let identity = lane.disk.stat(path).ok().flatten().map(|stat| stat.identity);
            let is_distinct = |identity: &FileIdentity| {
                // logrotate's `renamecopy` copies the log while it has this name.
                let originals = [base.path.clone(), base.path.with_added_extension("tmp")];
                !lane.claims.contains(*identity)
                    && !originals.iter().any(|original| may_be_fresh_copy(path, original, &around))
            };
            let distinct = identity.filter(is_distinct);
            neighbours.asked.extend(distinct.map(|_| *index));
            neighbours.doubts.insert(path, Doubt { base: *index, distinct });
        }
        neighbours
    }

    /// Whether the track of this path may only take the files that [`Self::sort`] clears.
    pub(super) fn is_doubtful(&self, path: &Path) -> bool {
        self.doubts.contains_key(path)
    }

    pub(super) fn must_poll(&self, track: usize) -> bool {
        self.asked.contains(&track)
    }

    pub(super) fn sort(&self, tracks: &[FileTrack], moment: Moment) -> Sorting<'a> {
        let lane = self.lane;
        let mut sorting = Sorting::default();
        let mut identities = BTreeSet::new();
        let is_sought = |stat| self.known.values().any(|index| tracks[*index].tail.seeks(stat));
        for (path, access) in self.found {
            let track = self.known.get(path);
            let doubt = self.doubts.get(path.as_path());
            if (track.is_some() && doubt.is_none()) || is_archive(lane, path) {
                continue;
            }
            let stat = match lane.disk.stat(path) {
                Ok(Some(stat)) => stat,
                // Its track reports the error.
                Err(_) if track.is_none() => {
                    sorting.new.push((path, access));
                    continue;
                }
                _ => continue,
            };
            let base =
                match doubt {
                    Some(doubt) => Some(&tracks[doubt.base].tail)
                        .filter(|tail| tail.has_rotated(path, stat, &lane.surroundings(moment)))
                        .map(|tail| tail.path.clone()),
                    None => self.base_of(path).filter(|base| base.is_certain).map(|base| base.path).filter(
                        |base| !is_foreign(&*lane.disk, path, stat.owner, &self.owners(base, tracks)),
                    ),
                };
            if let Some(base) = base {
                sorting.rotated.entry(base).or_default().push((path.clone(), stat));
                continue;
            }
            let is_cleared = doubt.is_none_or(|doubt| {
                doubt.distinct == Some(stat.identity) && !tracks[doubt.base].is_searching()
            });
            if lane.claims.sight(stat.identity, path, moment.now) || is_sought(stat) {
                continue;
            }
            if !is_cleared && stat.size > 0 {
                sorting.undecided.push(path.clone());
            }
            if !is_cleared || !identities.insert(stat.identity) {
                continue;
            }
            match track {
                Some(track) => sorting.cleared.push((*track, stat.identity)),
                None => sorting.new.push((path, access)),
            }
        }
        sorting
    }

    fn owners(&self, base: &Path, tracks: &[FileTrack]) -> Vec<u32> {
        match self.known.get(base) {
            Some(index) => tracks[*index].tail.owners(&*self.lane.disk),
            None => self.lane.disk.stat(base).ok().flatten().map(|stat| stat.owner).into_iter().collect(),
        }
    }

    /// Prefers a certain one.
    fn base_of(&self, path: &Path) -> Option<Base> {
        let parent = path.parent().filter(|_| self.lane.job.format.compression.is_none())?;
        let mut doubtful = None;
        for origin in origins(path.file_name()?.to_str()?) {
            for directory in std::iter::once(&parent).chain(self.sources.get(parent).into_iter().flatten()) {
                let path = directory.join(&origin.name);
                if !self.known.contains_key(&path) && !self.found.contains_key(&path) {
                    continue;
                }
                let base = Base { path, is_certain: origin.is_certain };
                if base.is_certain {
                    return Some(base);
                }
                doubtful = doubtful.or(Some(base));
            }
        }
        doubtful
    }
}

/// Only the track of its original reads a compressed file, unless the job decompresses all.
fn is_archive(lane: &ClientLane, path: &Path) -> bool {
    lane.job.format.compression.is_none() && is_compressed_name(path)
}
