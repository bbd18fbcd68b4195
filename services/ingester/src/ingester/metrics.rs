//! All metrics of the ingester. They are registered when the process starts, before the log is replayed.

use larch_telemetry::{Gauge, Registry, Spec};
use larch_types::TenantId;

use crate::cluster::ClusterMetrics;
use crate::flush::FlushMetrics;
use crate::replay::ReplayMetrics;
use crate::seal::SealMetrics;
use crate::upload::UploadMetrics;
use crate::write::WriteMetrics;

#[derive(Clone)]
pub(crate) struct Metrics {
    pub(crate) write: WriteMetrics,
    pub(crate) flush: FlushMetrics,
    pub(crate) seal: SealMetrics,
    pub(crate) upload: UploadMetrics,
    pub(crate) replay: ReplayMetrics,
    pub(crate) lifecycle: LifecycleMetrics,
    pub(crate) cluster: ClusterMetrics,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let replay = ReplayMetrics::new(registry);
        Self {
            write: WriteMetrics::new(registry, replay.unreadable_records.clone()),
            flush: FlushMetrics::new(registry),
            seal: SealMetrics::new(registry),
            upload: UploadMetrics::new(registry),
            replay,
            lifecycle: LifecycleMetrics::new(registry),
            cluster: ClusterMetrics::new(registry),
        }
    }

    pub(crate) fn forget_tenant(&self, tenant: &TenantId) {
        self.write.forget_tenant(tenant);
        self.upload.forget_tenant(tenant);
    }
}

/// Gauges about the start and the stop of the ingester that Loki's dashboards read.
#[derive(Clone)]
pub(crate) struct LifecycleMetrics {
    is_limiting: Gauge,
    has_shutdown_marker: Gauge,
}

impl LifecycleMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let gauge = |name, help| registry.gauge(Spec { name, help, labels: [] }).with([]);
        gauge(
            "loki_ingester_not_owned_streams",
            "Always 0: distributors choose the ingester of a stream. Loki's dashboards read it.",
        );
        Self {
            is_limiting: gauge(
                "loki_ingester_limiter_enabled",
                "1 when pushes are accepted and checked against limits; 0 during the log replay.",
            ),
            has_shutdown_marker: gauge(
                "loki_ingester_shutdown_marker",
                "1 if the next shutdown flushes because of /ingester/prepare_shutdown.",
            ),
        }
    }

    /// Call it after the replay.
    pub(crate) fn set_limiting(&self) {
        self.is_limiting.set(1);
    }

    pub(crate) fn set_shutdown_marker(&self, is_set: bool) {
        self.has_shutdown_marker.set(i64::from(is_set));
    }
}
