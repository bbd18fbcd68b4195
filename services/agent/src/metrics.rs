//! Metrics of files, the ledger and the clients. Those that Promtail has keep their names.

use larch_telemetry::{Counter, DURATION_BUCKETS, Family, Gauge, Histogram, Registry, Spec};

/// Why bytes were never sent. Each has a series from the start, so that `increase()` sees the first loss.
const LOSS_REASONS: [&str; 5] = ["vanished", "truncated", "pinned", "no_labels", "removed_job"];
const MISSING_REASONS: [&str; 7] =
    ["vanished", "truncated", "unreadable", "unclear", "deleted", "emptied", "ended"];

#[derive(Clone)]
pub(crate) struct Metrics {
    pub(crate) read_bytes: Family<Gauge, 1>,
    pub(crate) file_bytes: Family<Gauge, 1>,
    pub(crate) lag_bytes: Family<Gauge, 1>,
    pub(crate) read_lines: Family<Counter, 1>,
    pub(crate) encoding_failures: Family<Counter, 1>,
    pub(crate) active_files: Gauge,
    pub(crate) active_targets: Gauge,
    pub(crate) failed_targets: Family<Counter, 1>,
    pub(crate) file_errors: Family<Counter, 1>,
    pub(crate) lost_bytes: Family<Counter, 1>,
    pub(crate) missing_files: Family<Counter, 1>,
    /// Files and directories that a drain has left unread. It is not exported.
    pub(crate) unread_files: Counter,
    pub(crate) pinned_bytes: Gauge,
    pub(crate) saved_bytes: Gauge,
    pub(crate) ledger_errors: Counter,
    pub(crate) clients: ClientMetrics,
}

#[derive(Clone)]
pub(crate) struct ClientMetrics {
    pub(crate) encoded_bytes: Family<Counter, 1>,
    pub(crate) sent_bytes: Family<Counter, 1>,
    pub(crate) sent_entries: Family<Counter, 1>,
    pub(crate) dropped_bytes: Family<Counter, 3>,
    pub(crate) dropped_entries: Family<Counter, 3>,
    pub(crate) mutated_bytes: Family<Counter, 3>,
    pub(crate) mutated_entries: Family<Counter, 3>,
    pub(crate) request_duration: Family<Histogram, 2>,
    pub(crate) retries: Family<Counter, 2>,
    pub(crate) blocked_lines: Family<Counter, 2>,
    pub(crate) unacked_bytes: Family<Gauge, 1>,
    pub(crate) parked_streams: Family<Gauge, 1>,
    /// Dropped and blocked lines of all clients and tenants. It is not exported.
    undelivered: Counter,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let path_gauge = |name, help| registry.gauge(Spec { name, help, labels: ["path"] });
        let path_counter = |name, help| registry.counter(Spec { name, help, labels: ["path"] });
        let by_reason = |name, help| registry.counter(Spec { name, help, labels: ["reason"] });
        let gauge = |name, help| registry.gauge(Spec { name, help, labels: [] }).with([]);
        let counter = |name, help| registry.counter(Spec { name, help, labels: [] }).with([]);
        let lost_bytes =
            by_reason("larch_agent_lost_bytes_total", "Bytes that were gone before they were sent.");
        for reason in LOSS_REASONS {
            lost_bytes.with([reason]);
        }
        let missing_files = by_reason(
            "larch_agent_missing_files_total",
            "Files that may have had lines that were never read.",
        );
        for reason in MISSING_REASONS {
            missing_files.with([reason]);
        }
        Self {
            read_bytes: path_gauge("promtail_read_bytes_total", "Offset up to which the file is read."),
            file_bytes: path_gauge("promtail_file_bytes_total", "Size of the file."),
            lag_bytes: path_gauge("larch_agent_lag_bytes", "Unread bytes of the file and its rotated files."),
            read_lines: path_counter("promtail_read_lines_total", "Lines read from the file."),
            encoding_failures: path_counter(
                "promtail_encoding_failures_total",
                "Blocks with invalid characters.",
            ),
            active_files: gauge("promtail_files_active_total", "Files that are being read."),
            active_targets: gauge(
                "promtail_targets_active_total",
                "Patterns of files that are being searched.",
            ),
            failed_targets: by_reason("promtail_targets_failed_total", "Targets that cannot be used."),
            file_errors: by_reason("larch_agent_file_errors_total", "Problems with files."),
            lost_bytes,
            missing_files,
            unread_files: Counter::default(),
            saved_bytes: gauge(
                "larch_agent_saved_bytes",
                "Unsent bytes of files that are copied to the state directory.",
            ),
            pinned_bytes: gauge("larch_agent_pinned_bytes", "Size of the deleted files that are kept open."),
            ledger_errors: counter(
                "larch_agent_ledger_errors_total",
                "Failed writes to the state directory.",
            ),
            clients: ClientMetrics::new(registry),
        }
    }

    /// Whether lines are known to be dropped, lost or left out.
    pub(crate) fn has_undelivered(&self) -> bool {
        self.clients.undelivered.get() > 0
            || self.unread_files.get() > 0
            || self.missing_files.with(["unreadable"]).get() > 0
            || LOSS_REASONS.into_iter().any(|reason| self.lost_bytes.with([reason]).get() > 0)
    }
}

