//! Metrics about other ingesters and their copies.

use larch_telemetry::{Counter, Gauge, Registry, Spec};

#[derive(Clone)]
pub(crate) struct ClusterMetrics {
    pub(super) silent: Gauge,
    pub(super) lost: Gauge,
    pub(super) forgotten: Counter,
    pub(super) unsettled_bytes: Gauge,
}

impl ClusterMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let gauge = |name, help| registry.gauge(Spec { name, help, labels: [] }).with([]);
        let forgotten = Spec {
            name: "loki_ingester_autoforget_unhealthy_ingesters_total",
            help: "Lost ingesters that this one has removed from the ring.",
            labels: [],
        };
        Self {
            silent: gauge("larch_ring_missing_nodes", "Ingesters that do not answer this one."),
            lost: gauge(
                "larch_ring_lost_nodes",
                "Ingesters that have not answered for ingester.takeover_after and are still in the ring.",
            ),
            forgotten: registry.counter(forgotten).with([]),
            unsettled_bytes: gauge(
                "larch_ingester_unsettled_bytes",
                "Compressed bytes of the copies that this ingester keeps for others.",
            ),
        }
    }
}
