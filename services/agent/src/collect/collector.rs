//! The state of the collector, and one turn of its work. A turn reads files, so it runs on a thread that may block.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::Env;
use larch_types::{Monotonic, Span, Timestamp};
use tokio::sync::oneshot;
use tracing::warn;

use super::feed_tracks::FeedTracks;
use super::file_track::FileTrack;
use super::file_tracks::{FileTracks, Origin};
use super::flow::{Flow, Inspector};
use super::lane::{ClientLane, JobSetup, Moment};
use super::outlet::{LimitSettings, Outlet};
use super::positions::{self, PositionSettings};
use crate::files::{Claims, Disk, SavedFiles};
use crate::intake::{Board, Request};
use crate::ledger::{Book, Imports, Page, Record};
use crate::metrics::Metrics;
use crate::send::Outbox;

/// How often files are closed and metrics updated, and how long changes without rows wait for a commit.
const MAINTENANCE: Duration = Duration::from_secs(1);

/// Events cause at most one search in this time.
const MIN_SCAN_INTERVAL: Duration = Duration::from_millis(50);

/// How long after the start a drain waits for files that may be fresh copies. They are fresh for one minute.
const MAX_UNDECIDED: Duration = Duration::from_secs(90);

/// A new path also gets the files that were rotated from it this long before it was found.
const LOOK_BACK: Span = Span::from_mins(1);

/// Imported positions wait this long for their targets.
const IMPORT_LIFETIME: Span = Span::from_days(7);

pub(crate) struct Setup {
    pub(crate) env: Env,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) board: Board,
    pub(crate) metrics: Metrics,
    pub(crate) jobs: Vec<JobSetup>,
    pub(crate) outboxes: Vec<Arc<Outbox>>,
    pub(crate) limits: LimitSettings,
    pub(crate) intervals: Intervals,
    pub(crate) max_pinned_bytes: u64,
    pub(crate) positions: Option<PositionSettings>,
    /// Set in a dry run.
    pub(crate) inspector: Option<Inspector>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Intervals {
    /// Between searches for new files.
    pub(crate) scan: Duration,
    /// Between looks at a busy file, and at an idle one.
    pub(crate) min_poll: Duration,
    pub(crate) max_poll: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    Running,
    /// Reads all that exists, sends it, and ends.
    Draining,
    /// Sends the rows that are read, for a short time, and ends.
    Stopping,
}

pub(crate) struct Collector {
    pub(super) env: Env,
    pub(super) metrics: Metrics,
    lanes: Vec<Arc<ClientLane>>,
    outlets: Vec<Outlet>,
    files: FileTracks,
    feeds: FeedTracks,
    intervals: Intervals,
    positions: Option<PositionSettings>,
    /// The last text of the positions file.
    written_positions: String,
    imports: Imports,
    next_id: u64,
    /// See [`Origin::since`].
    since: Timestamp,
    start: Timestamp,
    is_dry_run: bool,
    /// Ended tracks, and answers, that wait for the end of a commit.
    removed: Vec<u64>,
    committing: (Vec<u64>, Vec<oneshot::Sender<()>>),
    has_committed: bool,
    needs_scan: bool,
    /// Whether a drain has read everything.
    is_drained: bool,
    /// Whether a stop or a drain has reached its last commits.
    is_ending: bool,
    last: LastTimes,
}

/// When each periodic job last ran.
struct LastTimes {
    start: Monotonic,
    scan: Option<Monotonic>,
    poll: Option<Monotonic>,
    maintenance: Option<Monotonic>,
    positions: Monotonic,
    commit: Monotonic,
}