impl ClientMetrics {
    fn new(registry: &Registry) -> Self {
        let by_host = |name, help| registry.counter(Spec { name, help, labels: ["host"] });
        let by_tenant = |name, help| registry.counter(Spec { name, help, labels: ["host", "tenant"] });
        let by_reason =
            |name, help| registry.counter(Spec { name, help, labels: ["host", "tenant", "reason"] });
        let gauge = |name, help| registry.gauge(Spec { name, help, labels: ["host"] });
        let duration = Spec {
            name: "promtail_request_duration_seconds",
            help: "Duration of pushes. The status is -1 without an answer.",
            labels: ["status_code", "host"],
        };
        Self {
            encoded_bytes: by_host("promtail_encoded_bytes_total", "Compressed bytes of all pushes."),
            sent_bytes: by_host("promtail_sent_bytes_total", "Compressed bytes of accepted pushes."),
            sent_entries: by_host("promtail_sent_entries_total", "Lines in accepted pushes."),
            dropped_bytes: by_reason("promtail_dropped_bytes_total", "Bytes that were refused or given up."),
            dropped_entries: by_reason(
                "promtail_dropped_entries_total",
                "Lines that were refused or given up.",
            ),
            mutated_bytes: by_reason("promtail_mutated_bytes_total", "Bytes that were cut off lines."),
            mutated_entries: by_reason("promtail_mutated_entries_total", "Lines that were cut."),
            request_duration: registry.histogram(duration, &DURATION_BUCKETS),
            retries: by_tenant("promtail_batch_retries_total", "Pushes that must be repeated."),
            blocked_lines: by_tenant(
                "larch_agent_blocked_lines_total",
                "Lines that the server blocked with status 260.",
            ),
            undelivered: Counter::default(),
            unacked_bytes: gauge("larch_agent_unacked_bytes", "Bytes that are read but not acknowledged."),
            parked_streams: gauge(
                "larch_agent_parked_streams",
                "Streams that wait because of a stream limit.",
            ),
        }
    }

    pub(crate) fn count_dropped(&self, labels: [&str; 3], entries: u64, bytes: u64) {
        self.dropped_entries.with(labels).add(entries);
        self.dropped_bytes.with(labels).add(bytes);
        self.undelivered.add(entries);
    }

    pub(crate) fn count_blocked(&self, labels: [&str; 2], entries: u64) {
        self.blocked_lines.with(labels).add(entries);
        self.undelivered.add(entries);
    }
}
