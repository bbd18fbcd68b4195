//! Bounded queue of the records that wait for the writer, and the writer's last known state.

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::error::{AppendError, FullReason};
use crate::frame::{HEADER_BYTES, MAX_RECORD_BYTES};
use crate::metrics::LogMetrics;
use crate::position::Position;
use crate::settings::LogSettings;
use crate::writer::{LogFile, Requests, Writer};

/// Bounds of a batch, whose records are written and synced together. Larger batches would delay their first record.
const BATCH_BYTES: u64 = 8 << 20;
const BATCH_RECORDS: usize = 8192;

/// Token of an appended record, and its position or the reason for its rejection.
pub type Outcome<T> = (T, Result<Position, AppendError>);

/// Connects the handles of a log with its writer task.
pub(crate) struct Shared<T> {
    pub(crate) settings: LogSettings,
    pub(crate) metrics: LogMetrics,
    /// The holder must not await.
    pub(crate) queue: Mutex<Queue<T>>,
    pub(crate) wake: Notify,
    pub(crate) ended: watch::Sender<bool>,
}

pub(crate) struct Queue<T> {
    waiting: VecDeque<QueuedRecord<T>>,
    /// Size and number of the records that are queued or being written.
    bytes: u64,
    records: usize,
    closed: bool,
    pub(crate) requests: Requests,
    pub(crate) files: Vec<LogFile>,
    disk_full: Option<FullReason>,
    pub(crate) is_deleted: bool,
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
    pub(crate) bytes: u64,
    /// The log accepts no more records.
    pub(crate) closed: bool,
}

impl<T> Shared<T> {
    pub(crate) fn new(settings: LogSettings, metrics: LogMetrics) -> Self {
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
        Self {
            settings,
            metrics,
            queue: Mutex::new(queue),
            wake: Notify::new(),
            ended: watch::Sender::new(false),
        }
    }

    pub(crate) fn enqueue(&self, record: Bytes, token: T, is_reserved: bool) -> Result<(), (AppendError, T)> {
        let mut queue = self.queue.lock();
        if let Err(error) = self.admit(&queue, record.len(), is_reserved) {
            return Err((error, token));
        }
        queue.bytes += frame_bytes(&record);
        queue.records += 1;
        self.metrics.waiting.set(to_gauge(queue.bytes));
        queue.waiting.push_back(QueuedRecord { record, token, is_reserved });
        drop(queue);
        self.wake.notify_one();
        Ok(())
    }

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

    pub(crate) fn full(&self, queue: &Queue<T>, bytes: usize, is_reserved: bool) -> Option<FullReason> {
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
    pub(crate) fn used(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }
}

fn frame_bytes(record: &Bytes) -> u64 {
    (HEADER_BYTES + record.len()) as u64
}

fn to_gauge(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
