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
use super::lane::{ClientLane, Moment};
use super::neighbours::Neighbours;
use super::omissions::Omissions;
use super::outlet::Outlet;
use super::targets::{Access, Targets};
use crate::files::{Admission, Disk, Listings, SavePass, SavedFiles, Stat, Tail};
use crate::intake::FileTargets;
use crate::ledger::{Imports, Page};
use crate::metrics::Metrics;

/// A turn ends after about one batch, so that its commit and its push overlap with the next turn.
const TURN_BYTES: u64 = 1 << 20;

/// Bytes that one pass saves. Reading waits meanwhile, and a stop has about two seconds left.
const SAVE_BYTES: u64 = 32 << 20;
const LAST_SAVE_BYTES: u64 = 256 << 20;

pub(super) struct FileTracks {
    pub(super) tracks: Vec<FileTrack>,
    /// By job.
    targets: BTreeMap<Arc<str>, Targets>,
    disk: Arc<dyn Disk>,
    metrics: Metrics,
    /// Deleted files that are still open use disk space. Beyond this, lines are given up to save the node.
    max_pinned_bytes: u64,
    /// `None` without a state directory.
    saved: Option<SavedFiles>,
    /// Number of blocks that were read, now and at the last maintenance.
    blocks: u64,
    maintained_blocks: u64,
    /// Whether a track has waited for the decoder of another since then.
    is_decoder_wanted: bool,
    buffer: Vec<u8>,
    /// Paths that have series in the metrics.
    exported: BTreeSet<String>,
    /// Directories whose error is logged.
    unreadable: BTreeSet<PathBuf>,
    /// Files that the last scan has left to no track, because they may be fresh copies.
    pub(super) undecided: BTreeSet<PathBuf>,
    omissions: Omissions,
}

/// The files that `tail_from_end` skips in one scan: those from before the start, when their targets are new.
#[derive(Clone, Copy)]
struct Backlog {
    start: Timestamp,
    is_first_scan: bool,
}

impl Backlog {
    fn contains(self, stat: Stat) -> bool {
        match stat.created {
            0 => self.is_first_scan || stat.modified <= self.start.nanos(),
            created => created <= self.start.nanos(),
        }
    }
}

/// Everything that a new track needs.
pub(super) struct Origin<'a> {
    pub(super) next_id: &'a mut u64,
    pub(super) imports: &'a Imports,
    /// Files that were rotated earlier are not read.
    pub(super) since: Timestamp,
    /// When the agent has started.
    pub(super) start: Timestamp,
}

