//! Gauges that are computed from the ingester's state when Prometheus asks for them. They have no value during the
//! replay.

use std::sync::Arc;

use larch_telemetry::{Registry, Sample, Spec};

use super::IngesterService;
use crate::ingester::Ingester;
use crate::tenants::Tenant;
use crate::tenants::streams::StreamCounts;

/// Registers gauges without keeping the service alive.
struct Gauges<'a> {
    registry: &'a Registry,
    service: &'a Arc<IngesterService>,
}

pub(crate) fn register_gauges(registry: &Registry, service: &Arc<IngesterService>) {
    let gauges = Gauges { registry, service };
    register_rows(&gauges);
    register_streams(&gauges);
    register_uploads(&gauges);
    register_set_aside(&gauges);
}

impl Gauges<'_> {
    fn add(&self, name: &'static str, help: &'static str, compute: fn(&Ingester) -> f64) {
        let samples = self.computed(move |ingester| vec![([], compute(ingester))]);
        self.registry.gauge_fn(Spec { name, help, labels: [] }, samples);
    }

    fn computed<const N: usize, F>(&self, compute: F) -> impl Fn() -> Vec<Sample<N>> + use<N, F>
    where
        F: Fn(&Ingester) -> Vec<Sample<N>>,
    {
        let service = Arc::downgrade(self.service);
        move || match service.upgrade() {
            Some(service) => service.ingester().map(|ingester| compute(ingester)).unwrap_or_default(),
            None => Vec::new(),
        }
    }
}

fn register_rows(gauges: &Gauges<'_>) {
    gauges.add(
        "larch_ingester_memory_bytes",
        "Memory of rows, with the tables of their tenants and streams.",
        |ingester| ingester.shared.tenants.memory_bytes() as f64,
    );
    gauges.add(
        "loki_ingester_memory_chunks",
        "Streams with rows in memory. Loki has one open chunk for each of them.",
        |ingester| sum(ingester, |tenant| tenant.rows.stats().streams as f64),
    );
}

fn register_streams(gauges: &Gauges<'_>) {
    let by_tenant = |name, help| Spec { name, help, labels: ["tenant"] };
    let samples = |number: fn(StreamCounts) -> f64| gauges.computed(move |ingester| counts(ingester, number));
    let active = by_tenant(
        "loki_ingester_memory_streams",
        "Active streams: those with a push in the last 30 minutes.",
    );
    gauges.registry.gauge_fn(active, samples(|counts| counts.active as f64));
    let created = by_tenant("loki_ingester_streams_created_total", "Streams that became active.");
    gauges.registry.counter_fn(created, samples(|counts| counts.created as f64));
    let removed = by_tenant("loki_ingester_streams_removed_total", "Streams that became inactive.");
    gauges.registry.counter_fn(removed, samples(|counts| counts.removed as f64));
    gauges.add(
        "loki_ingester_memory_streams_labels_bytes",
        "Bytes of the labels of active streams.",
        |ingester| sum(ingester, |tenant| tenant.streams.counts().label_bytes as f64),
    );
}

fn register_uploads(gauges: &Gauges<'_>) {
    gauges.add("loki_ingester_flush_queue_length", "Segment files that wait for their upload.", |ingester| {
        sum(ingester, |tenant| tenant.rows.stats().files as f64)
    });
    let bytes = Spec {
        name: "larch_ingester_segment_file_bytes",
        help: "Bytes of segment files on disk that wait for their upload, or are uploaded and not removed yet.",
        labels: ["state"],
    };
    gauges.registry.gauge_fn(
        bytes,
        gauges.computed(|ingester| {
            let disk = &ingester.shared.capacity.disk;
            let waiting = disk.waiting() as f64;
            let uploaded = disk.uploaded() as f64;
            vec![(["waiting".to_owned()], waiting), (["uploaded".to_owned()], uploaded)]
        }),
    );
    gauges.add(
        "larch_ingester_oldest_waiting_seconds",
        "How long the oldest segment file has waited for its upload; 0 if none waits.",
        |ingester| {
            let files = ingester.shared.tenants.all().into_iter().flat_map(|tenant| tenant.rows.files());
            let oldest = files.map(|file| file.since).min();
            let now = ingester.shared.env.clock.monotonic();
            oldest.map(|since| now.since(since)).unwrap_or_default().as_secs_f64()
        },
    );
}

fn register_set_aside(gauges: &Gauges<'_>) {
    gauges.add(
        "larch_ingester_set_aside_tenants",
        "Tenants whose rows cannot be flushed and are set aside; their pushes are refused.",
        |ingester| {
            let tenants = ingester.shared.tenants.all();
            tenants.iter().filter(|tenant| tenant.rows.stats().set_aside > 0).count() as f64
        },
    );
    gauges.add("larch_ingester_set_aside_bytes", "Bytes of the files of set-aside rows.", |ingester| {
        ingester.flusher.set_aside.used() as f64
    });
}

fn sum(ingester: &Ingester, number: fn(&Tenant) -> f64) -> f64 {
    ingester.shared.tenants.all().iter().map(|tenant| number(tenant)).sum()
}

fn counts(ingester: &Ingester, number: fn(StreamCounts) -> f64) -> Vec<Sample<1>> {
    let sample = |tenant: &Arc<Tenant>| ([tenant.id.as_str().to_owned()], number(tenant.streams.counts()));
    ingester.shared.tenants.all().iter().map(sample).collect()
}
