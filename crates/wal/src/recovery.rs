//! Opens a log at startup: locks the directory, replays the records and starts the writer.

use std::io;
use std::sync::Arc;

use larch_runtime::{Env, Scope};
use larch_types::NodeId;
use tracing::warn;

use crate::dir::{Dir, DirLock};
use crate::error::{OpenError, ReplayError};
use crate::file_header::{
    FILE_HEADER_BYTES, FileHeader, HeaderParse, NUMBERS_PER_FILE, PreviousFile, VERSION, file_name, first_of,
};
use crate::log::{Log, Outcomes};
use crate::metrics::LogMetrics;
use crate::node;
use crate::position::Position;
use crate::replay::{OldFile, ReplayStats, replay};
use crate::settings::LogSettings;
use crate::synced_end::SyncedEnd;
use crate::writer::{ActiveFile, Writer};

/// A locked log before its first write. Calls block if those of the directory do.
#[derive(Debug)]
pub struct Recovery {
    dir: Arc<dyn Dir>,
    lock: Box<dyn DirLock>,
    settings: LogSettings,
    env: Env,
    metrics: LogMetrics,
    node: NodeId,
    /// Oldest first.
    files: Vec<OldFile>,
    /// Larger than every number that may have been used.
    next: u64,
    /// The first file of a new log.
    active: Option<ActiveFile>,
    /// Valid end of the last file, known after a replay.
    end: Option<u64>,
    /// The newest file had synced records and is missing.
    lost_newest: bool,
    /// The first replay is complete, so damage was counted.
    is_replayed: bool,
}

impl Recovery {
    /// Locks the directory. Creates the first file and the node id if they do not exist.
    pub fn open(
        dir: Arc<dyn Dir>,
        settings: LogSettings,
        env: &Env,
        metrics: &LogMetrics,
    ) -> Result<Self, OpenError> {
        let lock = dir.lock().map_err(OpenError::Lock)?;
        let mut files = find_files(&*dir)?;
        let mut node = node::read(&*dir)?;
        let synced = SyncedEnd::read(&*dir).map_err(io_error("read the synced end"))?;
        let next = next_number(files.last(), synced)?;
        if let (None, Some(lost)) = (files.last(), node) {
            // Without files, numbering starts again. A new id keeps positions unique.
            warn!(node = %lost, "the write-ahead log is gone; this is a new node");
            node = None;
        }
        remove_unfinished(&*dir, &mut files).map_err(io_error("remove an unfinished file"))?;
        let lost_newest = apply_synced_end(&mut files, synced);
        let active = match files.last() {
            None => Some(ActiveFile::create(&*dir, next, None).map_err(io_error("create the first file"))?),
            Some(_) => None,
        };
        if active.is_some() && lost_newest {
            // Otherwise the next start would report the loss again.
            let end = SyncedEnd { first: next, offset: FILE_HEADER_BYTES as u64 };
            end.write(&*dir).map_err(io_error("record the synced end"))?;
        }
        let node = match node {
            Some(node) => node,
            None => node::create(&*dir, env)?,
        };
        Ok(Self {
            dir,
            lock,
            settings,
            env: env.clone(),
            metrics: metrics.clone(),
            node,
            files,
            next,
            active,
            end: None,
            lost_newest,
            is_replayed: false,
        })
    }

    /// The node that owns the log.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Visits all records in order and skips damage. Holds one record and a fixed buffer in memory. Visited records are
    /// durable. Can be called again; damage is counted and logged the first time only.
    pub fn replay<E>(
        &mut self,
        visit: impl FnMut(Position, &[u8]) -> Result<(), E>,
    ) -> Result<ReplayStats, ReplayError<E>> {
        let metrics = if self.is_replayed { None } else { Some(&self.metrics) };
        let (stats, end) = replay(&*self.dir, &mut self.files, self.lost_newest, metrics, visit)?;
        self.end = end;
        self.is_replayed = true;
        Ok(stats)
    }

