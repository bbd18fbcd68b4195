//! Metrics of remote write, with Loki's names.

use larch_telemetry::{Counter, Family, FloatGauge, Gauge, Registry, Spec};
use larch_types::TenantId;

#[derive(Debug, Clone)]
pub(super) struct RemoteMetrics {
    pub(super) ready: Family<Gauge, 1>,
    pub(super) appended: Family<Counter, 1>,
    pub(super) failed_appends: Family<Counter, 1>,
    disk: Family<Gauge, 1>,
    sent: Family<Counter, 3>,
    pending: Family<Gauge, 3>,
    failed: Family<Counter, 3>,
    dropped: Family<Counter, 3>,
    retried: Family<Counter, 3>,
    bytes: Family<Counter, 3>,
    highest: Family<FloatGauge, 1>,
    highest_sent: Family<FloatGauge, 3>,
}

/// Handles for one target.
#[derive(Debug, Clone)]
pub(super) struct TargetMetrics {
    pub(super) disk: Gauge,
    pub(super) sent: Counter,
    pub(super) pending: Gauge,
    pub(super) failed: Counter,
    pub(super) dropped: Counter,
    pub(super) retried: Counter,
    pub(super) bytes: Counter,
    pub(super) highest: FloatGauge,
    pub(super) highest_sent: FloatGauge,
}

impl RemoteMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let tenant = |name, help| Spec { name, help, labels: ["tenant"] };
        let target = |name, help| Spec { name, help, labels: ["tenant", "remote_name", "url"] };
        Self {
            ready: registry.gauge(tenant(
                "loki_ruler_wal_appender_ready",
                "1 if the samples of the tenant have a target.",
            )),
            appended: registry
                .counter(tenant("loki_ruler_wal_samples_appended_total", "Samples written to the log.")),
            failed_appends: registry.counter(tenant(
                "larch_ruler_wal_samples_lost_total",
                "Samples that could not be written to the log.",
            )),
            disk: registry
                .gauge(tenant("loki_ruler_wal_disk_size", "Size of the log, which all tenants share.")),
            sent: registry
                .counter(target("loki_ruler_wal_prometheus_remote_storage_samples_total", "Sent samples.")),
            pending: registry.gauge(target(
                "loki_ruler_wal_prometheus_remote_storage_samples_pending",
                "Samples that wait to be sent.",
            )),
            failed: registry.counter(target(
                "loki_ruler_wal_prometheus_remote_storage_samples_failed_total",
                "Samples that the target refused.",
            )),
            dropped: registry.counter(target(
                "loki_ruler_wal_prometheus_remote_storage_samples_dropped_total",
                "Samples that were dropped because too many waited.",
            )),
            retried: registry.counter(target(
                "loki_ruler_wal_prometheus_remote_storage_samples_retried_total",
                "Samples that were sent again after a failure.",
            )),
            bytes: registry.counter(target(
                "loki_ruler_wal_prometheus_remote_storage_bytes_total",
                "Size of the sent samples before compression.",
            )),
            highest: registry.float_gauge(tenant(
                "loki_ruler_wal_prometheus_remote_storage_highest_timestamp_in_seconds",
                "Time of the newest sample in the log.",
            )),
            highest_sent: registry.float_gauge(target(
                "loki_ruler_wal_prometheus_remote_storage_queue_highest_sent_timestamp_seconds",
                "Time of the newest sample that was sent.",
            )),
        }
    }

    pub(super) fn of(&self, tenant: &TenantId, name: &str, url: &str) -> TargetMetrics {
        let labels = [tenant.as_str(), name, url];
        TargetMetrics {
            disk: self.disk.with([tenant.as_str()]),
            sent: self.sent.with(labels),
            pending: self.pending.with(labels),
            failed: self.failed.with(labels),
            dropped: self.dropped.with(labels),
            retried: self.retried.with(labels),
            bytes: self.bytes.with(labels),
            highest: self.highest.with([tenant.as_str()]),
            highest_sent: self.highest_sent.with(labels),
        }
    }
}
