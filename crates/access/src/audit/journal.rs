//! The bounded queue of records, and the task that writes them to the disk in batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use larch_runtime::Env;
use larch_telemetry::{Counter, Family, Gauge, Registry, Spec, Throttle};
use larch_types::ByteSize;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tracing::error;

use super::allowance::Allowances;
use super::record::Record;
use super::spool::Spool;
use super::tenant::TenantFeed;

/// About 10,000 usual records.
const MAX_QUEUE_BYTES: u64 = 8 << 20;
/// The fields that the chain adds to a record, roughly.
const CHAIN_BYTES: u64 = 256;
/// A healthy disk syncs within a second.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);
const LOG_EVERY: Duration = Duration::from_mins(1);

const WRITTEN: Spec<0> = Spec {
    name: "larch_audit_records_total",
    help: "Records that were written to the audit log.",
    labels: [],
};
const DROPPED: Spec<1> = Spec {
    name: "larch_audit_dropped_records_total",
    help: "Records that the audit log lacks. The reason is `queue_full`, `disk_full` or `disk_error`.",
    labels: ["reason"],
};
const WAITING: Spec<0> = Spec {
    name: "larch_audit_waiting_bytes",
    help: "Size of the audit records on the disk that are not uploaded to the object store yet.",
    labels: [],
};

/// Decides how much of the queue and the disk a record may fill, so that a flood of reads blocks no change, and no tenant
/// can block a shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rank {
    Read,
    Change,
    Admin,
}

#[derive(Debug, Clone, thiserror::Error)]
enum Loss {
    #[error("the disk is too slow for the audit log")]
    QueueFull,
    #[error("access.audit.max_disk_size is used up by records that the object store has not taken yet")]
    DiskFull,
    #[error("cannot write to access.audit.directory: {0}")]
    Disk(String),
}

pub(super) struct Journal {
    env: Env,
    spool: Mutex<Spool>,
    max_disk_bytes: u64,
    feed: Option<Arc<TenantFeed>>,
    queue: Mutex<Queue>,
    pub(super) allowances: Allowances,
    has_work: Notify,
    /// Wakes the upload after the record of a change.
    pub(super) has_change: Notify,
    /// Dropped records that the chain does not mention yet.
    unreported: AtomicU64,
    throttle: Throttle,
    written: Counter,
    dropped: Family<Counter, 1>,
    waiting: Gauge,
}

#[derive(Default)]
struct Queue {
    entries: Vec<Entry>,
    bytes: u64,
}

struct Entry {
    json: String,
    rank: Rank,
    synced: Option<oneshot::Sender<Result<(), Loss>>>,
}

impl Rank {
    fn share_of(self, bytes: u64) -> u64 {
        match self {
            Self::Read => bytes / 4 * 3,
            Self::Change => bytes / 8 * 7,
            Self::Admin => bytes,
        }
    }
}

impl Loss {
    fn label(&self) -> &'static str {
        match self {
            Self::QueueFull => "queue_full",
            Self::DiskFull => "disk_full",
            Self::Disk(_) => "disk_error",
        }
    }
}

impl Entry {
    fn bytes(&self) -> u64 {
        self.json.len() as u64 + CHAIN_BYTES
    }
}

impl Journal {
    pub(super) fn declare(metrics: &Registry) {
        metrics.counter(WRITTEN);
        metrics.counter(DROPPED);
        metrics.gauge(WAITING);
    }

    pub(super) fn new(
        env: &Env,
        metrics: &Registry,
        spool: Spool,
        max_disk: ByteSize,
        feed: Option<Arc<TenantFeed>>,
    ) -> Self {
        let dropped = metrics.counter(DROPPED);
        // An alert on an increase needs a series that begins at 0.
        for loss in [Loss::QueueFull, Loss::DiskFull, Loss::Disk(String::new())] {
            dropped.with([loss.label()]);
        }
        Self {
            env: env.clone(),
            spool: Mutex::new(spool),
            max_disk_bytes: max_disk.as_u64(),
            feed,
            queue: Mutex::default(),
            allowances: Allowances::default(),
            has_work: Notify::new(),
            has_change: Notify::new(),
            unreported: AtomicU64::new(0),
            throttle: Throttle::new(1, LOG_EVERY),
            written: metrics.counter(WRITTEN).with([]),
            dropped,
            waiting: metrics.gauge(WAITING).with([]),
        }
    }

    /// Never waits. A record without room is dropped and counted.
    pub(super) fn add(&self, record: &Record, rank: Rank) {
        self.enqueue(self.entry(record, rank, None));
    }

