//! Metrics of the compactor.

use std::time::Duration;

use larch_merge::RowCounts;
use larch_proto::SegmentEntry;
use larch_telemetry::{Counter, Family, FloatCounter, Gauge, Registry, Spec};
use larch_types::{Span, Timestamp};

#[derive(Clone)]
pub(crate) struct SweepMetrics {
    pub(crate) swept: Family<Counter, 1>,
    pub(crate) failures: Family<Counter, 1>,
    pub(crate) last_success: Gauge,
    pub(crate) unannounced: Gauge,
    pub(crate) tenants: Counter,
    pub(crate) partitions: Counter,
}

impl SweepMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self {
            swept: registry.counter(SWEPT),
            failures: registry.counter(FAILURES),
            last_success: registry.gauge(LAST_SUCCESS).with([]),
            unannounced: registry.gauge(UNANNOUNCED).with([]),
            tenants: registry.counter(TENANTS).with([]),
            partitions: registry.counter(PARTITIONS).with([]),
        }
    }
}

const SWEPT: Spec<1> = Spec {
    name: "larch_compactor_swept_objects_total",
    help: "Deleted unreferenced objects by kind.",
    labels: ["kind"],
};
const FAILURES: Spec<1> = Spec {
    name: "larch_compactor_sweep_failures_total",
    help: "Tenants and days that could not be swept, by reason.",
    labels: ["reason"],
};
const TENANTS: Spec<0> = Spec {
    name: "larch_compactor_sweep_listed_tenants_total",
    help: "Tenants whose objects were listed by sweeps.",
    labels: [],
};
const PARTITIONS: Spec<0> = Spec {
    name: "larch_compactor_sweep_examined_partitions_total",
    help: "Days whose catalog was read by sweeps, because objects changed or were old enough to delete.",
    labels: [],
};
const LAST_SUCCESS: Spec<0> = Spec {
    name: "larch_compactor_last_complete_sweep_timestamp_seconds",
    help: "Time of the last sweep of all tenants without failures.",
    labels: [],
};
const UNANNOUNCED: Spec<0> = Spec {
    name: "larch_compactor_unannounced_partitions",
    help: "Days with old segments that are missing from the catalog, as of the last sweep. Parts of the catalog may be lost.",
    labels: [],
};

/// Metrics of merging and retention. Loki's alerts and dashboards use the names that begin with `loki_`.
#[derive(Clone)]
pub(crate) struct CompactMetrics {
    pub(crate) backlog: Gauge,
    pub(crate) running_merges: Gauge,
    pub(crate) merge_memory: Gauge,
    pub(crate) failures: Family<Counter, 1>,
    pub(crate) day_indexes: Family<Counter, 1>,
    segments: Family<Counter, 1>,
    bytes: Family<Counter, 1>,
    rows: Family<Counter, 1>,
    seconds: FloatCounter,
    rounds: Family<Counter, 1>,
    round_seconds: Gauge,
    last_round: Gauge,
    last_retention: Gauge,
    is_running: Gauge,
    pub(crate) deleted_lines: Family<Counter, 1>,
    pub(crate) processed_deletes: Family<Counter, 1>,
    pending_deletes: Gauge,
    oldest_delete: Gauge,
}

impl CompactMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self {
            backlog: registry.gauge(BACKLOG).with([]),
            running_merges: registry.gauge(RUNNING_MERGES).with([]),
            merge_memory: registry.gauge(MERGE_MEMORY).with([]),
            failures: registry.counter(COMPACT_FAILURES),
            day_indexes: registry.counter(DAY_INDEXES),
            segments: registry.counter(SEGMENTS),
            bytes: registry.counter(BYTES),
            rows: registry.counter(ROWS),
            seconds: registry.float_counter(MERGE_SECONDS).with([]),
            rounds: registry.counter(ROUNDS),
            round_seconds: registry.gauge(ROUND_SECONDS).with([]),
            last_round: registry.gauge(LAST_ROUND).with([]),
            last_retention: registry.gauge(LAST_RETENTION).with([]),
            is_running: registry.gauge(RUNNING).with([]),
            deleted_lines: registry.counter(DELETED_LINES),
            processed_deletes: registry.counter(PROCESSED_DELETES),
            pending_deletes: registry.gauge(PENDING_DELETES).with([]),
            oldest_delete: registry.gauge(OLDEST_DELETE).with([]),
        }
    }

    pub(crate) fn count_merge(&self, inputs: &[SegmentEntry], written: u64, rows: RowCounts, took: Duration) {
        self.segments.with(["merged"]).add(inputs.len() as u64);
        self.bytes.with(["read"]).add(inputs.iter().map(|entry| entry.object_bytes).sum());
        self.bytes.with(["written"]).add(written);
        for (result, rows) in
            [("written", rows.written), ("duplicate", rows.duplicates), ("removed", rows.hidden)]
        {
            self.rows.with([result]).add(rows);
        }
        self.seconds.add(took.as_secs_f64());
    }

    /// Counts segments that were removed without being read.
    pub(crate) fn count_removed(&self, reason: &str, segments: &[SegmentEntry]) {
        self.segments.with([reason]).add(segments.len() as u64);
        self.bytes.with([reason]).add(segments.iter().map(|entry| entry.object_bytes).sum());
        self.rows.with(["removed"]).add(segments.iter().map(|entry| entry.rows).sum());
    }

    /// Shows whether this compactor is the first one. Loki has only one, and alerts if there are several.
    pub(crate) fn set_first(&self, is_first: bool) {
        self.is_running.set(i64::from(is_first));
    }

    /// Sets the number of unfinished delete requests, and the age of the oldest one.
    pub(crate) fn set_pending_deletes(&self, count: u64, oldest: Span) {
        self.pending_deletes.set(i64::try_from(count).unwrap_or(i64::MAX));
        self.oldest_delete.set(oldest.nanos() / 1_000_000_000);
    }

    pub(crate) fn finish_round(&self, has_succeeded: bool, now: Timestamp, took: Span) {
        self.rounds.with([if has_succeeded { "success" } else { "failure" }]).inc();
        self.round_seconds.set(took.nanos() / 1_000_000_000);
        if has_succeeded {
            self.last_round.set(now.nanos() / 1_000_000_000);
            self.last_retention.set(now.nanos() / 1_000_000_000);
        }
    }
}

