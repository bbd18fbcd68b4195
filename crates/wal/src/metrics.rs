//! Metrics of a log.

use std::sync::Arc;
use std::time::Duration;

use larch_runtime::{Clock, Env};
use larch_telemetry::{Counter, Family, FloatGauge, Gauge, Histogram, Registry, Spec};
use larch_types::Monotonic;
use parking_lot::Mutex;

use crate::error::Step;
use crate::settings::SyncMode;

/// From a good NVMe disk to one that hangs.
const SYNC_BUCKETS: [f64; 13] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];

/// Create them before the log is opened, so that `/metrics` shows them from the start.
#[derive(Debug, Clone)]
pub struct LogMetrics {
    pub(crate) records: Counter,
    pub(crate) bytes: Counter,
    pub(crate) disk_full: Counter,
    pub(crate) disk_usage: FloatGauge,
    pub(crate) syncs: Histogram,
    pub(crate) files: Gauge,
    pub(crate) size: Gauge,
    pub(crate) waiting: Gauge,
    pub(crate) deleted: Gauge,
    corruptions: Family<Counter, 1>,
    failures: Family<Counter, 1>,
    sync_mode: Family<Gauge, 1>,
    running: Arc<RunningTimer>,
}

/// The start of the running disk operation.
#[derive(Debug)]
struct RunningTimer {
    clock: Arc<dyn Clock>,
    since: Mutex<Option<Monotonic>>,
}

/// Kinds of damage, as the label `type` has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Damage {
    /// Invalid bytes.
    Record,
    /// A missing file, or the missing end of one.
    Missing,
}

impl Damage {
    const fn name(self) -> &'static str {
        match self {
            Self::Record => "record",
            Self::Missing => "missing",
        }
    }
}

/// Metric names of one log. Each log has its own, because Loki's dashboards sum over all labels.
struct Names {
    records: &'static str,
    bytes: &'static str,
    disk_full: &'static str,
    disk_usage: &'static str,
    syncs: &'static str,
    files: &'static str,
    size: &'static str,
    waiting: &'static str,
    deleted: &'static str,
    running: &'static str,
    corruptions: &'static str,
    failures: &'static str,
    sync_mode: &'static str,
}

const MAIN: Names = Names {
    records: "loki_ingester_wal_records_logged_total",
    bytes: "loki_ingester_wal_logged_bytes_total",
    disk_full: "loki_ingester_wal_disk_full_failures_total",
    disk_usage: "loki_ingester_wal_disk_usage_percent",
    syncs: "larch_wal_sync_duration_seconds",
    files: "larch_wal_files",
    size: "larch_wal_size_bytes",
    waiting: "larch_wal_waiting_bytes",
    deleted: "larch_wal_deleted",
    running: "larch_wal_running_call_seconds",
    corruptions: "loki_ingester_wal_corruptions_total",
    failures: "larch_wal_failures_total",
    sync_mode: "larch_wal_sync_mode",
};

/// A macro, because names must be constants.
macro_rules! names_with_prefix {
    ($prefix:literal) => {
        Names {
            records: concat!($prefix, "records_total"),
            bytes: concat!($prefix, "written_bytes_total"),
            disk_full: concat!($prefix, "disk_full_failures_total"),
            disk_usage: concat!($prefix, "disk_usage_ratio"),
            syncs: concat!($prefix, "sync_duration_seconds"),
            files: concat!($prefix, "files"),
            size: concat!($prefix, "bytes"),
            waiting: concat!($prefix, "waiting_bytes"),
            deleted: concat!($prefix, "deleted"),
            running: concat!($prefix, "running_call_seconds"),
            corruptions: concat!($prefix, "corruptions_total"),
            failures: concat!($prefix, "failures_total"),
            sync_mode: concat!($prefix, "sync_mode"),
        }
    };
}

impl LogMetrics {
    /// Metrics of the ingester's main log.
    pub fn new(registry: &Registry, env: &Env) -> Self {
        Self::named(&MAIN, registry, env)
    }

    /// Metrics of the ingester's backup log.
    pub fn of_backups(registry: &Registry, env: &Env) -> Self {
        Self::named(&names_with_prefix!("larch_ingester_backup_log_"), registry, env)
    }