    /// Starts the writer task. Existing files stay until their records are released, and the first record creates a new
    /// file.
    pub fn start<T: Send + 'static>(self, scope: &Scope) -> (Log<T>, Outcomes<T>) {
        let previous = self.files.last().map(|last| PreviousFile { first: last.first, end: self.end });
        let old = self.files.iter().map(OldFile::as_log_file).collect();
        let settings = self.settings.clone();
        let metrics = self.metrics.clone();
        metrics.show_sync_mode(settings.sync);
        let writer = Writer::new(self.dir, self.lock, self.settings, self.env, self.metrics);
        let writer = writer.resume(self.next, previous, old, self.active);
        Log::start(scope, settings, metrics, writer)
    }
}

/// All log files, oldest first. Each header also describes the preceding file.
fn find_files(dir: &dyn Dir) -> Result<Vec<OldFile>, OpenError> {
    let mut files: Vec<OldFile> = Vec::new();
    for name in dir.list().map_err(io_error("list the files"))? {
        let Some(first) = first_of(&name) else { continue };
        let failed = |source| OpenError::Read { file: name.to_string(), source };
        let file = dir.open(&name).map_err(failed)?;
        let mut bytes = [0; FILE_HEADER_BYTES];
        let read = file.read_at(0, &mut bytes).map_err(failed)?;
        let size = file.size().map_err(failed)?;
        let mut has_header = false;
        let mut gap = false;
        match FileHeader::parse(&bytes[..read]) {
            HeaderParse::UnknownVersion(version) => {
                return Err(OpenError::Version { file: name.to_string(), version, supported: VERSION });
            }
            // A header with the number of another file is ignored.
            HeaderParse::Valid(header) if header.first == first => {
                has_header = true;
                if let (Some(before), Some(previous)) = (files.last_mut(), header.previous) {
                    match previous.first == before.first {
                        true => before.end = previous.end,
                        false => gap = true,
                    }
                }
            }
            HeaderParse::Valid(_) | HeaderParse::Damaged => {}
        }
        if let Some(before) = files.last_mut() {
            before.next = before.next.min(first);
        }
        let next = first.saturating_add(NUMBERS_PER_FILE);
        files.push(OldFile { first, has_header, end: None, synced_end: None, gap, next, bytes: size });
    }
    Ok(files)
}

/// One more than the highest number that the newest file can have, even if that file is missing.
fn next_number(last: Option<&OldFile>, synced: Option<SyncedEnd>) -> Result<u64, OpenError> {
    let Some(last) = last else { return Ok(Position::START.next().0) };
    let first = synced.map_or(last.first, |synced| last.first.max(synced.first));
    let next = first.checked_add(NUMBERS_PER_FILE);
    // Leaves numbers for the next file.
    next.filter(|next| next.checked_add(NUMBERS_PER_FILE).is_some())
        .ok_or_else(|| OpenError::NumbersUsedUp { file: file_name(last.first).to_string() })
}

/// Tells the newest file its synced end. Returns whether a newer file with synced records is missing.
fn apply_synced_end(files: &mut [OldFile], synced: Option<SyncedEnd>) -> bool {
    let Some(synced) = synced else { return false };
    match files.last_mut() {
        Some(newest) if newest.first == synced.first => {
            newest.synced_end = Some(synced.offset);
            false
        }
        newest => newest.is_none_or(|newest| newest.first < synced.first),
    }
}

/// Removes files that a crash left without a valid header and without records. They would separate older files from the
/// next one.
fn remove_unfinished(dir: &dyn Dir, files: &mut Vec<OldFile>) -> io::Result<()> {
    while let Some(last) = files.last() {
        if last.has_header || last.bytes > FILE_HEADER_BYTES as u64 {
            return Ok(());
        }
        dir.remove(&file_name(last.first))?;
        dir.sync()?;
        files.pop();
    }
    Ok(())
}

fn io_error(action: &'static str) -> impl Fn(io::Error) -> OpenError {
    move |source| OpenError::Io { action, source }
}