impl FileTracks {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        metrics: &Metrics,
        max_pinned_bytes: u64,
        saved: Option<SavedFiles>,
    ) -> Self {
        Self {
            tracks: Vec::new(),
            targets: BTreeMap::new(),
            disk,
            metrics: metrics.clone(),
            max_pinned_bytes,
            saved,
            blocks: 0,
            maintained_blocks: 0,
            is_decoder_wanted: false,
            buffer: Vec::new(),
            exported: BTreeSet::new(),
            unreadable: BTreeSet::new(),
            undecided: BTreeSet::new(),
            omissions: Omissions::default(),
        }
    }

    pub(super) fn restore(
        &mut self,
        lane: &Arc<ClientLane>,
        mut page: Page,
        imports: &Imports,
        moment: Moment,
    ) {
        let mut place = page.place.take().unwrap_or_default();
        let finished = page.finished.take().unwrap_or_default();
        let labels = place.labels.take();
        let flow = lane.restore_flow(page);
        let mut tail =
            Tail::restore(OsStr::from_bytes(&flow.key.name).into(), place, finished.marks, moment.now);
        tail.import(imports);
        if let Some(saved) = &self.saved {
            tail.find_saved(flow.id, saved);
        }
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
        lanes: &[Arc<ClientLane>],
        origin: &mut Origin<'_>,
        moment: Moment,
        outlets: &mut [Outlet],
    ) {
        let disk = Arc::clone(&self.disk);
        let mut listings = Listings::new(&*disk);
        self.undecided.clear();
        for (job, targets) in &mut self.targets {
            // Skipping a file that is found long after the start would lose its lines since then.
            let backlog = (targets.has_news && origin.since <= origin.start)
                .then_some(Backlog { start: origin.start, is_first_scan: !targets.is_searched });
            let found = targets.find(&mut listings, moment.now);
            for lane in lanes.iter().filter(|lane| lane.job.name == *job) {
                // Known files come first, so that a renamed one keeps its track.
                for track in self.tracks.iter_mut().filter(|track| Arc::ptr_eq(&track.lane, lane)) {
                    let access = found.get(&track.tail.path).cloned();
                    track.set_access(&access.unwrap_or_else(|| targets.access(&track.tail.path)));
                    track.find_known(moment);
                }
                let outlet = &mut outlets[lane.client];
                let undecided = assign_files(&mut self.tracks, lane, &found, origin, backlog, moment, outlet);
                self.undecided.extend(undecided);
                self.omissions.check_rotated_directories(lane, &self.tracks);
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

    /// Reports the files that a drain leaves unread.
    pub(super) fn give_up(&mut self) {
        self.tracks.iter_mut().for_each(FileTrack::give_up);
        self.metrics.unread_files.add((self.undecided.len() + self.unreadable.len()) as u64);
        for path in std::mem::take(&mut self.undecided) {
            self.metrics.file_errors.with(["may_be_copy"]).inc();
            warn!(path = %path.display(), "a file is not sent, because it may be a fresh copy of its neighbour: run again");
        }
    }

    /// Whether there are patterns, but no files for them.
    pub(super) fn matches_nothing(&self) -> bool {
        self.targets.values().any(|targets| targets.count() > 0)
            && self.tracks.iter().all(|track| track.tail.is_empty() && !track.tail.needs_search())
    }

    /// Lets each track read one block, as far as a turn goes. Returns whether any did.
    pub(super) fn read(&mut self, moment: Moment, ends_lines: bool, outlets: &mut [Outlet]) -> bool {
        // A decoder of xz can take twice the memory of all else, so only one track has such a decoder at a time.
        let mut is_decoder_taken = self.tracks.iter().any(|track| track.tail.has_large_decoder());
        let mut order: Vec<&mut FileTrack> = self.tracks.iter_mut().collect();
        order.sort_by_key(|track| track.served);
        let before = self.blocks;
        let mut bytes = 0;
        for track in order {
            if is_decoder_taken
                && track.tail.needs_large_decoder(track.flow.next_to_replay().is_some())
                && !track.tail.has_large_decoder()
            {
                self.is_decoder_wanted = true;
                continue;
            }
            if let Some(read) =
                track.step(moment, ends_lines, &mut outlets[track.lane.client], &mut self.buffer)
            {
                self.blocks += 1;
                track.served = self.blocks;
                bytes += read;
                is_decoder_taken |= track.tail.has_large_decoder();
            }
            if bytes >= TURN_BYTES {
                break;
            }
        }
        self.blocks > before
    }

    /// Closes files, ends tracks, and updates the metrics. Returns the ids of the ended tracks.
    pub(super) fn maintain(&mut self, moment: Moment, outlets: &mut [Outlet]) -> Vec<u64> {
        self.report_deleted_writes(moment);
        self.limit_pinned();
        self.save_deleted();
        if std::mem::take(&mut self.is_decoder_wanted) {
            let stalled = self.tracks.iter_mut().filter(|track| track.served <= self.maintained_blocks);
            stalled.for_each(|track| track.tail.free_decoders());
        }
        self.maintained_blocks = self.blocks;
        let flags = self.tracks.iter_mut().map(|track| std::mem::take(&mut track.is_out_of_descriptors));
        let is_short_of_descriptors = flags.filter(|flag| *flag).count() > 0;
        let ended = self.tracks.extract_if(.., |track| {
            !track.maintain(moment, is_short_of_descriptors, &mut outlets[track.lane.client])
        });
        let ended = ended.map(|track| track.flow.id).collect();
        self.export();
        ended
    }

    pub(super) fn save_deleted(&mut self) {
        let Some(saved) = &mut self.saved else { return };
        let mut pass = SavePass { saved, budget: SAVE_BYTES, takes_all: false };
        self.tracks.iter_mut().for_each(|track| track.save(&mut pass));
        pass.saved.sweep();
        self.metrics.saved_bytes.set(pass.saved.bytes() as i64);
    }

    /// Saves what a stop leaves behind. The files of a client that is down may be deleted before the next start.
    pub(super) fn save_last(&mut self, outlets: &[Outlet]) {
        let Some(saved) = &mut self.saved else { return };
        let mut pass = SavePass { saved, budget: LAST_SAVE_BYTES, takes_all: false };
        self.tracks.iter_mut().for_each(|track| track.save(&mut pass));
        pass.takes_all = true;
        self.tracks.sort_by_key(|track| track.tail.unread_bytes());
        for track in self.tracks.iter_mut().filter(|track| outlets[track.lane.client].unacked_bytes() > 0) {
            track.save(&mut pass);
        }
    }

    fn report_deleted_writes(&mut self, moment: Moment) {
        let is_matched = |path: &Path| {
            self.targets.values().any(|targets| matches!(targets.access(path), Access::Read(_)))
        };
        for path in self.omissions.deleted_writes(&*self.disk, &self.tracks, is_matched, moment) {
            self.metrics.missing_files.with(["deleted"]).inc();
            warn!(
                path = %path.display(),
                "a program writes to a deleted file, so these lines are lost: make it reopen its log after a rotation"
            );
        }
    }

    /// Gives up the deleted files that are sent, and then those of the noisiest path.
    fn limit_pinned(&mut self) {
        let mut has_released_sent = false;
        loop {
            // Tracks of several jobs or clients share the files of a path.
            let mut by_path: BTreeMap<&Path, u64> = BTreeMap::new();
            for tail in self.tracks.iter().map(|track| &track.tail) {
                let pinned = by_path.entry(&tail.path).or_default();
                *pinned = tail.pinned_bytes().max(*pinned);
            }
            let pinned: u64 = by_path.values().sum();
            self.metrics.pinned_bytes.set(pinned as i64);
            if pinned <= self.max_pinned_bytes {
                return;
            }
            if !std::mem::replace(&mut has_released_sent, true) {
                for FileTrack { tail, flow, .. } in &mut self.tracks {
                    tail.release_sent(|file| flow.first_pending(file).is_some());
                }
            } else if let Some(noisiest) =
                self.tracks.iter_mut().max_by_key(|track| track.tail.pinned_bytes())
            {
                noisiest.tail.release_pinned("pinned");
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

/// Gives each file that the patterns match to a track of the lane, or to a new one. Returns those that must wait.
fn assign_files(
    tracks: &mut Vec<FileTrack>,
    lane: &Arc<ClientLane>,
    found: &BTreeMap<PathBuf, Access>,
    origin: &mut Origin<'_>,
    backlog: Option<Backlog>,
    moment: Moment,
    outlet: &mut Outlet,
) -> Vec<PathBuf> {
    let own = tracks.iter().enumerate().filter(|(_, track)| Arc::ptr_eq(&track.lane, lane));
    let known: BTreeMap<PathBuf, usize> =
        own.map(|(index, track)| (track.tail.path.clone(), index)).collect();
    let neighbours = Neighbours::new(lane, found, &known, moment);
    for (path, index) in &known {
        let track = &mut tracks[*index];
        track.tail.admission = if neighbours.is_doubtful(path) { Admission::Nothing } else { Admission::Any };
        track.poll(moment, if neighbours.must_poll(*index) { Duration::ZERO } else { Duration::MAX }, outlet);
    }
    let mut sorting = neighbours.sort(tracks, moment);
    for (index, identity) in sorting.cleared {
        tracks[index].tail.admission = Admission::Only(identity);
        tracks[index].poll(moment, Duration::ZERO, outlet);
    }
    let backlog = backlog.filter(|_| lane.job.tails_from_end);
    for (path, access) in sorting.new {
        let starts_at_end = backlog.is_some_and(|backlog| {
            lane.disk.stat(path).ok().flatten().is_some_and(|stat| backlog.contains(stat))
        });
        let mut track = new_track(lane, path, origin, starts_at_end, moment);
        track.set_access(access);
        track.tail.set_matched(sorting.rotated.remove(path).unwrap_or_default());
        if starts_at_end {
            track.tail.start_at_end(origin.imports, &lane.surroundings(moment));
        } else {
            track.tail.import(origin.imports);
        }
        track.poll(moment, Duration::ZERO, outlet);
        tracks.push(track);
    }
    for (path, index) in &known {
        tracks[*index].tail.set_matched(sorting.rotated.remove(path).unwrap_or_default());
    }
    sorting.undecided
}

fn new_track(
    lane: &Arc<ClientLane>,
    path: &Path,
    origin: &mut Origin<'_>,
    starts_at_end: bool,
    moment: Moment,
) -> FileTrack {
    let flow = lane.new_flow(*origin.next_id, false, path.as_os_str().as_bytes());
    *origin.next_id += 1;
    // A position shows that another collector has sent the earlier files.
    let reads_all = lane.job.reads_all_rotated
        && !starts_at_end
        && !origin.imports.files.contains_key(&*path.to_string_lossy());
    let since = if reads_all { Timestamp::MIN } else { origin.since };
    FileTrack::new(lane, flow, Tail::new(path.to_owned(), since, moment.now), None, moment.now)
}
