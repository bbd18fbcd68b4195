//! Handle of a running log: a bounded queue of records, and their outcomes in order.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_runtime::Scope;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, watch};

use crate::error::{AppendError, FullReason};
use crate::frame::{HEADER_BYTES, MAX_RECORD_BYTES};
use crate::metrics::LogMetrics;
use crate::position::Position;
use crate::settings::LogSettings;
use crate::task::{self, EndGuard};
use crate::writer::{LogFile, Requests, Writer};

/// Bounds of a batch, whose records are written and synced together. Larger batches would delay their first record.
const BATCH_BYTES: u64 = 8 << 20;
const BATCH_RECORDS: usize = 8192;

/// Written batches whose outcomes the owner has not received yet. The writer works on one more.
const WRITTEN_BATCHES: usize = 2;

/// Token of an appended record, and its position or the reason for its rejection.
pub type Outcome<T> = (T, Result<Position, AppendError>);

/// Appends records. Clones share the same log.
pub struct Log<T>(Arc<Shared<T>>);

/// Outcomes of all records, in the order of their appends. The owner must keep receiving, or the log stops.
#[derive(Debug)]
pub struct Outcomes<T>(mpsc::Receiver<Vec<Outcome<T>>>);

pub(crate) struct Shared<T> {
    settings: LogSettings,
    pub(crate) metrics: LogMetrics,
    /// The holder must not await.
    queue: Mutex<Queue<T>>,
    pub(crate) wake: Notify,
    ended: watch::Sender<bool>,
}

struct Queue<T> {
    waiting: VecDeque<QueuedRecord<T>>,
    /// Size and number of the records that are queued or being written.
    bytes: u64,
    records: usize,
    closed: bool,
    requests: Requests,
    files: Vec<LogFile>,
    disk_full: Option<FullReason>,
    is_deleted: bool,
}

struct QueuedRecord<T> {
    record: Bytes,
    token: T,
    is_reserved: bool,
}

/// Records for the writer.
pub(crate) struct Batch<T> {
    pub(crate) records: Vec<Bytes>,
    /// The flag is set for reserved records.
    pub(crate) tokens: Vec<(T, bool)>,
    pub(crate) has_reserved: bool,
    bytes: u64,
    /// The log accepts no more records.
    pub(crate) closed: bool,
}

impl<T: Send + 'static> Log<T> {
    pub(crate) fn start(
        scope: &Scope,
        settings: LogSettings,
        metrics: LogMetrics,
        writer: Writer,
    ) -> (Self, Outcomes<T>) {
        let queue = Queue {
            waiting: VecDeque::new(),
            bytes: 0,
            records: 0,
            closed: false,
            requests: Requests::default(),
            files: Vec::new(),
            disk_full: None,
            is_deleted: false,
        };
        let shared = Shared {
            settings,
            metrics,
            queue: Mutex::new(queue),
            wake: Notify::new(),
            ended: watch::Sender::new(false),
        };
        shared.update(&writer);
        let shared = Arc::new(shared);
        let (sender, receiver) = mpsc::channel(WRITTEN_BATCHES);
        let guard = EndGuard(Arc::clone(&shared));
        scope.spawn("wal-writer", task::write(guard, writer, sender, scope.clone()));
        (Self(shared), Outcomes(receiver))
    }
}

impl<T> Log<T> {
    /// Queues a record, or returns the token with an error. The outcome arrives through [`Outcomes`] with the token. If
    /// the log ends earlier, the token is dropped.
    pub fn append(&self, record: impl Into<Bytes>, token: T) -> Result<(), (AppendError, T)> {
        self.enqueue(record.into(), token, false)
    }

    /// Like [`Log::append`], for records that help to free space, such as flushes. They can use the reserved part of
    /// the budget and of the disk. Other copies of the data are deleted because of them, so they are synced in all
    /// modes.
    pub fn append_reserved(&self, record: impl Into<Bytes>, token: T) -> Result<(), (AppendError, T)> {
        self.enqueue(record.into(), token, true)
    }

    fn enqueue(&self, record: Bytes, token: T, is_reserved: bool) -> Result<(), (AppendError, T)> {
        let mut queue = self.0.queue.lock();
        if let Err(error) = self.0.admit(&queue, record.len(), is_reserved) {
            return Err((error, token));
        }
        queue.bytes += frame_bytes(&record);
        queue.records += 1;
        self.0.metrics.waiting.set(to_gauge(queue.bytes));
        queue.waiting.push_back(QueuedRecord { record, token, is_reserved });
        drop(queue);
        self.0.wake.notify_one();
        Ok(())
    }

    /// Declares that all records before a position are unnecessary. Files without others are removed soon.
    pub fn release(&self, before: Position) {
        let mut queue = self.0.queue.lock();
        queue.requests.released = queue.requests.released.max(before);
        drop(queue);
        self.0.wake.notify_one();
    }

    /// Starts a new file soon, so that the newest one can be removed when its records are released.
    pub fn rotate(&self) {
        let mut queue = self.0.queue.lock();
        let newest = queue.files.last().filter(|newest| newest.end > newest.first);
        queue.requests.ending = newest.map(|newest| newest.first);
        drop(queue);
        self.0.wake.notify_one();
    }

    /// All files, oldest first.
    pub fn files(&self) -> Vec<LogFile> {
        self.0.queue.lock().files.clone()
    }

