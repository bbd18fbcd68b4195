//! Metrics of flushes. Loki's dashboards read them.
//!
//! Loki keeps a chunk for each stream; Larch flushes all rows of a tenant together into segment files. A *chunk* in
//! Loki's names is therefore a flush or one of its files. A *checkpoint* is a flush too: both let the log delete old
//! files.

use std::sync::Arc;
use std::time::Duration;

use larch_segment::{ArenaUsage, Totals};
use larch_telemetry::{Counter, Family, Histogram, Registry, Spec, Summary};
use larch_types::Timestamp;

use crate::segment_file::SegmentFile;
use crate::tenants::rows::FLUSH_BYTES;

/// Why a tenant is flushed. The labels are Loki's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushReason {
    /// The tenant has enough rows for a segment, or memory is short.
    Full,
    MaxAge,
    /// A client asked for it, or the rows keep an old log file.
    Forced,
}

/// One finished flush.
pub(super) struct FlushResult<'a> {
    pub(super) reason: FlushReason,
    pub(super) rows: ArenaUsage,
    pub(super) files: &'a [Arc<SegmentFile>],
    pub(super) took: Duration,
}

#[derive(Clone)]
pub(crate) struct FlushMetrics {
    pub(crate) flushes: Counter,
    pub(crate) failures: Counter,
    pub(crate) checkpoints: CheckpointMetrics,
    /// Bytes of log records that were copied to the end of the log.
    pub(crate) copied_bytes: Counter,
    reasons: Family<Counter, 1>,
    files: Counter,
    utilization: Histogram,
    rows: Histogram,
    age: Histogram,
    hours: Histogram,
    chunks_per_file: Histogram,
    rows_per_file: Histogram,
    streams_per_file: Histogram,
    compression: Histogram,
    duration: Histogram,
}

#[derive(Clone)]
pub(crate) struct CheckpointMetrics {
    pub(crate) started: Counter,
    pub(crate) failed: Counter,
    bytes: Counter,
    duration: Summary,
}

impl FlushReason {
    const fn label(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::MaxAge => "max_age",
            Self::Forced => "forced",
        }
    }
}

/// Loki's buckets, and more up to the rows of a full flush: Loki's chunks have only one stream.
const ROWS: [f64; 14] = [
    200.0,
    400.0,
    800.0,
    1600.0,
    3200.0,
    6400.0,
    12_800.0,
    25_600.0,
    51_200.0,
    102_400.0,
    204_800.0,
    409_600.0,
    819_200.0,
    1_638_400.0,
];
const AGES: [f64; 10] = [60.0, 300.0, 600.0, 1800.0, 3600.0, 7200.0, 14_400.0, 36_000.0, 43_200.0, 57_600.0];
const HOURS: [f64; 8] = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0];
const CHUNKS: [f64; 6] = [5.0, 10.0, 20.0, 40.0, 80.0, 160.0];
const ROWS_PER_FILE: [f64; 9] =
    [4096.0, 6144.0, 8192.0, 10_240.0, 12_288.0, 14_336.0, 65_536.0, 262_144.0, 1_048_576.0];
const STREAMS_PER_FILE: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 64.0, 256.0, 1024.0, 4096.0, 16_384.0];
const RATIOS: [f64; 10] = [0.75, 2.75, 4.75, 6.75, 8.75, 10.75, 12.75, 14.75, 16.75, 18.75];
const SECONDS: [f64; 6] = [0.01, 0.04, 0.16, 0.64, 2.56, 10.24];
const SHARES: [f64; 6] = [0.0, 0.2, 0.4, 0.6, 0.8, 1.0];

