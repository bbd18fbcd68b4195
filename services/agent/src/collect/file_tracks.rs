//! All tracks of files: finds new paths, lets the tracks take turns, and bounds the disk space that they keep in use.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use larch_types::Timestamp;
use tracing::warn;

use super::file_track::FileTrack;
use super::lane::{Lane, Moment};
use super::outlet::Outlet;
use super::targets::{Access, Targets};
use crate::files::{Disk, Listings, Stat, Tail, rotated_from};
use crate::intake::FileTargets;
use crate::ledger::{Imports, Page};
use crate::metrics::Metrics;

/// A turn ends after about one batch, so that its commit and its push overlap with the next turn.
const TURN_BYTES: u64 = 1 << 20;

pub(super) struct FileTracks {
    pub(super) tracks: Vec<FileTrack>,
    /// By job.
    targets: BTreeMap<Arc<str>, Targets>,
    disk: Arc<dyn Disk>,
    metrics: Metrics,
    /// Deleted files that are still open use disk space. Beyond this, lines are given up to save the node.
    max_pinned_bytes: u64,
    blocks: u64,
    buffer: Vec<u8>,
    /// Paths that have series in the metrics.
    exported: BTreeSet<String>,
    /// Directories whose error is logged.
    unreadable: BTreeSet<PathBuf>,
}

/// Everything that a new track needs.
pub(super) struct Origin<'a> {
    pub(super) next_id: &'a mut u64,
    pub(super) imports: &'a Imports,
    /// Files that were rotated earlier are not read.
    pub(super) since: Timestamp,
}

impl FileTracks {
    pub(super) fn new(disk: Arc<dyn Disk>, metrics: &Metrics, max_pinned_bytes: u64) -> Self {
        Self {
            tracks: Vec::new(),
            targets: BTreeMap::new(),
            disk,
            metrics: metrics.clone(),
            max_pinned_bytes,
            blocks: 0,
            buffer: Vec::new(),
            exported: BTreeSet::new(),
            unreadable: BTreeSet::new(),
        }
    }

    pub(super) fn restore(&mut self, lane: &Arc<Lane>, mut page: Page, imports: &Imports, moment: Moment) {
        let (mut place, finished) =
            (page.place.take().unwrap_or_default(), page.finished.take().unwrap_or_default());
        let (labels, flow) = (place.labels.take(), lane.restore_flow(page));
        let mut tail =
            Tail::restore(OsStr::from_bytes(&flow.key.name).into(), place, finished.marks, moment.now);
        tail.import(imports);
        self.tracks.push(FileTrack::new(lane, flow, tail, labels, moment.now));
    }

    pub(super) fn publish(&mut self, files: FileTargets, moment: Moment) {
        let job = Arc::clone(&files.job);
        for error in self.targets.entry(Arc::clone(&job)).or_default().publish(files, moment.now) {
            self.metrics.failed_targets.with(["invalid_pattern"]).inc();
            warn!(%job, error, "a target is ignored: correct its __path__");
        }
        self.metrics.active_targets.set(self.targets.values().map(Targets::count).sum::<usize>() as i64);
    }