impl Collector {
    /// Continues the tracks of the book. Blocks while it imports positions.
    pub(crate) fn new(setup: Setup, mut book: Book, saved: Option<SavedFiles>) -> Result<Self, String> {
        let Setup { env, disk, board, metrics, limits, inspector, .. } = setup;
        let moment = Moment { now: env.clock.monotonic(), time: env.clock.now() };
        let mut outlets = Vec::new();
        for (index, outbox) in setup.outboxes.into_iter().enumerate() {
            let key = Some(outbox.settings.name.clone())
                .filter(|name| !name.is_empty())
                .unwrap_or(index.to_string());
            outlets.push(Outlet::new(key, outbox, &limits, &metrics.clients, moment.now));
        }
        let mut lanes = Vec::new();
        for mut job in setup.jobs {
            // After an earlier run, an unknown file has appeared since, and all its lines are new.
            job.tails_from_end &= book.since.is_none();
            let job = Arc::new(job);
            for (client, outlet) in outlets.iter().enumerate() {
                lanes.push(Arc::new(ClientLane {
                    job: Arc::clone(&job),
                    client,
                    client_key: outlet.key.clone(),
                    claims: Claims::default(),
                    disk: Arc::clone(&disk),
                    board: board.clone(),
                    metrics: metrics.clone(),
                    inspector: inspector.clone(),
                }));
            }
        }
        let now = moment.now;
        let mut collector = Self {
            files: FileTracks::new(Arc::clone(&disk), &metrics, setup.max_pinned_bytes, saved),
            feeds: FeedTracks::new(now),
            env,
            metrics,
            lanes,
            outlets,
            intervals: setup.intervals,
            positions: setup.positions,
            written_positions: String::new(),
            imports: std::mem::take(&mut book.imports),
            next_id: book.pages.last_key_value().map_or(0, |(id, _)| id + 1),
            since: book.since.map_or(moment.time, Timestamp::from_nanos),
            start: moment.time,
            is_dry_run: inspector.is_some(),
            removed: Vec::new(),
            committing: Default::default(),
            has_committed: false,
            needs_scan: false,
            is_drained: false,
            is_ending: false,
            last: LastTimes {
                start: now,
                scan: None,
                poll: None,
                maintenance: None,
                positions: now,
                commit: now,
            },
        };
        collector.resume(book, &*disk, moment)?;
        Ok(collector)
    }

    pub(super) fn accept(&mut self, request: Request) {
        match request {
            Request::Files(files) => {
                self.files.publish(files, self.moment());
                self.needs_scan = true;
            }
            Request::Feed(key, request) => self.feeds.enqueue(key, request),
        }
    }

    /// Does all that is due. Returns when the next turn is.
    pub(super) fn turn(&mut self, phase: Phase, has_events: bool) -> Monotonic {
        let moment = self.moment();
        let now = moment.now;
        self.needs_scan |= has_events;
        self.outlets.iter_mut().for_each(|outlet| outlet.refill(now));
        self.flows().for_each(|(flow, _)| flow.settle(now, phase != Phase::Running));
        self.feeds.serve(&self.lanes, &mut self.next_id, &self.imports, moment, &mut self.outlets);
        let mut has_read = false;
        if phase != Phase::Stopping && !self.is_drained {
            self.look_for_changes(moment);
            has_read =
                self.files.read(moment, self.is_dry_run && phase == Phase::Draining, &mut self.outlets);
        }
        let is_caught_up =
            || self.files.tracks.iter().all(FileTrack::is_caught_up) && self.feeds.is_caught_up();
        let is_decided = self.files.undecided.is_empty() || now.since(self.last.start) >= MAX_UNDECIDED;
        if phase == Phase::Draining && !has_read && !self.needs_scan && is_decided && is_caught_up() {
            self.is_drained = true;
            self.files.give_up();
            if self.files.matches_nothing() {
                warn!("no file matches, so nothing is read: check the paths");
            }
            let Self { files, feeds, outlets, .. } = self;
            flows(files, feeds)
                .for_each(|(flow, client)| flow.flush(true, moment.time, &mut outlets[client]));
        }
        if phase == Phase::Stopping || self.is_drained {
            self.outlets.iter().for_each(|outlet| outlet.outbox.flush());
            // The next start needs to know until when the files were seen.
            if !std::mem::replace(&mut self.is_ending, true) {
                self.files.tracks.iter_mut().for_each(|track| track.tail.has_new_place = true);
            }
        }
        if is_due(&mut self.last.maintenance, MAINTENANCE, now) {
            self.maintain(moment);
        }
        let is_hurried = self.needs_scan || self.outlets.iter().any(Outlet::is_throttled);
        let next_poll =
            self.last.poll.map(|poll| poll.plus(self.intervals.min_poll)).filter(|next| *next > now);
        let next_poll = next_poll.unwrap_or(now.plus(self.intervals.min_poll));
        match (has_read, is_hurried) {
            (true, _) => now,
            (false, true) => next_poll.min(now.plus(MIN_SCAN_INTERVAL)),
            (false, false) => next_poll,
        }
    }

