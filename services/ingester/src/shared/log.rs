//! The write-ahead log as the ingester uses it: pushes that wait to be applied, and records about segment files.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use larch_proto::{AppendRequest, WalPosition};
use larch_rpc::CallError;
use larch_runtime::BufferPool;
use larch_types::ErrorKind;
use larch_wal::{AppendError, FullReason, Log, LogFile, Position};
use tokio::sync::oneshot;

use crate::record::{self, PushOrigin};
use crate::tenants::{AppliedPush, Tenant, Tenants};

/// Buffers that are kept between records: enough for some pushes of the usual megabyte.
const IDLE_BUFFER_BYTES: usize = 4 << 20;

pub(crate) struct IngesterLog {
    log: Log<Waiter>,
    buffers: BufferPool,
    /// Position of the last push whose rows queries see.
    applied: AtomicU64,
    /// Positions from the last record of earlier processes up to the first one of this process. No record is in between.
    restart: Range<WalPosition>,
    pushes: Arc<AtomicUsize>,
    /// Positions of the last record about segment files: now, at the last flush check, and at the check before.
    file_records: [AtomicU64; 3],
}

/// Receives the result of a record.
pub(crate) enum Waiter {
    Push(Box<PendingPush>),
    Record(oneshot::Sender<Result<WalPosition, AppendError>>),
}

/// A push on its way through the log.
pub(crate) struct PendingPush {
    pub(crate) tenant: Arc<Tenant>,
    /// Without refused streams.
    pub(crate) request: Arc<AppendRequest>,
    pub(crate) origin: PushOrigin,
    pub(crate) answer: oneshot::Sender<Result<AppliedPush, CallError>>,
    /// Keeps the push counted.
    pub(crate) _guard: PushGuard,
}

/// Counts a push from its arrival until its rows are in memory, even if the client has gone.
#[derive(Debug)]
pub(crate) struct PushGuard(Arc<AtomicUsize>);

/// A submitted record that is not written yet.
pub(crate) struct PendingRecord(oneshot::Receiver<Result<WalPosition, AppendError>>);

/// Why a record about segment files is not in the log.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    #[error(transparent)]
    Log(#[from] AppendError),
    #[error("the process is stopping")]
    Stopped,
}

impl LogError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Log(error) => error.kind(),
            Self::Stopped => ErrorKind::Unavailable,
        }
    }
}

impl PendingRecord {
    /// Waits until the record is durable, and returns its position.
    pub(crate) async fn written(self) -> Result<WalPosition, LogError> {
        Ok(self.0.await.map_err(|_| LogError::Stopped)??)
    }
}

impl Drop for PushGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// The end of a log that has just started. The name of the newest file also counts records that are deleted.
pub(crate) fn last_before_start(files: &[LogFile], last_replayed: WalPosition) -> WalPosition {
    last_replayed.max(WalPosition(files.last().map_or(0, |file| file.first.0.saturating_sub(1))))
}

impl IngesterLog {
    /// `applied` is the last record that was replayed.
    pub(crate) fn new(log: Log<Waiter>, applied: WalPosition) -> Self {
        let first = WalPosition(log.files().last().map_or(0, |file| file.end.0));
        Self {
            restart: last_before_start(&log.files(), applied)..first,
            log,
            buffers: BufferPool::new(IDLE_BUFFER_BYTES),
            applied: AtomicU64::new(applied.0),
            pushes: Arc::default(),
            file_records: Default::default(),
        }
    }

    /// Counts a push. Call it before checking whether pushes are still accepted: then a shutdown that refuses new
    /// pushes and counts none here knows that no more will come.
    pub(crate) fn count_push(&self) -> PushGuard {
        self.pushes.fetch_add(1, Ordering::SeqCst);
        PushGuard(Arc::clone(&self.pushes))
    }

    /// Pushes that have arrived and whose rows are not in memory yet.
    pub(crate) fn pending_pushes(&self) -> usize {
        self.pushes.load(Ordering::SeqCst)
    }