    /// Applies the patterns to the known paths, and opens the files at new ones.
    pub(super) fn scan(
        &mut self,
        lanes: &[Arc<Lane>],
        origin: &mut Origin<'_>,
        moment: Moment,
        outlets: &mut [Outlet],
    ) {
        let disk = Arc::clone(&self.disk);
        let mut listings = Listings::new(&*disk);
        for (job, targets) in &mut self.targets {
            let is_first_scan = !targets.is_searched;
            let found = targets.find(&mut listings, moment.now);
            for lane in lanes.iter().filter(|lane| lane.job.name == *job) {
                let outlet = &mut outlets[lane.client];
                let mut known = BTreeSet::new();
                // Known files come first, so that a renamed one keeps its track.
                for track in self.tracks.iter_mut().filter(|track| Arc::ptr_eq(&track.lane, lane)) {
                    let access = found.get(&track.tail.path).cloned();
                    track.set_access(&access.unwrap_or_else(|| targets.access(&track.tail.path)));
                    track.find_known(moment);
                }
                for track in self.tracks.iter_mut().filter(|track| Arc::ptr_eq(&track.lane, lane)) {
                    track.poll(moment, Duration::MAX, outlet);
                    known.insert(track.tail.path.clone());
                }
                let (new, mut rotated) = sort_out(lane, &found, &known, moment);
                for (path, access) in new {
                    let mut track = new_track(lane, path, origin, moment);
                    track.set_access(access);
                    track.tail.set_matched(rotated.get(path).cloned().unwrap_or_default());
                    track.tail.import(origin.imports);
                    // If the ledger knows the job, a new file has appeared since, and all its lines are new.
                    if lane.job.tails_from_end && is_first_scan && known.is_empty() {
                        track.tail.start_at_end(origin.imports, &lane.surroundings(moment));
                    }
                    track.poll(moment, Duration::ZERO, outlet);
                    self.tracks.push(track);
                }
                for track in self.tracks.iter_mut().filter(|track| Arc::ptr_eq(&track.lane, lane)) {
                    track.tail.set_matched(rotated.remove(&track.tail.path).unwrap_or_default());
                }
            }
        }
        for (directory, error) in listings.errors.iter().filter(|(path, _)| !self.unreadable.contains(path)) {
            self.metrics.file_errors.with(["directory"]).inc();
            warn!(directory = %directory.display(), %error, "cannot search a directory: check its permissions");
        }
        self.unreadable = listings.errors.into_iter().map(|(directory, _)| directory).collect();
        let reading = self.tracks.iter().filter(|track| track.is_reading() && track.tail.live().is_some());
        listings.directories.extend(reading.filter_map(|track| track.tail.directory()).map(Path::to_owned));
        disk.watch(listings.directories);
    }

    /// Whether there are patterns, but no files for them.
    pub(super) fn matches_nothing(&self) -> bool {
        self.targets.values().any(|targets| targets.count() > 0)
            && self.tracks.iter().all(|track| track.tail.is_empty() && !track.tail.needs_search())
    }

    /// Lets each track read one block, as far as a turn goes. Returns whether any did.
    pub(super) fn read(&mut self, moment: Moment, ends_lines: bool, outlets: &mut [Outlet]) -> bool {
        let mut order: Vec<&mut FileTrack> = self.tracks.iter_mut().collect();
        order.sort_by_key(|track| track.served);
        let (before, mut bytes) = (self.blocks, 0);
        for track in order {
            if let Some(read) =
                track.step(moment, ends_lines, &mut outlets[track.lane.client], &mut self.buffer)
            {
                self.blocks += 1;
                track.served = self.blocks;
                bytes += read;
            }
            if bytes >= TURN_BYTES {
                break;
            }
        }
        self.blocks > before
    }

    /// Closes files, ends tracks, and updates the metrics. Returns the ids of the ended tracks.
    pub(super) fn maintain(&mut self, moment: Moment, outlets: &mut [Outlet]) -> Vec<u64> {
        self.limit_pinned();
        let flags = self.tracks.iter_mut().map(|track| std::mem::take(&mut track.is_out_of_descriptors));
        let is_short_of_descriptors = flags.filter(|flag| *flag).count() > 0;
        let ended = self.tracks.extract_if(.., |track| {
            !track.maintain(moment, is_short_of_descriptors, &mut outlets[track.lane.client])
        });
        let ended = ended.map(|track| track.flow.id).collect();
        self.export();
        ended
    }

