//! Background work of the writer: syncs at intervals, measures the disk, rotates and removes files.

use std::io;
use std::path::Path;
use std::time::Duration;

use larch_types::Monotonic;
use tracing::{error, warn};

use crate::dir::{Dir, Space};
use crate::error::{AppendError, FullReason, Step};
use crate::file_header::file_name;
use crate::position::Position;
use crate::settings::SyncMode;
use crate::writer::{Requests, Writer};

/// How often the free disk space is read, and how soon a failed rotation is tried again.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// How often a log without writes checks that its files still exist. A busy one checks after every batch.
const CHECK_EVERY: Duration = Duration::from_secs(5);

impl Writer {
    /// Time until [`Writer::run_maintenance`] has something to do.
    pub(crate) fn next_maintenance(&self) -> Option<Duration> {
        if self.is_deleted {
            return None;
        }
        let now = self.env.clock.monotonic();
        let left = |since: Option<Monotonic>, time: Duration| {
            since.map_or(Duration::ZERO, |since| time.saturating_sub(now.since(since)))
        };
        let mut next = left(Some(self.checked), CHECK_EVERY);
        if self.must_measure() {
            next = next.min(left(self.measured, RETRY_EVERY));
        }
        if let Some(interval) = self.sync_interval() {
            next = next.min(left(Some(self.last_sync), interval));
        }
        if self.can_remove() || self.must_rotate() {
            next = next.min(left(self.rotation_failed, RETRY_EVERY));
        }
        Some(next)
    }

    pub(crate) fn run_maintenance(&mut self) {
        let now = self.env.clock.monotonic();
        if now.since(self.checked) >= CHECK_EVERY {
            self.check_files();
        }
        if self.is_deleted {
            return;
        }
        if self.sync_interval().is_some_and(|interval| now.since(self.last_sync) >= interval) {
            self.sync_active();
        }
        if self.must_measure() && self.measured.is_none_or(|measured| now.since(measured) >= RETRY_EVERY) {
            self.measure();
        }
        self.rotate();
    }

    /// Syncs the rest in all modes and removes released files, before the log closes.
    pub(crate) fn finish(&mut self) {
        if self.active.as_ref().is_some_and(|active| active.dirty) {
            self.sync_active();
        }
        if !self.is_deleted {
            self.remove_released(usize::MAX);
        }
    }

