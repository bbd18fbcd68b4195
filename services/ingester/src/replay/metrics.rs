//! Metrics of the replay.

use larch_proto::WalPosition;
use larch_telemetry::{Counter, Family, FloatGauge, Gauge, Registry, Spec};
use larch_types::TenantId;

use crate::tenants::AppliedPush;

#[derive(Clone)]
pub(crate) struct ReplayMetrics {
    pub(super) active: Gauge,
    pub(super) flushing: Gauge,
    pub(super) memory: Gauge,
    pub(super) seconds: FloatGauge,
    pub(super) streams: Counter,
    rows: Counter,
    pub(super) bytes: Counter,
    duplicates: Counter,
    pub(super) files: Counter,
    pub(crate) unreadable_records: Counter,
    discarded: Family<Counter, 1>,
}

/// The only reason to discard logged rows. Limits do not apply: the rows were within them when they were pushed.
const INVALID_LABELS: &str = "invalid_labels";

impl ReplayMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let gauge = |name, help| registry.gauge(Spec { name, help, labels: [] }).with([]);
        let counter = |name, help| registry.counter(Spec { name, help, labels: [] }).with([]);
        let seconds = Spec {
            name: "loki_ingester_wal_replay_duration_seconds",
            help: "Duration of the log replay at the last start.",
            labels: [],
        };
        Self {
            active: gauge("loki_ingester_wal_replay_active", "1 while the log is replayed."),
            flushing: gauge(
                "loki_ingester_wal_replay_flushing",
                "1 while the replay flushes rows because they exceed its memory limit.",
            ),
            memory: gauge(
                "loki_ingester_wal_bytes_in_use",
                "Memory of the replayed rows; 0 after the replay.",
            ),
            seconds: registry.float_gauge(seconds).with([]),
            streams: counter("loki_ingester_wal_recovered_streams_total", "Streams replayed from the log."),
            rows: counter("loki_ingester_wal_recovered_entries_total", "Rows replayed from the log."),
            bytes: counter("loki_ingester_wal_recovered_bytes_total", "Bytes replayed from the log."),
            duplicates: counter(
                "loki_ingester_wal_duplicate_entries_total",
                "Replayed rows that the ingester had already.",
            ),
            files: counter(
                "loki_ingester_wal_recovered_chunks_total",
                "Segment files of an earlier process that were found at the start.",
            ),
            unreadable_records: counter(
                "larch_ingester_unreadable_records_total",
                "Log records with a valid checksum that cannot be decoded, or that have rows no segment can hold.",
            ),
            discarded: discarded(registry),
        }
    }

    /// `rows` is the number of rows in the push.
    pub(super) fn count_push(
        &self,
        tenant: &TenantId,
        position: WalPosition,
        rows: u64,
        outcome: &AppliedPush,
    ) {
        outcome.report_unfit(tenant, position, &self.unreadable_records);
        self.rows.add(rows - outcome.unfit);
        self.duplicates.add(outcome.duplicates.iter().map(|of_stream| of_stream.rows).sum());
    }

    /// Counts rows of a stream with invalid labels.
    pub(super) fn count_discarded(&self, rows: u64) {
        self.discarded.with([INVALID_LABELS]).add(rows);
    }
}

fn discarded(registry: &Registry) -> Family<Counter, 1> {
    let discarded = registry.counter(Spec {
        name: "loki_ingester_wal_discarded_samples_total",
        help: "Logged rows that could not be replayed. Rows of records that cannot be decoded are not counted.",
        labels: ["reason"],
    });
    // The series starts at 0, so that Prometheus sees the first row as an increase.
    discarded.with([INVALID_LABELS]);
    discarded
}