    /// Gives up the deleted files of the noisiest path first.
    fn limit_pinned(&mut self) {
        loop {
            // Tracks of several jobs or clients share the files of a path.
            let mut by_path: BTreeMap<&Path, u64> = BTreeMap::new();
            for tail in self.tracks.iter().map(|track| &track.tail) {
                let pinned = by_path.entry(&tail.path).or_default();
                *pinned = tail.pinned_bytes().max(*pinned);
            }
            let pinned: u64 = by_path.values().sum();
            self.metrics.pinned_bytes.set(pinned as i64);
            match self.tracks.iter_mut().max_by_key(|track| track.tail.pinned_bytes()) {
                Some(noisiest) if pinned > self.max_pinned_bytes => noisiest.tail.release_pinned("pinned"),
                _ => return,
            }
        }
    }

    /// The slowest track of a path gives its figures.
    fn export(&mut self) {
        let metrics = &self.metrics;
        self.tracks.sort_by_key(|track| track.tail.unread_bytes());
        let mut exported = BTreeSet::new();
        for track in self.tracks.iter_mut().filter(|track| track.is_reading() && !track.tail.is_empty()) {
            let path = track.tail.path.to_string_lossy().into_owned();
            let (offset, size) = track.tail.live().map_or((0, 0), |live| (live.mark.offset, live.size));
            metrics.read_bytes.with([&path]).set(offset as i64);
            metrics.file_bytes.with([&path]).set(size as i64);
            metrics.lag_bytes.with([&path]).set(track.tail.unread_bytes() as i64);
            metrics.read_lines.with([&path]).add(std::mem::take(&mut track.unreported_lines));
            exported.insert(path);
        }
        metrics.active_files.set(exported.len() as i64);
        self.unexport_all_but(exported);
    }

    fn unexport_all_but(&mut self, exported: BTreeSet<String>) {
        let metrics = &self.metrics;
        for path in self.exported.difference(&exported) {
            for gauge in [&metrics.read_bytes, &metrics.file_bytes, &metrics.lag_bytes] {
                gauge.remove([path]);
            }
            metrics.read_lines.remove([path]);
            metrics.encoding_failures.remove([path]);
        }
        self.exported = exported;
    }
}

/// The metrics outlive a reload.
impl Drop for FileTracks {
    fn drop(&mut self) {
        self.unexport_all_but(BTreeSet::new());
    }
}

/// Rotated files, by the path from which they were rotated.
type Rotated = BTreeMap<PathBuf, Vec<(PathBuf, Stat)>>;

/// Returns the paths that need a track. A pattern such as `app.log*` also matches files that belong to another path.
fn sort_out<'a>(
    lane: &Lane,
    found: &'a BTreeMap<PathBuf, Access>,
    known: &BTreeSet<PathBuf>,
    moment: Moment,
) -> (Vec<(&'a Path, &'a Access)>, Rotated) {
    let is_plain = lane.job.format.compression.is_none();
    let (mut new, mut rotated, mut identities) = (Vec::new(), Rotated::new(), BTreeSet::new());
    for (path, access) in found.iter().filter(|(path, _)| !known.contains(*path)) {
        if is_plain && path.extension().is_some_and(|extension| extension == "gz") {
            continue;
        }
        let stat = match lane.disk.stat(path) {
            Ok(Some(stat)) => stat,
            Ok(None) => continue,
            // Its track reports the error.
            Err(_) => {
                new.push((path.as_path(), access));
                continue;
            }
        };
        let base = rotated_from(path).filter(|_| is_plain).map(|name| path.with_file_name(name));
        match base.filter(|base| known.contains(base) || found.contains_key(base)) {
            Some(base) => rotated.entry(base).or_default().push((path.clone(), stat)),
            None if lane.claims.sight(stat.identity, path, moment.now)
                || !identities.insert(stat.identity) => {}
            None => new.push((path, access)),
        }
    }
    (new, rotated)
}

fn new_track(lane: &Arc<Lane>, path: &Path, origin: &mut Origin<'_>, moment: Moment) -> FileTrack {
    let flow = lane.new_flow(*origin.next_id, false, path.as_os_str().as_bytes());
    *origin.next_id += 1;
    FileTrack::new(lane, flow, Tail::new(path.to_owned(), origin.since, moment.now), None, moment.now)
}