    /// Submits a push. If the log refuses it, it returns the push with the error.
    pub(crate) fn submit_push(&self, push: PendingPush) -> Result<(), (AppendError, Waiter)> {
        let tenant = &push.tenant.id;
        let record = match &push.origin {
            PushOrigin::Local => record::encode_push(tenant, &push.request, &self.buffers),
            PushOrigin::Primary(attempt) | PushOrigin::Adopted(attempt) => {
                record::encode_attempt(tenant, attempt)
            }
        };
        // An adoption frees space in the backup log.
        if matches!(push.origin, PushOrigin::Adopted(_)) {
            return self.log.append_reserved(record, Waiter::Push(Box::new(push)));
        }
        self.log.append(record, Waiter::Push(Box::new(push)))
    }

    /// Submits a record about segment files. It follows all records that were submitted before. Such records free disk
    /// space, so they may use the space that is reserved for them.
    pub(crate) fn submit(&self, record: Bytes) -> Result<PendingRecord, LogError> {
        let (sender, receiver) = oneshot::channel();
        self.log.append_reserved(record, Waiter::Record(sender)).map_err(|(error, _)| error)?;
        Ok(PendingRecord(receiver))
    }

    /// Submits a record about segment files and waits until it is durable.
    pub(crate) async fn write(&self, record: Bytes) -> Result<WalPosition, LogError> {
        self.submit(record)?.written().await
    }

    /// Position of the last push whose rows queries see.
    pub(crate) fn applied(&self) -> WalPosition {
        WalPosition(self.applied.load(Ordering::Acquire))
    }

    /// Position of the last durable record of any kind. Queries see all pushes up to it.
    pub(crate) fn last_record(&self) -> WalPosition {
        let of_files = WalPosition(self.file_records[0].load(Ordering::Acquire));
        self.restart.start.max(of_files).max(self.applied())
    }

    /// Position of the last record of earlier processes.
    pub(crate) fn last_replayed(&self) -> WalPosition {
        self.restart.start
    }

    /// Whether this process has written all records after the position.
    pub(crate) fn has_written_all_after(&self, position: WalPosition) -> bool {
        position >= self.restart.start
    }

    /// The lowest position that the record after this one can have. Numbering jumps at a restart.
    pub(crate) fn position_after(&self, position: WalPosition) -> Position {
        Position(if self.restart.contains(&position) {
            self.restart.end.0
        } else {
            position.0.saturating_add(1)
        })
    }

    pub(crate) fn set_applied(&self, position: WalPosition) {
        self.applied.store(position.0, Ordering::Release);
    }

    /// Notes that a record about segment files is written.
    pub(crate) fn note_file_record(&self, position: WalPosition) {
        self.file_records[0].store(position.0, Ordering::Release);
    }

    /// Notes the start of a flush check.
    pub(crate) fn note_check(&self) {
        let [now, last, before] = &self.file_records;
        before.store(last.load(Ordering::Relaxed), Ordering::Relaxed);
        last.store(now.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// Lets the log delete the files that no restart needs.
    pub(crate) fn release_unneeded(&self, tenants: &Tenants) {
        // Read before the tenants are: pushes that are applied from here on stay. So do new records about segment files,
        // because their tenants do not know the positions yet. They do after a whole check.
        let known = self.file_records[2].load(Ordering::Relaxed);
        let mut needed = self.applied().0.max(known) + 1;
        for tenant in tenants.all() {
            if let Some(oldest) = tenant.rows.oldest_needed_record() {
                needed = needed.min(oldest.0);
            }
        }
        self.log.release(Position(needed));
    }

    /// Starts a new log file soon, so that the newest one can be deleted when nothing in it is needed.
    pub(crate) fn rotate(&self) {
        self.log.rotate();
    }

    /// Whether somebody deleted or moved the log. It takes no pushes then.
    pub(crate) fn is_deleted(&self) -> bool {
        self.log.is_deleted()
    }

    /// The files of the log, the oldest first.
    pub(crate) fn files(&self) -> Vec<LogFile> {
        self.log.files()
    }

    pub(crate) fn used_bytes(&self) -> u64 {
        self.log.used_bytes()
    }

    /// Why the log takes no pushes at present, if it takes none.
    pub(crate) fn full(&self) -> Option<FullReason> {
        self.log.full()
    }

    /// How long the current disk call has been running.
    pub(crate) fn running_call(&self) -> Option<Duration> {
        self.log.running_call()
    }

    pub(crate) async fn close(&self) {
        self.log.close().await;
    }
}
