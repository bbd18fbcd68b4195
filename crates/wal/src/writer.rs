//! Blocking side of the log: picks files, assigns positions, handles disk errors.
//!
//! This file appends records. `maintenance` syncs, rotates and removes files in the background.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_runtime::Env;
use larch_telemetry::Throttle;
use larch_types::Monotonic;
use tracing::{debug, error};

use crate::dir::{Dir, DirFile, DirLock, FileName};
use crate::error::{AppendError, FullReason, Step, is_full};
use crate::file_header::{FILE_HEADER_BYTES, FileHeader, NUMBERS_PER_FILE, PreviousFile, file_name};
use crate::frame::{HEADER_BYTES, encode};
use crate::metrics::LogMetrics;
use crate::position::Position;
use crate::settings::{LogSettings, SyncMode};
use crate::synced_end::SyncedEnd;

/// Disk errors are logged this often. A failing disk fails every push.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// Capacity of the write buffer that is kept between batches. Only a batch with a huge record needs more.
const KEPT_BUFFER_BYTES: usize = 16 << 20;

/// One file of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogFile {
    pub first: Position,
    /// After the last record.
    pub end: Position,
    pub bytes: u64,
}

impl LogFile {
    pub fn name(&self) -> FileName {
        file_name(self.first.0)
    }
}

#[derive(Debug)]
pub(crate) struct Writer {
    pub(crate) dir: Arc<dyn Dir>,
    /// Released when the writer is dropped.
    _lock: Box<dyn DirLock>,
    pub(crate) settings: LogSettings,
    pub(crate) env: Env,
    pub(crate) metrics: LogMetrics,
    /// Number of the next record, larger than every number that may be in a file.
    pub(crate) next: u64,
    /// Read-only files, oldest first.
    pub(crate) old: VecDeque<LogFile>,
    pub(crate) active: Option<ActiveFile>,
    /// Goes into the header of the next file.
    previous: Option<PreviousFile>,
    /// The newest file ended with an error. Until the next file header records the valid end, replay may return
    /// rejected records.
    pub(crate) end_is_unrecorded: bool,
    /// Creating a file failed, so an unfinished one may have the next number as its name.
    has_unfinished: bool,
    buffer: Vec<u8>,
    /// When the free disk space was last read.
    pub(crate) measured: Option<Monotonic>,
    /// Something was written since then.
    pub(crate) written: bool,
    pub(crate) full: Option<FullReason>,
    pub(crate) last_sync: Monotonic,
    pub(crate) requests: Requests,
    /// When creating or removing a file last failed.
    pub(crate) rotation_failed: Option<Monotonic>,
    /// Somebody deleted or moved the files while they were open. Nothing is written from then on.
    pub(crate) is_deleted: bool,
    /// When the files were last checked for that.
    pub(crate) checked: Monotonic,
    pub(crate) throttle: Throttle,
}

/// Requests of the log's owner.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Requests {
    /// Records before this position are no longer needed.
    pub(crate) released: Position,
    /// First position of a file that should be closed.
    pub(crate) ending: Option<Position>,
}

/// The file that records are appended to.
#[derive(Debug)]
pub(crate) struct ActiveFile {
    pub(crate) file: Box<dyn DirFile>,
    pub(crate) first: u64,
    pub(crate) size: u64,
    /// Has committed records that are not synced.
    pub(crate) dirty: bool,
}

impl ActiveFile {
    /// Creates a file with its header, both durable.
    pub(crate) fn create(dir: &dyn Dir, first: u64, previous: Option<PreviousFile>) -> io::Result<Self> {
        let mut file = dir.create(&file_name(first))?;
        file.append(&FileHeader { first, previous }.encode())?;
        file.sync()?;
        dir.sync()?;
        Ok(Self { file, first, size: FILE_HEADER_BYTES as u64, dirty: false })
    }
}

