//! All metrics of the ingester. They are registered when the process starts, before the log is replayed.

use larch_telemetry::Registry;
use larch_types::TenantId;

use crate::cluster::ClusterMetrics;
use crate::flush::FlushMetrics;
use crate::replay::ReplayMetrics;
use crate::seal::SealMetrics;
use crate::state_metrics::StateMetrics;
use crate::upload::UploadMetrics;
use crate::write::WriteMetrics;

#[derive(Clone)]
pub(crate) struct Metrics {
    pub(crate) write: WriteMetrics,
    pub(crate) flush: FlushMetrics,
    pub(crate) seal: SealMetrics,
    pub(crate) upload: UploadMetrics,
    pub(crate) replay: ReplayMetrics,
    pub(crate) state: StateMetrics,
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
            state: StateMetrics::new(registry),
            cluster: ClusterMetrics::new(registry),
        }
    }

    pub(crate) fn forget_tenant(&self, tenant: &TenantId) {
        self.write.forget_tenant(tenant);
        self.upload.forget_tenant(tenant);
    }
}
