//! The ledger: a write-ahead log of everything that is needed to produce the same rows again after a crash.
//!
//! A commit writes the changes of all tracks with one sync. From time to time it writes their whole state instead, and
//! frees the earlier records.

mod records;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use larch_runtime::{Env, Scope};
use larch_telemetry::Registry;
use larch_types::with_causes;
use larch_wal::{Dir, Log, LogMetrics, LogSettings, OpenError, Outcomes, Position, Recovery};
use prost::Message;
use tracing::{Dispatch, dispatcher, warn};

pub(crate) use records::{
    Block, Checkpoint, FileState, Finished, Flush, Imports, Input, Link, Mark, Page, Pairs, Place, Prefix,
    Record, Spool, SpooledLine, Step, TrackKey,
};

/// Small, because only whole files are freed, and a start reads all of them.
const FILE_BYTES: u64 = 4 << 20;

/// A commit is split into records of about this size, far below the limit of the log.
const RECORD_BYTES: usize = 8 << 20;

/// The state that the records describe.
#[derive(Debug, Default)]
pub(crate) struct Book {
    pub(crate) pages: BTreeMap<u64, Page>,
    pub(crate) imports: Imports,
    /// See [`Record::since`]. `None` if the ledger is new.
    pub(crate) since: Option<i64>,
    /// Whether records are missing.
    pub(crate) is_damaged: bool,
}

pub(crate) struct Ledger {
    log: Log<()>,
    outcomes: Outcomes<()>,
    commit: Option<Commit>,
    /// Bytes written since the whole state, and the size of that state. `None` if it must be written.
    written: Option<(usize, usize)>,
}

/// Records that wait for their sync.
#[derive(Default)]
struct Commit {
    is_whole: bool,
    waiting: usize,
    bytes: usize,
    first: Option<Position>,
    error: Option<String>,
}

impl Ledger {
    /// Locks the directory and reads the records. Blocks if the directory does.
    pub(crate) fn open(dir: Arc<dyn Dir>, env: &Env, scope: &Scope) -> Result<(Self, Book), String> {
        // The disk is often shared with the logs, and nearly full. The collector bounds the size of a commit.
        let settings = LogSettings {
            file_bytes: FILE_BYTES,
            full_threshold: 0.0,
            queue_bytes: u64::MAX,
            ..LogSettings::default()
        };
        // The log's own metrics have the names of the ingester's, so they are not exported.
        let metrics = LogMetrics::new(&Registry::default(), env);
        let mut recovery = Recovery::open(dir, settings, env, &metrics).map_err(|error| match error {
            OpenError::Lock(_) => format!("{}: give each agent its own --state-dir", with_causes(&error)),
            _ => with_causes(&error),
        })?;
        let mut book = Book::default();
        let visit = |_: Position, bytes: &[u8]| {
            match Record::decode(bytes) {
                Ok(record) => book.apply(record),
                Err(_) => book.is_damaged = true,
            }
            Ok::<(), Infallible>(())
        };
        // The log's own messages describe what damage means to an ingester.
        let replayed = dispatcher::with_default(&Dispatch::none(), || recovery.replay(visit));
        book.is_damaged |= replayed.map_err(|error| with_causes(&error))?.corruptions > 0;
        if book.is_damaged {
            warn!(
                "the ledger is damaged, so the positions file fills its gaps, and some lines may be lost or sent twice: check the disk of the state directory"
            );
        }
        // The first records of these tracks were freed, and so were their removals.
        book.pages.retain(|_, page| page.key.is_some());
        let (log, outcomes) = recovery.start(scope);
        Ok((Self { log, outcomes, commit: None, written: None }, book))
    }

    /// Whether the next commit must have the whole state: at the start, after an error, and to free space.
    pub(crate) fn needs_whole_state(&self) -> bool {
        self.written.is_none_or(|(changes, whole)| changes > 2 * whole + FILE_BYTES as usize)
    }

    /// Starts a commit. The earlier one must have ended.
    pub(crate) fn begin(&mut self, mut record: Record, is_whole: bool) {
        let mut commit = Commit { is_whole, ..Commit::default() };
        if is_whole {
            self.log.rotate();
        }
        let mut size = 0;
        for page in std::mem::take(&mut record.pages) {
            if size > RECORD_BYTES {
                let next = Record { since: record.since, ..Record::default() };
                self.append(&std::mem::replace(&mut record, next), &mut commit);
                size = 0;
            }
            size += page.encoded_len();
            record.pages.push(page);
        }
        self.append(&record, &mut commit);
        self.commit = Some(commit);
    }

    /// Resolves when the running commit is durable or has failed. Without one, it never does.
    ///
    /// # Cancel safety
    /// May be dropped and called again.
    pub(crate) async fn committed(&mut self) -> Result<(), String> {
        let Some(commit) = &mut self.commit else { return std::future::pending().await };
        while commit.waiting > 0 {
            let Some(outcomes) = self.outcomes.next().await else {
                commit.error = Some("the log is closed".to_owned());
                break;
            };
            for ((), outcome) in outcomes {
                commit.waiting -= 1;
                match outcome {
                    Ok(position) => commit.first = commit.first.or(Some(position)),
                    Err(error) => commit.error = Some(with_causes(&error)),
                }
            }
        }
        let Commit { is_whole, bytes, first, error, .. } = self.commit.take().unwrap_or_default();
        if let Some(error) = error {
            self.written = None;
            return Err(error);
        }
        self.written = self.written.map(|(changes, whole)| (changes + bytes, whole));
        if let Some(first) = first.filter(|_| is_whole) {
            self.written = Some((0, bytes));
            self.log.release(first);
        }
        Ok(())
    }

    /// Whether somebody has deleted the files. No commit succeeds then.
    pub(crate) fn is_deleted(&self) -> bool {
        self.log.is_deleted()
    }

    /// Unlocks the directory.
    pub(crate) async fn close(self) {
        self.log.close().await;
    }

    fn append(&self, record: &Record, commit: &mut Commit) {
        let bytes = record.encode_to_vec();
        commit.bytes += bytes.len();
        match self.log.append(bytes, ()) {
            Ok(()) => commit.waiting += 1,
            Err((error, ())) => commit.error = Some(with_causes(&error)),
        }
    }
}

impl Book {
    fn apply(&mut self, record: Record) {
        self.since = Some(record.since);
        for page in record.pages {
            self.pages.entry(page.id).or_default().merge(page);
        }
        for id in record.removed {
            self.pages.remove(&id);
        }
        if let Some(imports) = record.imports {
            self.imports = imports;
        }
    }
}
