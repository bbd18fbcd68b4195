//! Metrics of the cache on disk.

use larch_telemetry::{Counter, Family, Registry, Spec};

#[derive(Clone)]
pub(super) struct CacheMetrics {
    pub(super) evicted: Counter,
    pub(super) damaged: Counter,
    writes: Family<Counter, 1>,
    failures: Family<Counter, 1>,
}

impl CacheMetrics {
    pub(super) fn new(
        registry: &Registry,
        bytes: impl Fn() -> u64 + Send + Sync + 'static,
        entries: impl Fn() -> u64 + Send + Sync + 'static,
    ) -> Self {
        registry.gauge_fn(BYTES, move || vec![([], bytes() as f64)]);
        registry.gauge_fn(ENTRIES, move || vec![([], entries() as f64)]);
        Self {
            evicted: registry.counter(EVICTED).with([]),
            damaged: registry.counter(DAMAGED).with([]),
            writes: registry.counter(WRITES),
            failures: registry.counter(FAILURES),
        }
    }

    pub(super) fn written(&self, entries: u64) {
        self.writes.with(["written"]).add(entries);
    }

    /// Copied forward, because they were in use when their file was evicted.
    pub(super) fn copied_forward(&self, entries: u64) {
        self.writes.with(["copied_forward"]).add(entries);
    }

    /// Dropped, because the queue or the disk was full, or the disk failed.
    pub(super) fn dropped(&self, entries: u64) {
        self.writes.with(["dropped"]).add(entries);
    }

    pub(super) fn write_failed(&self) {
        self.failures.with(["write"]).inc();
    }

    pub(super) fn read_failed(&self) {
        self.failures.with(["read"]).inc();
    }
}

const BYTES: Spec<0> = Spec {
    name: "larch_segment_disk_cache_bytes",
    help: "Disk space of the on-disk segment cache.",
    labels: [],
};
const ENTRIES: Spec<0> = Spec {
    name: "larch_segment_disk_cache_entries",
    help: "Footers and pages in the on-disk segment cache.",
    labels: [],
};
const EVICTED: Spec<0> = Spec {
    name: "larch_segment_disk_cache_evictions_total",
    help: "Footers and pages that the on-disk segment cache evicted.",
    labels: [],
};
const DAMAGED: Spec<0> = Spec {
    name: "larch_segment_disk_cache_damaged_total",
    help: "Damaged entries and files of the on-disk segment cache; each was a miss.",
    labels: [],
};
const WRITES: Spec<1> = Spec {
    name: "larch_segment_disk_cache_writes_total",
    help: "Footers and pages for the on-disk segment cache: written, kept during an eviction (copied_forward), or dropped.",
    labels: ["result"],
};
const FAILURES: Spec<1> = Spec {
    name: "larch_segment_disk_cache_failures_total",
    help: "Reads and writes of the on-disk segment cache that failed or timed out.",
    labels: ["operation"],
};