    /// Detects that somebody deleted or moved the files. The system keeps an open file until it is closed, so writes
    /// and syncs still succeed, but a crash would lose everything.
    pub(crate) fn check_files(&mut self) {
        self.checked = self.env.clock.monotonic();
        let in_place = match (&self.active, self.old.back()) {
            (Some(active), _) => active.file.is_in_place(),
            (None, Some(newest)) => self.dir.open(&file_name(newest.first.0)).map(|_| true),
            (None, None) => Ok(true),
        };
        self.is_deleted = match in_place {
            Ok(in_place) => !in_place,
            // Other errors say nothing about the file.
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        if self.is_deleted {
            self.metrics.deleted.set(1);
            let file = self.dir.path_of(&file_name(self.next));
            let dir = file.as_deref().and_then(Path::parent);
            error!(?dir, "{}", AppendError::Deleted);
        }
    }

    /// The interval at which committed records must be synced, if there are any.
    fn sync_interval(&self) -> Option<Duration> {
        let dirty = self.active.as_ref().is_some_and(|active| active.dirty);
        match self.settings.sync {
            SyncMode::Interval(interval) if dirty => Some(interval),
            _ => None,
        }
    }

    fn sync_active(&mut self) {
        let Some(mut active) = self.active.take() else { return };
        match self.sync(&mut active) {
            Ok(()) => {
                self.record_synced_end(&active);
                self.active = Some(active);
            }
            Err(error) => {
                self.report_lost_sync(&error);
                let size = active.size;
                self.finish_file(active, size, size);
            }
        }
    }

    fn must_measure(&self) -> bool {
        self.measured.is_none() || self.written || self.full.is_some()
    }

    /// Reads the free disk space.
    pub(crate) fn measure(&mut self) {
        self.measured = Some(self.env.clock.monotonic());
        self.written = false;
        match self.dir.space() {
            Ok(space) => {
                self.metrics.disk_usage.set(used_share(space));
                self.full = disk_full(space, self.settings.full_threshold);
            }
            Err(error) => {
                self.full = None;
                if let Some(suppressed) = self.throttle.admit(self.env.clock.monotonic()) {
                    warn!(%error, suppressed, "cannot read the free disk space of the write-ahead log");
                }
            }
        }
    }

    /// The newest file always stays, because numbering continues from its name.
    fn can_remove(&self) -> bool {
        let keeps_newest = self.active.is_some() || self.old.len() > 1;
        keeps_newest && self.old.front().is_some_and(|file| file.end <= self.requests.released)
    }

    /// Whether to create a file before the next record arrives: to record where a file with an error ends, on request,
    /// or to free the space of the newest file when nothing in it is needed.
    fn must_rotate(&self) -> bool {
        let Requests { released, ending } = self.requests;
        let (newest, unneeded) = match &self.active {
            // The next file would get the same name as an empty one.
            Some(active) if self.next == active.first => return false,
            Some(active) => (Some(Position(active.first)), self.next <= released.0),
            None => {
                let newest = self.old.back();
                (newest.map(|file| file.first), newest.is_some_and(|file| file.end <= released))
            }
        };
        let is_requested = ending.is_some() && ending == newest;
        self.end_is_unrecorded || is_requested || (unneeded && self.is_short_of_space())
    }

    fn is_short_of_space(&self) -> bool {
        let used: u64 = self.files().iter().map(|file| file.bytes).sum();
        // Half of the budget, so that pushes of any size fit.
        let is_over = self.settings.budget_limit(false).is_some_and(|limit| used > limit / 2);
        is_over || self.full.is_some()
    }

    fn rotate(&mut self) {
        // Removing a file takes some 30 ms, so waiting records are written in between. A new file may need all the space.
        self.remove_released(if self.must_rotate() { usize::MAX } else { 1 });
        if !self.must_rotate() {
            return;
        }
        self.close_file();
        match self.create_file() {
            Ok(active) => {
                self.active = Some(active);
                self.rotation_failed = None;
            }
            Err(error) => {
                self.rotation_failed = Some(self.env.clock.monotonic());
                self.report(Step::Begin, error);
            }
        }
        self.remove_released(usize::MAX);
    }

    /// Removes one file after the other, oldest first, so that a power failure leaves no gap.
    fn remove_released(&mut self, max_files: usize) {
        // The newest file may contain the records that made the old ones unnecessary.
        if self.can_remove() && self.active.as_ref().is_some_and(|active| active.dirty) {
            self.sync_active();
        }
        for _ in 0..max_files {
            let Some(file) = self.old.front().filter(|_| self.can_remove()) else { return };
            if let Err(error) = remove_durably(&*self.dir, file.first.0) {
                self.rotation_failed = Some(self.env.clock.monotonic());
                self.report(Step::Remove, error);
                return;
            }
            self.old.pop_front();
            self.rotation_failed = None;
        }
    }
}

fn remove_durably(dir: &dyn Dir, first: u64) -> io::Result<()> {
    match dir.remove(&file_name(first)) {
        // An earlier try removed it, but may not have synced the directory.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        removed => removed?,
    }
    dir.sync()
}

fn used_share(space: Space) -> f64 {
    let used = space.total.saturating_sub(space.available);
    if space.total == 0 { 1.0 } else { used as f64 / space.total as f64 }
}

fn disk_full(space: Space, threshold: f64) -> Option<FullReason> {
    let share = used_share(space);
    let percent = |share: f64| (share * 100.0) as u64;
    (threshold > 0.0 && share >= threshold)
        .then(|| FullReason::Disk { used_percent: percent(share), limit_percent: percent(threshold) })
}