impl FlushMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.counter(Spec { name, help, labels: [] }).with([]);
        let histogram =
            |name, help, bounds: &[f64]| registry.histogram(Spec { name, help, labels: [] }, bounds).with([]);
        Self {
            flushes: counter(
                "larch_ingester_flushes_total",
                "Flushes of a tenant's rows into segment files.",
            ),
            failures: counter("larch_ingester_failed_flushes_total", "Failed flushes; they are repeated."),
            checkpoints: CheckpointMetrics::new(registry),
            copied_bytes: counter(
                "larch_ingester_copied_forward_bytes_total",
                "Bytes of log records that were copied to the end of the log, so that an old log file could be deleted.",
            ),
            reasons: reasons(registry),
            files: counter("loki_ingester_chunks_created_total", "Segment files written by flushes."),
            utilization: histogram(
                "loki_ingester_chunk_utilization",
                "Flushed bytes as a share of the size at which a tenant is flushed at the latest.",
                &SHARES,
            ),
            rows: histogram("loki_ingester_chunk_entries", "Rows of a flush.", &ROWS),
            age: histogram(
                "loki_ingester_chunk_age_seconds",
                "Age of the oldest row of a flush, by its timestamp.",
                &AGES,
            ),
            hours: histogram(
                "loki_ingester_chunk_bounds_hours",
                "Hours between the oldest and the newest row of a flush.",
                &HOURS,
            ),
            chunks_per_file: histogram(
                "loki_ingester_blocks_per_chunk",
                "Column groups of a flushed segment file.",
                &CHUNKS,
            ),
            rows_per_file: histogram(
                "loki_ingester_samples_per_chunk",
                "Rows of a flushed segment file.",
                &ROWS_PER_FILE,
            ),
            streams_per_file: histogram(
                "loki_chunk_store_index_entries_per_chunk",
                "Streams in the index of a flushed segment file.",
                &STREAMS_PER_FILE,
            ),
            compression: histogram(
                "loki_ingester_chunk_compression_ratio",
                "Raw bytes of the flushed rows divided by the bytes of their segment files.",
                &RATIOS,
            ),
            duration: histogram("loki_ingester_chunk_encode_time_seconds", "Duration of a flush.", &SECONDS),
        }
    }

    pub(super) fn count_file(&self, totals: &Totals) {
        self.chunks_per_file.observe(f64::from(totals.chunks));
        self.rows_per_file.observe(totals.rows as f64);
        self.streams_per_file.observe(f64::from(totals.streams));
    }

    pub(super) fn count_flush(&self, flush: &FlushResult<'_>, now: Timestamp) {
        let bytes = flush.files.iter().map(|file| file.bytes).sum::<u64>();
        self.flushes.inc();
        self.checkpoints.count(bytes, flush.took);
        self.duration.observe_duration(flush.took);
        self.reasons.with([flush.reason.label()]).inc();
        self.files.add(flush.files.len() as u64);
        self.utilization.observe((flush.rows.raw_bytes as f64 / FLUSH_BYTES as f64).min(1.0));
        self.rows.observe(flush.rows.rows as f64);
        if let Some((first, last)) = flush.rows.times {
            self.age.observe(now.since(first).as_secs_f64().max(0.0));
            self.hours.observe(last.since(first).as_secs_f64() / 3600.0);
        }
        if bytes > 0 {
            self.compression.observe(flush.rows.raw_bytes as f64 / bytes as f64);
        }
    }
}

/// Loki's quantiles.
const QUANTILES: [f64; 3] = [0.5, 0.9, 0.99];

/// Loki's quantiles cover ten minutes. A busy node flushes 256 times in about that time.
const WINDOW: usize = 256;

impl CheckpointMetrics {
    fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.counter(Spec { name, help, labels: [] }).with([]);
        let duration = Spec {
            name: "loki_ingester_checkpoint_duration_seconds",
            help: "Duration of a flush; the quantiles are of the latest 256.",
            labels: [],
        };
        Self {
            started: counter("loki_ingester_checkpoint_creations_total", "Flushes that were started."),
            failed: counter(
                "loki_ingester_checkpoint_creations_failed_total",
                "Failed flushes; they are repeated.",
            ),
            bytes: counter(
                "loki_ingester_checkpoint_logged_bytes_total",
                "Bytes of segment files written by flushes.",
            ),
            duration: registry.summary(duration, &QUANTILES, WINDOW),
        }
    }

    pub(crate) fn count(&self, bytes: u64, took: Duration) {
        self.bytes.add(bytes);
        self.duration.observe(took.as_secs_f64());
    }
}

/// Loki's reasons that do not occur here. Rows of a tenant are flushed together, so no single stream is idle or synced,
/// and streams do not change their owner.
const UNUSED_REASONS: [&str; 3] = ["idle", "synced", "not_owned"];

fn reasons(registry: &Registry) -> Family<Counter, 1> {
    let flushed = registry.counter(Spec {
        name: "loki_ingester_chunks_flushed_total",
        help: "Flushes of a tenant's rows into segment files, by reason; idle, synced and not_owned stay 0.",
        labels: ["reason"],
    });
    // Each series starts at 0, so that Prometheus sees the first flush as an increase.
    let reasons = [FlushReason::Full, FlushReason::MaxAge, FlushReason::Forced].map(FlushReason::label);
    for reason in reasons.into_iter().chain(UNUSED_REASONS) {
        flushed.with([reason]);
    }
    flushed
}