    /// Whether the collector may end without repeating anything at its next start.
    pub(super) fn is_done(&mut self, phase: Phase) -> bool {
        let now = self.env.clock.monotonic();
        let is_ending = phase == Phase::Stopping || self.is_drained;
        let is_sent = is_ending && self.outlets.iter().all(|outlet| outlet.unacked_bytes() == 0);
        if is_sent {
            self.flows().for_each(|(flow, _)| flow.settle(now, true));
        }
        is_sent && !self.has_changes() && self.committing.1.is_empty()
    }

    /// When the next commit should begin.
    pub(super) fn commit_due(&self, phase: Phase) -> Option<Monotonic> {
        let is_urgent = !self.feeds.stored.is_empty() || phase == Phase::Stopping || self.is_drained;
        let changes = self
            .has_changes()
            .then(|| self.last.commit.plus(if is_urgent { Duration::ZERO } else { MAINTENANCE }));
        self.outlets.iter().filter_map(Outlet::commit_due).chain(changes).min()
    }

    pub(super) fn begin_commit(&mut self, is_whole: bool) -> Record {
        self.last.commit = self.env.clock.monotonic();
        self.outlets.iter_mut().for_each(Outlet::begin_commit);
        self.committing.0.append(&mut self.removed);
        self.committing.1.append(&mut self.feeds.stored);
        let files = self.files.tracks.iter_mut().filter(|track| is_whole || track.has_changes());
        let mut pages: Vec<Page> = files.map(|track| track.take_page(is_whole)).collect();
        let feeds = self.feeds.tracks.values_mut().filter(|track| is_whole || track.has_changes());
        pages.extend(feeds.map(|track| track.take_page(is_whole)));
        let imports = is_whole.then(|| self.imports.clone());
        Record { since: self.since.nanos(), pages, removed: self.committing.0.clone(), imports }
    }

    /// Called when a commit is durable. The rows and answers of a failed one wait for the next.
    pub(super) fn end_commit(&mut self) {
        self.has_committed = true;
        self.outlets.iter_mut().for_each(Outlet::end_commit);
        for answer in std::mem::take(&mut self.committing).1 {
            // The source may have stopped waiting.
            answer.send(()).unwrap_or_default();
        }
    }

    pub(super) fn unacked_bytes(&self) -> usize {
        self.outlets.iter().map(Outlet::unacked_bytes).sum()
    }

    /// Reports the last losses, writes the positions, and saves the unsent lines.
    pub(super) fn finish(&mut self) {
        self.maintain(self.moment());
        self.write_positions();
        self.files.save_last(&self.outlets);
    }

    /// Restores the tracks of the book. The positions file stands in for those that it lacks.
    fn resume(&mut self, mut book: Book, disk: &dyn Disk, moment: Moment) -> Result<(), String> {
        if moment.time.since(Timestamp::from_nanos(self.imports.time)) > IMPORT_LIFETIME {
            self.imports = Imports::default();
        }
        if let Some(settings) = self.positions.as_ref().filter(|_| book.is_damaged) {
            positions::repair(settings, disk, &mut book)?;
            self.imports.time = moment.time.nanos();
            positions::import(settings, disk, &mut self.imports)?;
        }
        book.pages.into_values().for_each(|page| self.restore(page, moment));
        let Some(settings) = &self.positions else { return Ok(()) };
        // A job or client with a new name continues where the old one stopped, as in Promtail.
        if book.since.is_none() || !self.removed.is_empty() {
            self.imports.time = moment.time.nanos();
            let import = if book.since.is_none() { positions::import_first } else { positions::import };
            import(settings, disk, &mut self.imports)?;
        }
        Ok(())
    }

    fn restore(&mut self, page: Page, moment: Moment) {
        let key = page.key.clone().unwrap_or_default();
        match self.lanes.iter().find(|lane| lane.owns(&key)) {
            Some(lane) if key.is_feed => self.feeds.restore(lane, page),
            Some(lane) => self.files.restore(lane, page, &self.imports, moment),
            None => {
                let bytes: u64 = page.steps.iter().map(|step| step.bytes()).sum();
                if key.is_feed && bytes > 0 {
                    self.metrics.lost_bytes.with(["removed_job"]).add(bytes);
                    warn!(
                        job = key.job,
                        client = key.client,
                        bytes,
                        "unsent lines of a removed job or client are dropped"
                    );
                }
                self.removed.push(page.id);
            }
        }
    }