    /// Returns once the record and all before it are durable. After an error, the record may still be written.
    pub(super) async fn add_synced(&self, record: &Record, rank: Rank) -> Result<(), String> {
        let (sender, receiver) = oneshot::channel();
        self.enqueue(self.entry(record, rank, Some(sender)));
        let Ok(Ok(result)) = tokio::time::timeout(SYNC_TIMEOUT, receiver).await else {
            let reason = format!("the disk has not synced the audit log within {SYNC_TIMEOUT:?}");
            self.complain(&reason);
            return Err(reason);
        };
        result.map_err(|loss| loss.to_string())
    }

    /// Ends the chain. The record counts the drops that no other one has had room for.
    pub(super) async fn add_last(&self) -> Result<(), String> {
        let count = Some(self.unreported.swap(0, Ordering::Relaxed)).filter(|count| *count > 0);
        self.add_synced(&Record { count, ..Record::of_event("stop", self.env.clock.now()) }, Rank::Admin)
            .await
    }

    /// Writes records until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        loop {
            self.has_work.notified().await;
            let batch = std::mem::take(&mut *self.queue.lock()).entries;
            let journal = Arc::clone(&self);
            // After a panic, those who wait see their channel closed.
            drop(self.env.compute(move || journal.write(batch)).await);
        }
    }

    /// Runs blocking work on the files, between two writes.
    pub(super) async fn with_spool<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&mut Spool) -> T + Send + 'static,
    ) -> Result<T, String> {
        let journal = Arc::clone(self);
        self.env.compute(move || work(&mut journal.spool.lock())).await.map_err(|error| error.to_string())
    }

    /// Updates the metric, and reports earlier drops if there is room now.
    pub(super) fn wake(&self) {
        self.has_work.notify_one();
    }

    fn entry(&self, record: &Record, rank: Rank, synced: Option<oneshot::Sender<Result<(), Loss>>>) -> Entry {
        let entry = Entry { json: record.to_json(), rank, synced };
        self.allowances.charge_record(&record.caller, entry.bytes() as usize);
        entry
    }

    fn enqueue(&self, entry: Entry) {
        let mut queue = self.queue.lock();
        if queue.bytes + entry.bytes() > entry.rank.share_of(MAX_QUEUE_BYTES) {
            drop(queue);
            return self.finish(entry, Err(Loss::QueueFull));
        }
        queue.bytes += entry.bytes();
        queue.entries.push(entry);
        drop(queue);
        self.wake();
    }

    fn write(&self, batch: Vec<Entry>) {
        let mut spool = self.spool.lock();
        let mut used = spool.used();
        let mut accepted = Vec::new();
        for entry in batch {
            if used + entry.bytes() > entry.rank.share_of(self.max_disk_bytes) {
                self.finish(entry, Err(Loss::DiskFull));
                continue;
            }
            used += entry.bytes();
            accepted.push(entry);
        }
        // While reads are dropped, one report for each would use up the room of changes.
        let has_room = used < Rank::Read.share_of(self.max_disk_bytes);
        let lost = if has_room { self.unreported.swap(0, Ordering::Relaxed) } else { 0 };
        let report =
            || Record { count: Some(lost), ..Record::of_event("dropped", self.env.clock.now()) }.to_json();
        let report = (lost > 0).then(report);

        let records: Vec<&str> =
            report.as_deref().into_iter().chain(accepted.iter().map(|entry| entry.json.as_str())).collect();
        let syncs = accepted.iter().any(|entry| entry.rank != Rank::Read);
        let lines = if records.is_empty() { Ok(Vec::new()) } else { spool.append(&records, syncs) };
        self.waiting.set(i64::try_from(spool.used()).unwrap_or(i64::MAX));
        drop(spool);

        let result =
            lines.map(|lines| self.publish(lines, syncs)).map_err(|error| Loss::Disk(error.to_string()));
        if result.is_err() {
            self.unreported.fetch_add(lost, Ordering::Relaxed);
        }
        for entry in accepted {
            self.finish(entry, result.clone());
        }
    }

    fn publish(&self, lines: Vec<String>, has_change: bool) {
        self.written.add(lines.len() as u64);
        if has_change {
            self.has_change.notify_one();
        }
        if let Some(feed) = &self.feed {
            feed.add(lines);
        }
    }

    fn finish(&self, entry: Entry, result: Result<(), Loss>) {
        if let Err(loss) = &result {
            self.dropped.with([loss.label()]).inc();
            self.unreported.fetch_add(1, Ordering::Relaxed);
            self.complain(loss);
        }
        if let Some(synced) = entry.synced {
            drop(synced.send(result));
        }
    }

    fn complain(&self, reason: &dyn std::fmt::Display) {
        if self.throttle.admit(self.env.clock.monotonic()).is_some() {
            error!(%reason, "the audit log drops records, and refuses changes that it cannot record");
        }
    }
}