impl Writer {
    pub(crate) fn new(
        dir: Arc<dyn Dir>,
        lock: Box<dyn DirLock>,
        settings: LogSettings,
        env: Env,
        metrics: LogMetrics,
    ) -> Self {
        let now = env.clock.monotonic();
        Self {
            dir,
            _lock: lock,
            settings,
            env,
            metrics,
            next: Position::START.next().0,
            old: VecDeque::new(),
            active: None,
            previous: None,
            end_is_unrecorded: false,
            has_unfinished: false,
            buffer: Vec::new(),
            measured: None,
            written: false,
            full: None,
            last_sync: now,
            requests: Requests::default(),
            rotation_failed: None,
            is_deleted: false,
            checked: now,
            throttle: Throttle::new(1, LOG_EVERY),
        }
    }

    /// Continues after existing files.
    pub(crate) fn resume(
        self,
        next: u64,
        previous: Option<PreviousFile>,
        old: VecDeque<LogFile>,
        active: Option<ActiveFile>,
    ) -> Self {
        Self { next, previous, old, active, ..self }
    }

    pub(crate) fn blocks(&self) -> bool {
        self.dir.blocks()
    }

    /// All files, oldest first.
    pub(crate) fn files(&self) -> Vec<LogFile> {
        let mut files: Vec<LogFile> = self.old.iter().copied().collect();
        files.extend(self.active.as_ref().map(|active| self.as_log_file(active)));
        files
    }

    fn as_log_file(&self, active: &ActiveFile) -> LogFile {
        LogFile { first: Position(active.first), end: Position(self.next), bytes: active.size }
    }

    /// The reason for which the disk takes no records, if it does not.
    pub(crate) fn full(&self) -> Option<FullReason> {
        self.full
    }

    /// Whether somebody deleted or moved the files while they were open.
    pub(crate) fn is_deleted(&self) -> bool {
        self.is_deleted
    }

    pub(crate) fn request(&mut self, requests: Requests) {
        self.requests = requests;
    }

    /// Writes the records in order, all or none, and returns the position of the first. With [`SyncMode::Always`], or
    /// if one of them is reserved, these records and all before them are durable then.
    pub(crate) fn commit(&mut self, records: &[Bytes], has_reserved: bool) -> Result<Position, AppendError> {
        if self.is_deleted {
            // Reserved records describe files that are durable themselves, so they can take effect without a log. The
            // caller rejects all others.
            let first = Position(self.next);
            self.next += records.len() as u64;
            return Ok(first);
        }
        let committed = self.try_commit(records, has_reserved);
        let first = committed.map_err(|(step, source)| self.report(step, source))?;
        self.check_files();
        Ok(first)
    }

    fn try_commit(&mut self, records: &[Bytes], has_reserved: bool) -> Result<Position, (Step, io::Error)> {
        let total: u64 = records.iter().map(|record| (HEADER_BYTES + record.len()) as u64).sum();
        self.close_if_too_small(total, records.len() as u64);
        let mut active = match self.active.take() {
            Some(active) => active,
            None => self.create_file().map_err(|error| (Step::Begin, error))?,
        };
        self.buffer.clear();
        self.buffer.shrink_to(KEPT_BUFFER_BYTES);
        let first = self.next;
        for record in records {
            let random = || self.env.random.next_u64() as u32;
            encode(&mut self.buffer, self.next, record, random);
            // The number may reach the disk from here on, so it is used up even if the write fails.
            self.next += 1;
        }
        self.written = true;
        match self.write(&mut active, has_reserved) {
            Ok(()) => {
                self.active = Some(active);
                self.metrics.records.add(records.len() as u64);
                self.metrics.bytes.add(total);
                Ok(Position(first))
            }
            Err(failed) => {
                self.sync_earlier_records(&mut active, &failed);
                // The valid part ends before this batch.
                let end = active.size;
                let bytes = active.file.size().unwrap_or(end + total);
                self.finish_file(active, bytes, end);
                self.end_is_unrecorded = true;
                Err(failed)
            }
        }
    }