    fn look_for_changes(&mut self, moment: Moment) {
        let interval = if self.needs_scan { MIN_SCAN_INTERVAL } else { self.intervals.scan };
        let is_scan_due = is_due(&mut self.last.scan, interval, moment.now);
        if is_scan_due {
            // The event may be a deletion.
            if std::mem::take(&mut self.needs_scan) {
                self.files.save_deleted();
            }
            // Discovery may take a while after the start.
            if moment.now.since(self.last.start) > LOOK_BACK.to_std() {
                self.since = moment.time.minus(LOOK_BACK);
            }
            let mut origin = Origin {
                next_id: &mut self.next_id,
                imports: &self.imports,
                since: self.since,
                start: self.start,
            };
            self.files.scan(&self.lanes, &mut origin, moment, &mut self.outlets);
        }
        if is_due(&mut self.last.poll, self.intervals.min_poll, moment.now) {
            let skipped = self.intervals.max_poll.saturating_sub(self.intervals.min_poll);
            for track in &mut self.files.tracks {
                track.poll(moment, skipped, &mut self.outlets[track.lane.client]);
            }
        }
    }

    fn maintain(&mut self, moment: Moment) {
        self.removed.extend(self.files.maintain(moment, &mut self.outlets));
        self.removed.extend(self.feeds.maintain(moment));
        for outlet in &self.outlets {
            self.metrics.clients.unacked_bytes.with([&outlet.outbox.host]).set(outlet.unacked_bytes() as i64);
        }
        let period = self.positions.as_ref().map_or(Duration::MAX, |settings| settings.sync_period.to_std());
        if moment.now.since(self.last.positions) >= period {
            self.last.positions = moment.now;
            self.write_positions();
        }
    }

    fn write_positions(&mut self) {
        // Until the ledger has the imported positions, the file is their only copy.
        let Some(settings) = self.positions.as_ref().filter(|_| self.has_committed) else { return };
        let mut offsets: Vec<_> = self.files.tracks.iter().flat_map(FileTrack::positions).collect();
        // The slowest track of a path comes last, and wins.
        offsets.sort_by_key(|(_, offset)| std::cmp::Reverse(*offset));
        let mut entries = BTreeMap::new();
        for (path, offset) in offsets {
            entries.insert(path.to_string_lossy().into_owned(), offset.to_string());
        }
        for ((key, _), track) in &self.feeds.tracks {
            entries.extend(track.cursor().map(|cursor| (format!("cursor-{}", key.name), cursor.to_owned())));
        }
        let text = positions::text(&entries);
        if text != self.written_positions {
            match positions::write(&settings.filename, &text) {
                Ok(()) => self.written_positions = text,
                Err(error) => {
                    warn!(path = %settings.filename.display(), %error, "cannot write the positions file")
                }
            }
        }
    }

    fn has_changes(&self) -> bool {
        !self.removed.is_empty()
            || !self.feeds.stored.is_empty()
            || self.files.tracks.iter().any(FileTrack::has_changes)
            || self.feeds.tracks.values().any(|track| track.has_changes())
    }

    fn flows(&mut self) -> impl Iterator<Item = (&mut Flow, usize)> {
        flows(&mut self.files, &mut self.feeds)
    }

    fn moment(&self) -> Moment {
        Moment { now: self.env.clock.monotonic(), time: self.env.clock.now() }
    }
}

/// All flows, with the index of their client.
fn flows<'a>(
    files: &'a mut FileTracks,
    feeds: &'a mut FeedTracks,
) -> impl Iterator<Item = (&'a mut Flow, usize)> {
    let files = files.tracks.iter_mut().map(|track| (&mut track.flow, track.lane.client));
    files.chain(feeds.tracks.iter_mut().map(|((_, client), track)| (&mut track.flow, *client)))
}

/// Whether a periodic job is due. If so, it counts as done.
fn is_due(last: &mut Option<Monotonic>, interval: Duration, now: Monotonic) -> bool {
    let is_due = last.is_none_or(|last| now.since(last) >= interval);
    if is_due {
        *last = Some(now);
    }
    is_due
}