    /// Metrics of the ruler's log of samples.
    pub fn of_ruler(registry: &Registry, env: &Env) -> Self {
        Self::named(&names_with_prefix!("larch_ruler_wal_"), registry, env)
    }

    fn named(names: &Names, registry: &Registry, env: &Env) -> Self {
        let plain = |name, help| Spec { name, help, labels: [] };
        let labeled = |name, label, help| Spec { name, help, labels: [label] };
        let counter = |name, help| registry.counter(plain(name, help)).with([]);
        let gauge = |name, help| registry.gauge(plain(name, help)).with([]);
        let running = Arc::new(RunningTimer { clock: Arc::clone(&env.clock), since: Mutex::default() });
        let shown = Arc::clone(&running);
        let running_seconds = move || vec![([], shown.time().unwrap_or_default().as_secs_f64())];
        registry.gauge_fn(plain(names.running, RUNNING), running_seconds);
        let corruptions = registry.counter(labeled(names.corruptions, "type", CORRUPTIONS));
        let failures = registry.counter(labeled(names.failures, "operation", FAILURES));
        // With a 0 at the start, `increase()` sees the first one.
        for damage in [Damage::Record, Damage::Missing] {
            corruptions.with([damage.name()]);
        }
        for step in [Step::Begin, Step::Write, Step::Sync, Step::Remove] {
            failures.with([step.name()]);
        }
        Self {
            records: counter(names.records, RECORDS),
            bytes: counter(names.bytes, BYTES),
            disk_full: counter(names.disk_full, DISK_FULL),
            disk_usage: registry.float_gauge(plain(names.disk_usage, DISK_USAGE)).with([]),
            syncs: registry.histogram(plain(names.syncs, SYNCS), &SYNC_BUCKETS).with([]),
            files: gauge(names.files, FILES),
            size: gauge(names.size, SIZE),
            waiting: gauge(names.waiting, WAITING),
            deleted: gauge(names.deleted, DELETED),
            corruptions,
            failures,
            sync_mode: registry.gauge(labeled(names.sync_mode, "mode", SYNC_MODE)),
            running,
        }
    }

    pub(crate) fn count_damage(&self, damage: Damage) {
        self.corruptions.with([damage.name()]).inc();
    }

    pub(crate) fn count_failure(&self, step: Step) {
        self.failures.with([step.name()]).inc();
    }

    pub(crate) fn show_sync_mode(&self, mode: SyncMode) {
        self.sync_mode.with([mode.name()]).set(1);
    }

    /// A disk operation runs until the guard is dropped.
    pub(crate) fn start_call(&self) -> RunningCall {
        *self.running.since.lock() = Some(self.running.clock.monotonic());
        RunningCall(Arc::clone(&self.running))
    }

    pub(crate) fn running_call(&self) -> Option<Duration> {
        self.running.time()
    }
}

pub(crate) struct RunningCall(Arc<RunningTimer>);

impl Drop for RunningCall {
    fn drop(&mut self) {
        *self.0.since.lock() = None;
    }
}

impl RunningTimer {
    fn time(&self) -> Option<Duration> {
        let since = *self.since.lock();
        since.map(|since| self.clock.monotonic().since(since))
    }
}

// Help texts.
const RECORDS: &str = "Records written to the write-ahead log.";
const BYTES: &str = "Bytes written to the write-ahead log.";
const DISK_FULL: &str = "Writes to the write-ahead log that failed because the disk was full.";
const DISK_USAGE: &str = "Used fraction of the disk with the write-ahead log, from 0 to 1.";
const SYNCS: &str = "Duration of syncs of the write-ahead log.";
const FILES: &str = "Files of the write-ahead log.";
const SIZE: &str = "Size of all files of the write-ahead log.";
const WAITING: &str = "Bytes that are queued for the write-ahead log.";
const DELETED: &str =
    "1 if the write-ahead log was deleted or moved while the process is running. Writes are rejected then.";
const RUNNING: &str = "Duration of the running disk operation of the write-ahead log; 0 if none is running.";
const CORRUPTIONS: &str = "Damaged or missing parts of the write-ahead log that replay skipped.";
const FAILURES: &str = "Failed disk operations of the write-ahead log.";
const SYNC_MODE: &str = "1 for the sync mode of the write-ahead log.";
