//! Gauges that are computed from the ingester's state when Prometheus asks for them. They have no value during the
//! replay.

use std::sync::Arc;

use larch_telemetry::{Registry, Sample, Spec};

use super::IngesterService;
use crate::ingester::Ingester;
use crate::tenants::Tenant;
use crate::tenants::streams::StreamCounts;

pub(crate) fn register_gauges(registry: &Registry, service: &Arc<IngesterService>) {
    register_rows(registry, service);
    register_streams(registry, service);
    register_uploads(registry, service);
    register_set_aside(registry, service);
}

type Compute<const N: usize> = fn(&Ingester) -> Vec<Sample<N>>;

fn computed<const N: usize>(
    service: &Arc<IngesterService>,
    compute: Compute<N>,
) -> impl Fn() -> Vec<Sample<N>> + Send + Sync + 'static {
    let service = Arc::downgrade(service);
    move || match service.upgrade() {
        Some(service) => service.ingester().map(|ingester| compute(ingester)).unwrap_or_default(),
        None => Vec::new(),
    }
}

fn gauge(
    registry: &Registry,
    service: &Arc<IngesterService>,
    name: &'static str,
    help: &'static str,
    compute: Compute<0>,
) {
    registry.gauge_fn(Spec { name, help, labels: [] }, computed(service, compute));
}

fn register_rows(registry: &Registry, service: &Arc<IngesterService>) {
    gauge(
        registry,
        service,
        "larch_ingester_memory_bytes",
        "Memory of rows, with the tables of their tenants and streams.",
        |ingester| vec![([], ingester.shared.tenants.memory_bytes() as f64)],
    );
    gauge(
        registry,
        service,
        "loki_ingester_memory_chunks",
        "Streams with rows in memory. Loki has one open chunk for each of them.",
        |ingester| {
            let streams = sum(ingester, |tenant| tenant.rows.stats().streams as f64);
            vec![([], streams)]
        },
    );
}

fn register_streams(registry: &Registry, service: &Arc<IngesterService>) {
    let by_tenant = |name, help| Spec { name, help, labels: ["tenant"] };
    let active = by_tenant(
        "loki_ingester_memory_streams",
        "Active streams: those with a push in the last 30 minutes.",
    );
    registry.gauge_fn(active, computed(service, |ingester| counts(ingester, |counts| counts.active as f64)));
    let created = by_tenant("loki_ingester_streams_created_total", "Streams that became active.");
    registry
        .counter_fn(created, computed(service, |ingester| counts(ingester, |counts| counts.created as f64)));
    let removed = by_tenant("loki_ingester_streams_removed_total", "Streams that became inactive.");
    registry
        .counter_fn(removed, computed(service, |ingester| counts(ingester, |counts| counts.removed as f64)));
    gauge(
        registry,
        service,
        "loki_ingester_memory_streams_labels_bytes",
        "Bytes of the labels of active streams.",
        |ingester| vec![([], sum(ingester, |tenant| tenant.streams.counts().label_bytes as f64))],
    );
}

fn register_uploads(registry: &Registry, service: &Arc<IngesterService>) {
    gauge(
        registry,
        service,
        "loki_ingester_flush_queue_length",
        "Segment files that wait for their upload.",
        |ingester| vec![([], sum(ingester, |tenant| tenant.rows.stats().files as f64))],
    );
    let bytes = Spec {
        name: "larch_ingester_segment_file_bytes",
        help: "Bytes of segment files on disk that wait for their upload, or are uploaded and not removed yet.",
        labels: ["state"],
    };
    registry.gauge_fn(
        bytes,
        computed(service, |ingester| {
            let disk = &ingester.shared.capacity.disk;
            let (waiting, uploaded) = (disk.waiting() as f64, disk.uploaded() as f64);
            vec![(["waiting".to_owned()], waiting), (["uploaded".to_owned()], uploaded)]
        }),
    );
    gauge(
        registry,
        service,
        "larch_ingester_oldest_waiting_seconds",
        "How long the oldest segment file has waited for its upload; 0 if none waits.",
        |ingester| {
            let files = ingester.shared.tenants.all().into_iter().flat_map(|tenant| tenant.rows.files());
            let oldest = files.map(|file| file.since).min();
            let now = ingester.shared.env.clock.monotonic();
            let age = oldest.map(|since| now.since(since)).unwrap_or_default();
            vec![([], age.as_secs_f64())]
        },
    );
}

fn register_set_aside(registry: &Registry, service: &Arc<IngesterService>) {
    gauge(
        registry,
        service,
        "larch_ingester_set_aside_tenants",
        "Tenants whose rows cannot be flushed and are set aside; their pushes are refused.",
        |ingester| {
            let tenants = ingester.shared.tenants.all();
            let set_aside = tenants.iter().filter(|tenant| tenant.rows.stats().set_aside > 0).count();
            vec![([], set_aside as f64)]
        },
    );
    gauge(
        registry,
        service,
        "larch_ingester_set_aside_bytes",
        "Bytes of the files of set-aside rows.",
        |ingester| vec![([], ingester.flusher.set_aside.used() as f64)],
    );
}

fn sum(ingester: &Ingester, number: fn(&Tenant) -> f64) -> f64 {
    ingester.shared.tenants.all().iter().map(|tenant| number(tenant)).sum()
}

fn counts(ingester: &Ingester, number: fn(StreamCounts) -> f64) -> Vec<Sample<1>> {
    let sample = |tenant: &Arc<Tenant>| ([tenant.id.as_str().to_owned()], number(tenant.streams.counts()));
    ingester.shared.tenants.all().iter().map(sample).collect()
}
