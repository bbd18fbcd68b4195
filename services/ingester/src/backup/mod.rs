//! The backup log: compressed copies of pushes whose primary is another ingester.
//!
//! A copy leaves the log in one of two ways. It is *settled* when its rows are in the object store or were never
//! acknowledged. Otherwise it is *adopted*: the node pushes the rows to itself.
//!
//! The copies have a log of their own, so that they never force a flush of the node's own rows.

mod adopt;
mod compact;
mod index;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use larch_proto::{Attempt, NodeReport, SegmentEntry, Settlement, WalPosition};
use larch_rpc::CallError;
use larch_runtime::{Env, Scope, StartError};
use larch_types::{ErrorKind, NodeId, TenantId, Timestamp};
use larch_wal::{
    AppendError, CopyError, Dir, Log, LogFile, LogMetrics, LogSettings, Outcomes, Position, Recovery,
    read_copy, read_records,
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::record::{BackupRecord, decode_backup, encode_backup};
use crate::shared::log::last_before_start;
use index::Index;

pub(crate) use index::{AttemptsByOwner, Owner};

/// Records that are submitted before their results are awaited: a tenth of the log's queue.
const RECORDS_AT_ONCE: usize = 1000;

pub(crate) struct BackupLog {
    env: Env,
    dir: Arc<dyn Dir>,
    log: Log<Waiter>,
    pub(crate) id: NodeId,
    /// Set if the replay has found damage: the first position that this process writes.
    damaged_before: Option<Position>,
    /// The last record of earlier processes.
    replayed: WalPosition,
    index: Mutex<Index>,
    /// Files that end here or earlier are released. Adoption and compaction hold the lock while they read files.
    released: tokio::sync::Mutex<Position>,
    /// Attempts of adoptions that wait for the lock.
    requested: Mutex<AttemptsByOwner>,
}

struct Waiter {
    /// `None` if the index has the record already.
    record: Option<BackupRecord>,
    answer: oneshot::Sender<Result<(), AppendError>>,
}

struct ReplayedLog {
    recovery: Recovery,
    index: Index,
    is_damaged: bool,
}

impl BackupLog {
    pub(crate) async fn open(
        dir: Arc<dyn Dir>,
        settings: LogSettings,
        metrics: LogMetrics,
        env: &Env,
        scope: &Scope,
    ) -> Result<Arc<Self>, StartError> {
        let log_dir = Arc::clone(&dir);
        let log_env = env.clone();
        let replayed = env.compute(move || replay(log_dir, settings, &metrics, &log_env)).await;
        let ReplayedLog { recovery, index, is_damaged } = replayed.map_err(replay_failed)??;
        let id = recovery.node();
        let (log, outcomes) = recovery.start(scope);
        let backups = Arc::new(Self {
            env: env.clone(),
            dir,
            id,
            damaged_before: is_damaged.then(|| log.files().last().map_or(Position::START, |file| file.end)),
            replayed: last_before_start(&log.files(), WalPosition(index.applied().0)),
            log,
            index: Mutex::new(index),
            released: Default::default(),
            requested: Mutex::default(),
        });
        scope.spawn("backup-apply", Arc::clone(&backups).apply_committed(outcomes));
        Ok(backups)
    }

    /// Returns when the copy is durable and in the index. Only then may it count for a quorum, because an adoption
    /// finds copies through the index.
    pub(crate) async fn keep(&self, tenant: TenantId, attempt: Attempt) -> Result<(), CallError> {
        let record = BackupRecord::Copy { tenant, attempt };
        self.write(encode_backup(&record), Some(record)).await
    }

    /// Discards copies, and names the segments with their rows instead.
    ///
    /// One record does both, so that each row is always either kept or named. The primary may die right after its
    /// upload, while planners still use a view of the catalog from before it.
    pub(crate) async fn settle(&self, settlements: &[Settlement]) -> Result<(), CallError> {
        for settlements in settlements.chunks(RECORDS_AT_ONCE) {
            let mut writes = Vec::with_capacity(settlements.len());
            for settlement in settlements {
                let mut settlement = settlement.clone();
                // A settlement can arrive at any time, also after a delete request has made sure that its labels are gone.
                settlement.segments.iter_mut().for_each(|entry| entry.label_summaries.clear());
                let record = BackupRecord::Settlement(settlement);
                writes.push(self.write(encode_backup(&record), Some(record)));
            }
            try_join_all(writes).await?;
        }
        Ok(())
    }

    /// The unsettled attempts of some primaries.
    pub(crate) fn select(&self, is_wanted: impl Fn(NodeId) -> bool) -> AttemptsByOwner {
        self.index.lock().select(is_wanted)
    }

    /// Removes the attempts that are settled or adopted by now. Returns whether any are left.
    pub(crate) fn retain_unsettled(&self, attempts: &mut AttemptsByOwner) -> bool {
        self.index.lock().retain_unsettled(attempts).is_some()
    }

    pub(crate) fn has_files_before(&self, position: Position) -> bool {
        self.log.files().first().is_some_and(|oldest| oldest.first < position)
    }

    /// Recently settled segments that may have rows from `start` on and before `end`.
    pub(crate) fn segments(&self, tenant: &TenantId, start: Timestamp, end: Timestamp) -> Vec<SegmentEntry> {
        self.index
            .lock()
            .segments(tenant)
            .filter(|entry| entry.first < end && start <= entry.last)
            .cloned()
            .collect()
    }

    pub(crate) fn report_segments(&self, report: &mut NodeReport) {
        let index = self.index.lock();
        for tenant in index.tenants_with_segments() {
            report.add_uploads(tenant, index.segments(tenant).cloned());
        }
    }

    pub(crate) fn forget_segments(&self, max_age: Duration) {
        self.index.lock().forget_segments(self.env.clock.monotonic(), max_age);
    }

    /// Position of the last durable record.
    pub(crate) fn last_record(&self) -> WalPosition {
        self.replayed.max(WalPosition(self.index.lock().applied().0))
    }

    pub(crate) fn unsettled_bytes(&self) -> u64 {
        self.index.lock().unsettled_bytes()
    }

    pub(crate) fn used_bytes(&self) -> u64 {
        self.log.used_bytes()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.log.full().is_some()
    }

    pub(crate) const fn is_damaged(&self) -> bool {
        self.damaged_before.is_some()
    }

    /// How long the current disk call has been running.
    pub(crate) fn running_call(&self) -> Option<Duration> {
        self.log.running_call()
    }

    pub(crate) async fn close(&self) {
        self.log.close().await;
    }

    async fn write(&self, bytes: Bytes, record: Option<BackupRecord>) -> Result<(), CallError> {
        let failed = |error: AppendError| CallError::new(error.kind(), error.to_string());
        let (answer, answered) = oneshot::channel();
        let submitted = match record {
            Some(BackupRecord::Copy { .. }) => self.log.append(bytes, Waiter { record, answer }),
            // These records free disk space.
            Some(BackupRecord::Settlement(_)) | None => {
                self.log.append_reserved(bytes, Waiter { record, answer })
            }
        };
        submitted.map_err(|(error, _)| failed(error))?;
        answered.await.unwrap_or(Err(AppendError::Closed)).map_err(failed)
    }

    /// Updates the index in the order of the log, even if the callers have gone.
    async fn apply_committed(self: Arc<Self>, mut outcomes: Outcomes<Waiter>) {
        while let Some(batch) = outcomes.next().await {
            let mut index = self.index.lock();
            let now = self.env.clock.monotonic();
            for (Waiter { record, answer }, result) in batch {
                drop(answer.send(result.map(|position| index.apply(position, record, now))));
            }
        }
    }

    /// Returns those records of a file that are still needed and pass the filter.
    async fn read_file(
        self: &Arc<Self>,
        file: LogFile,
        filter: impl Fn(&BackupRecord) -> bool + Send + 'static,
    ) -> Result<Vec<BackupRecord>, CallError> {
        let this = Arc::clone(self);
        let read = move || {
            let mut records = Vec::new();
            let mut visit = |position, bytes| {
                let is_wanted = |record: &_| filter(record) && this.index.lock().needs(position, record);
                records.extend(decode_backup(bytes).ok().filter(is_wanted));
            };
            // The node has changed its id because of old damage. New damage must stay until a restart does the same.
            if this.damaged_before.is_some_and(|before| file.first < before) {
                read_copy(&*this.dir, &file.name(), visit).map_err(CopyError::Read)?;
            } else {
                read_records(&*this.dir, &[file], &(file.first..=file.end), |position, bytes| {
                    visit(position, Bytes::copy_from_slice(bytes));
                    Ok(())
                })?;
            }
            Ok::<_, CopyError>(records)
        };
        let records = self.env.compute(read).await.map_err(unreadable)?;
        records.map_err(unreadable)
    }
}

/// Blocks.
fn replay(
    dir: Arc<dyn Dir>,
    settings: LogSettings,
    metrics: &LogMetrics,
    env: &Env,
) -> Result<ReplayedLog, StartError> {
    let mut recovery = Recovery::open(dir, settings, env, metrics).map_err(replay_failed)?;
    let now = env.clock.monotonic();
    let mut index = Index::default();
    let mut is_damaged = false;
    let stats = recovery.replay(|position, bytes| {
        let record = decode_backup(Bytes::copy_from_slice(bytes));
        is_damaged |= record.is_err();
        index.apply(position, record.ok(), now);
        Ok::<(), Infallible>(())
    });
    is_damaged |= stats.map_err(replay_failed)?.corruptions > 0;
    Ok(ReplayedLog { recovery, index, is_damaged })
}

fn replay_failed(error: impl std::error::Error + Send + Sync + 'static) -> StartError {
    StartError::caused_by("replay the backup log", error)
}

fn unreadable(error: impl std::fmt::Display) -> CallError {
    CallError::new(ErrorKind::Corrupt, format!("cannot read the backup log: {error}; restart the ingester"))
}