    pub fn used_bytes(&self) -> u64 {
        self.0.queue.lock().used()
    }

    /// The reason for which only reserved records are accepted, if that is so.
    pub fn full(&self) -> Option<FullReason> {
        let queue = self.0.queue.lock();
        self.0.full(&queue, 1, false)
    }

    /// Whether somebody deleted or moved the files while they were open. Only reserved records are accepted then.
    pub fn is_deleted(&self) -> bool {
        self.0.queue.lock().is_deleted
    }

    /// Duration of the running disk operation. A node with a slow disk should report it.
    pub fn running_call(&self) -> Option<Duration> {
        self.0.metrics.running_call()
    }

    /// Rejects new records, writes queued ones, syncs in all modes and unlocks the directory. The owner must keep
    /// receiving outcomes meanwhile.
    ///
    /// # Cancel safety
    /// The log closes even if the future is dropped.
    pub async fn close(&self) {
        self.0.close();
        let mut ended = self.0.ended.subscribe();
        // The sender lives as long as `self`.
        drop(ended.wait_for(|ended| *ended).await);
    }
}

impl<T> Outcomes<T> {
    /// Next outcomes, or `None` after the last ones of a closed log.
    ///
    /// # Cancel safety
    /// A dropped future loses nothing.
    pub async fn next(&mut self) -> Option<Vec<Outcome<T>>> {
        self.0.recv().await
    }
}

impl<T> Shared<T> {
    fn admit(&self, queue: &Queue<T>, bytes: usize, is_reserved: bool) -> Result<(), AppendError> {
        if queue.closed {
            return Err(AppendError::Closed);
        }
        if queue.is_deleted && !is_reserved {
            return Err(AppendError::Deleted);
        }
        if bytes > MAX_RECORD_BYTES {
            return Err(AppendError::TooLarge { bytes });
        }
        if let Some(full) = self.full(queue, bytes, is_reserved) {
            return Err(AppendError::Full(full));
        }
        let too_many = queue.records >= self.settings.queue_records;
        // An empty queue accepts a record of any length.
        let too_much = queue.records > 0 && queue.bytes + bytes as u64 > self.settings.queue_bytes;
        if too_many || too_much {
            return Err(AppendError::Busy { bytes: queue.bytes, records: queue.records });
        }
        Ok(())
    }

    fn full(&self, queue: &Queue<T>, bytes: usize, is_reserved: bool) -> Option<FullReason> {
        if !is_reserved && queue.disk_full.is_some() {
            return queue.disk_full;
        }
        let limit = self.settings.budget_limit(is_reserved)?;
        let used = queue.used() + queue.bytes;
        (used + bytes as u64 > limit).then_some(FullReason::Budget { used, limit })
    }

    pub(crate) fn requests(&self) -> Requests {
        self.queue.lock().requests
    }

    /// Rejects new records from now on.
    pub(crate) fn close(&self) {
        self.queue.lock().closed = true;
        self.wake.notify_one();
    }

    /// The next batch. Empty if no record is queued.
    pub(crate) fn take(&self) -> Batch<T> {
        let mut queue = self.queue.lock();
        let mut batch = Batch {
            records: Vec::new(),
            tokens: Vec::new(),
            has_reserved: false,
            bytes: 0,
            closed: queue.closed,
        };
        while let Some(waiting) = queue.waiting.front() {
            let bytes = frame_bytes(&waiting.record);
            let many = batch.records.len() >= BATCH_RECORDS || batch.bytes + bytes > BATCH_BYTES;
            if many && !batch.records.is_empty() {
                break;
            }
            let Some(QueuedRecord { record, token, is_reserved }) = queue.waiting.pop_front() else { break };
            batch.records.push(record);
            batch.tokens.push((token, is_reserved));
            batch.has_reserved |= is_reserved;
            batch.bytes += bytes;
        }
        batch
    }

    /// Removes a written or rejected batch from the queue's totals.
    pub(crate) fn finish_batch(&self, bytes: u64, records: usize, writer: &Writer) {
        let mut queue = self.queue.lock();
        queue.bytes -= bytes;
        queue.records -= records;
        self.metrics.waiting.set(to_gauge(queue.bytes));
        drop(queue);
        self.update(writer);
    }

    /// Publishes the state of the writer.
    pub(crate) fn update(&self, writer: &Writer) {
        let files = writer.files();
        let mut queue = self.queue.lock();
        queue.files = files;
        queue.disk_full = writer.full();
        queue.is_deleted = writer.is_deleted();
        self.metrics.files.set(to_gauge(queue.files.len() as u64));
        self.metrics.size.set(to_gauge(queue.used()));
    }

    /// Called when the writer has ended.
    pub(crate) fn end(&self) {
        let mut queue = self.queue.lock();
        queue.closed = true;
        let waiting = std::mem::take(&mut queue.waiting);
        drop(queue);
        // Dropping a token can run any code, so the lock is released first.
        drop(waiting);
        self.ended.send_replace(true);
    }
}

impl<T> Queue<T> {
    fn used(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }
}

impl<T> Batch<T> {
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }
}

fn frame_bytes(record: &Bytes) -> u64 {
    (HEADER_BYTES + record.len()) as u64
}

fn to_gauge(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

impl<T> Clone for Log<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> fmt::Debug for Log<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log").field("settings", &self.0.settings).finish_non_exhaustive()
    }
}
