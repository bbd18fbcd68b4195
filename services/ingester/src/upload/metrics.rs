//! Metrics of uploads. A chunk in Loki's names is a segment here.

use std::time::Duration;

use larch_store::index_requests;
use larch_telemetry::{Counter, Family, Histogram, Registry, Spec};
use larch_types::TenantId;

#[derive(Clone)]
pub(crate) struct UploadMetrics {
    pub(super) tries: Counter,
    pub(super) failures: Counter,
    pub(super) repeated_uploads: Counter,
    /// Started removals of the files of uploaded segments.
    pub(super) file_removals: Counter,
    pub(super) failed_file_removals: Counter,
    ingester_segments: Family<Counter, 1>,
    ingester_bytes: Family<Counter, 1>,
    store_segments: Family<Counter, 1>,
    store_bytes: Family<Counter, 1>,
    catalog_requests: Family<Histogram, 2>,
    segment_bytes: Histogram,
    wait: Histogram,
}

impl UploadMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.counter(Spec { name, help, labels: [] }).with([]);
        let by = |label, name, help| registry.counter(Spec { name, help, labels: [label] });
        Self {
            tries: counter("loki_ingester_chunks_flush_requests_total", "Started uploads of segments."),
            failures: counter("loki_ingester_chunks_flush_failures_total", "Failed uploads of segments."),
            repeated_uploads: counter(
                "larch_ingester_repeated_uploads_total",
                "Segments that were uploaded again because the object store had lost them.",
            ),
            file_removals: counter(
                "loki_ingester_checkpoint_deletions_total",
                "Started removals of uploaded segment files.",
            ),
            failed_file_removals: counter(
                "loki_ingester_checkpoint_deletions_failed_total",
                "Failed removals of uploaded segment files; they are repeated.",
            ),
            ingester_segments: by("tenant", "loki_ingester_chunks_stored_total", "Uploaded segments."),
            ingester_bytes: by(
                "tenant",
                "loki_ingester_chunk_stored_bytes_total",
                "Bytes of uploaded segments.",
            ),
            store_segments: by(
                "user",
                "loki_chunk_store_stored_chunks_total",
                "Segments put into the store.",
            ),
            store_bytes: by(
                "user",
                "loki_chunk_store_stored_chunk_bytes_total",
                "Bytes of segments put into the store.",
            ),
            catalog_requests: index_requests(registry),
            segment_bytes: segment_bytes(registry),
            wait: wait(registry),
        }
    }

    /// `waited` is the time since the segment file was written.
    pub(super) fn count_upload(&self, tenant: &TenantId, bytes: u64, waited: Duration) {
        self.ingester_segments.with([tenant.as_str()]).inc();
        self.ingester_bytes.with([tenant.as_str()]).add(bytes);
        self.store_segments.with([tenant.as_str()]).inc();
        self.store_bytes.with([tenant.as_str()]).add(bytes);
        self.segment_bytes.observe(bytes as f64);
        self.wait.observe_duration(waited);
    }

    pub(super) fn count_catalog_request(&self, status: u16, took: Duration) {
        self.catalog_requests.with(["index_chunk", &status.to_string()]).observe_duration(took);
    }

    /// Removes the series of a tenant. If the tenant returns, its counters start at 0.
    pub(crate) fn forget_tenant(&self, tenant: &TenantId) {
        self.ingester_segments.remove([tenant.as_str()]);
        self.ingester_bytes.remove([tenant.as_str()]);
    }
}

fn segment_bytes(registry: &Registry) -> Histogram {
    let spec =
        Spec { name: "loki_ingester_chunk_size_bytes", help: "Bytes of uploaded segments.", labels: [] };
    // Loki's buckets, which double from 20 kB on, and more for the size of a full segment.
    let bounds: Vec<f64> = (0..14).map(|power| f64::from(20_000 * (1 << power))).collect();
    registry.histogram(spec, &bounds).with([])
}

fn wait(registry: &Registry) -> Histogram {
    let spec = Spec {
        name: "larch_ingester_upload_wait_seconds",
        help: "Time from writing a segment file to the end of its upload.",
        labels: [],
    };
    // A second with a healthy store, and hours after an outage.
    registry.histogram(spec, &[0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3600.0, 14_400.0]).with([])
}