    fn write(&mut self, active: &mut ActiveFile, has_reserved: bool) -> Result<(), (Step, io::Error)> {
        active.file.append(&self.buffer).map_err(|error| (Step::Write, error))?;
        if has_reserved || self.settings.sync == SyncMode::Always {
            self.sync(active).map_err(|error| (Step::Sync, error))?;
        } else {
            active.dirty = true;
        }
        active.size += self.buffer.len() as u64;
        if !active.dirty {
            self.record_synced_end(active);
        }
        Ok(())
    }

    /// Syncs records that were committed before a batch that failed.
    fn sync_earlier_records(&mut self, active: &mut ActiveFile, (step, source): &(Step, io::Error)) {
        if !active.dirty {
            return;
        }
        // After a failed sync, a successful one proves nothing.
        if *step == Step::Sync {
            self.report_lost_sync(source);
        } else if let Err(error) = self.sync(active) {
            self.report_lost_sync(&error);
        }
    }

    pub(crate) fn sync(&mut self, active: &mut ActiveFile) -> io::Result<()> {
        let started = self.env.clock.monotonic();
        active.file.sync()?;
        self.last_sync = self.env.clock.monotonic();
        self.metrics.syncs.observe_duration(self.last_sync.since(started));
        active.dirty = false;
        Ok(())
    }

    /// If this fails, the next start cannot tell lost records from a torn tail. Nothing else depends on it.
    pub(crate) fn record_synced_end(&self, active: &ActiveFile) {
        let end = SyncedEnd { first: active.first, offset: active.size };
        if let Err(error) = end.write(&*self.dir) {
            debug!(%error, "cannot record the synced end of the write-ahead log");
        }
    }

    /// Closes the active file if the next records do not fit into it.
    fn close_if_too_small(&mut self, bytes: u64, records: u64) {
        let Some(active) = &self.active else { return };
        let used = self.next - active.first;
        let too_large = used > 0 && active.size + bytes > self.settings.file_limit();
        if too_large || used + records > NUMBERS_PER_FILE {
            self.close_file();
        }
    }

    /// Syncs the active file in all modes, and never writes to it again.
    pub(crate) fn close_file(&mut self) {
        let Some(mut active) = self.active.take() else { return };
        if active.dirty
            && let Err(error) = self.sync(&mut active)
        {
            self.report_lost_sync(&error);
        }
        let size = active.size;
        self.finish_file(active, size, size);
    }

    /// Makes a file read-only. Its valid part ends at `end`.
    pub(crate) fn finish_file(&mut self, active: ActiveFile, bytes: u64, end: u64) {
        self.old.push_back(LogFile { bytes, ..self.as_log_file(&active) });
        self.previous = Some(PreviousFile { first: active.first, end: Some(end) });
    }

    pub(crate) fn create_file(&mut self) -> io::Result<ActiveFile> {
        self.check_files();
        if self.is_deleted {
            return Err(io::ErrorKind::NotFound.into());
        }
        self.measure();
        let first = self.next;
        if self.has_unfinished {
            match self.dir.remove(&file_name(first)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => self.has_unfinished = false,
            }
        }
        let created = ActiveFile::create(&*self.dir, first, self.previous);
        self.has_unfinished = created.is_err();
        self.end_is_unrecorded &= created.is_err();
        created
    }

    /// Counts and logs a disk error.
    pub(crate) fn report(&self, step: Step, source: io::Error) -> AppendError {
        self.metrics.count_failure(step);
        if is_full(&source) {
            self.metrics.disk_full.inc();
        }
        if let Some(suppressed) = self.throttle.admit(self.env.clock.monotonic()) {
            error!(error = %source, step = step.name(), suppressed, "cannot write the write-ahead log");
        }
        AppendError::Failed { step, source: Arc::new(source) }
    }

    /// Reports that records may be lost which were committed before their sync, as the mode permits.
    pub(crate) fn report_lost_sync(&self, source: &io::Error) {
        self.metrics.count_failure(Step::Sync);
        error!(error = %source, "cannot sync the write-ahead log: the next power failure may lose acknowledged records");
    }
}