const BACKLOG: Spec<0> = Spec {
    name: "larch_compactor_waiting_tenants",
    help: "Tenants whose segments were not completely merged yet in the current round.",
    labels: [],
};
const RUNNING_MERGES: Spec<0> =
    Spec { name: "larch_compactor_running_merges", help: "Merges in progress.", labels: [] };
const MERGE_MEMORY: Spec<0> = Spec {
    name: "larch_compactor_merge_memory_bytes",
    help: "Estimated memory of the merges in progress.",
    labels: [],
};
const COMPACT_FAILURES: Spec<1> = Spec {
    name: "larch_compactor_failures_total",
    help: "Tenants and days whose segments could not be merged or removed, by kind of error. With delete_request: rounds in which a tenant had requests that cannot be applied.",
    labels: ["reason"],
};
const DAY_INDEXES: Spec<1> = Spec {
    name: "larch_compactor_day_indexes_total",
    help: "Updates of day indexes: built, removed, or failed.",
    labels: ["result"],
};
const SEGMENTS: Spec<1> = Spec {
    name: "larch_compactor_segments_total",
    help: "Segments that were merged, or removed because all rows had expired (expired) or the store was full (full).",
    labels: ["action"],
};
const BYTES: Spec<1> = Spec {
    name: "larch_compactor_bytes_total",
    help: "Bytes of segments that merges read and wrote, and of segments that were removed.",
    labels: ["action"],
};
const ROWS: Spec<1> = Spec {
    name: "larch_compactor_rows_total",
    help: "Rows that merges wrote, duplicates that they dropped, and expired or deleted rows that were removed.",
    labels: ["result"],
};
const MERGE_SECONDS: Spec<0> =
    Spec { name: "larch_compactor_merge_seconds_total", help: "Duration of all merges.", labels: [] };
const ROUNDS: Spec<1> = Spec {
    name: "loki_boltdb_shipper_compact_tables_operation_total",
    help: "Compaction rounds over all tenants of this compactor.",
    labels: ["status"],
};
const ROUND_SECONDS: Spec<0> = Spec {
    name: "loki_boltdb_shipper_compact_tables_operation_duration_seconds",
    help: "Duration of the last compaction round.",
    labels: [],
};
const LAST_ROUND: Spec<0> = Spec {
    name: "loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds",
    help: "Time of the last compaction round without failures.",
    labels: [],
};
const LAST_RETENTION: Spec<0> = Spec {
    name: "loki_compactor_apply_retention_last_successful_run_timestamp_seconds",
    help: "Time of the last compaction round without failures. Each round applies retention, if it is enabled.",
    labels: [],
};
const RUNNING: Spec<0> = Spec {
    name: "loki_boltdb_shipper_compactor_running",
    help: "1 for the first of all compactors, 0 for the others.",
    labels: [],
};
const DELETED_LINES: Spec<1> = Spec {
    name: "loki_compactor_deleted_lines",
    help: "Lines that were removed because of delete requests.",
    labels: ["user"],
};
const PROCESSED_DELETES: Spec<1> = Spec {
    name: "loki_compactor_delete_requests_processed_total",
    help: "Finished delete requests.",
    labels: ["user"],
};
const PENDING_DELETES: Spec<0> = Spec {
    name: "loki_compactor_pending_delete_requests_count",
    help: "Delete requests that are not finished, as of the last compaction round.",
    labels: [],
};
const OLDEST_DELETE: Spec<0> = Spec {
    name: "loki_compactor_oldest_pending_delete_request_age_seconds",
    help: "Age of the oldest delete request that is not finished, as of the last compaction round.",
    labels: [],
};

pub(crate) const RECEIVED_DELETES: Spec<1> = Spec {
    name: "loki_compactor_delete_requests_received_total",
    help: "Accepted delete requests.",
    labels: ["user"],
};

/// Metrics of the verification of stored objects.
#[derive(Clone)]
pub(crate) struct VerifyMetrics {
    pub(crate) damaged: Gauge,
    pub(crate) bytes: Counter,
    pub(crate) last_success: Gauge,
}

impl VerifyMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self {
            damaged: registry.gauge(DAMAGED).with([]),
            bytes: registry.counter(VERIFIED_BYTES).with([]),
            last_success: registry.gauge(LAST_VERIFICATION).with([]),
        }
    }
}

const DAMAGED: Spec<0> = Spec {
    name: "larch_compactor_damaged_objects",
    help: "Missing or corrupt objects that this compactor has found since its start and that are not repaired yet.",
    labels: [],
};
const VERIFIED_BYTES: Spec<0> = Spec {
    name: "larch_compactor_verified_bytes_total",
    help: "Bytes of segments that were verified in the background.",
    labels: [],
};
const LAST_VERIFICATION: Spec<0> = Spec {
    name: "larch_compactor_last_complete_verification_timestamp_seconds",
    help: "Time at which this compactor last finished verifying all objects of its tenants.",
    labels: [],
};
