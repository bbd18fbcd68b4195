//! Metrics of the planner.

use larch_store::index_requests;
use larch_telemetry::{Counter, Family, Histogram, Registry, Spec};

#[derive(Clone)]
pub(crate) struct Metrics {
    pub(crate) calls: Family<Counter, 2>,
    pub(crate) chunks: Family<Counter, 1>,
    pub(crate) chunk_refs: Family<Counter, 1>,
    pub(crate) day_indexes: Family<Counter, 1>,
    pub(crate) skipped_segments: Counter,
    pub(crate) seconds: Family<Histogram, 2>,
    pub(crate) snapshots: Family<Counter, 1>,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self {
            calls: registry.counter(CALLS),
            chunks: registry.counter(CHUNKS),
            chunk_refs: registry.counter(CHUNK_REFS),
            day_indexes: registry.counter(DAY_INDEXES),
            skipped_segments: registry.counter(SKIPPED_SEGMENTS).with([]),
            seconds: index_requests(registry),
            snapshots: registry.counter(SNAPSHOTS),
        }
    }
}

const CALLS: Spec<2> = Spec {
    name: "larch_planner_calls_total",
    help: "Planner calls by kind and status.",
    labels: ["call", "status_code"],
};
const CHUNKS: Spec<1> = Spec {
    name: "larch_planner_chunks_total",
    help: "Chunks in the time range of plans: planned for reading or ruled out by filters.",
    labels: ["fate"],
};
const CHUNK_REFS: Spec<1> = Spec {
    name: "loki_index_chunk_refs_total",
    help: "Chunks in the time range of plans: planned for reading (matched) or ruled out by filters (discarded).",
    labels: ["status"],
};
const DAY_INDEXES: Spec<1> = Spec {
    name: "larch_planner_day_index_searches_total",
    help: "Searches for needles in day indexes: done, without an index (absent), or failed. Without a result, the planner opens all segments of the day.",
    labels: ["result"],
};
const SKIPPED_SEGMENTS: Spec<0> = Spec {
    name: "larch_planner_skipped_segments_total",
    help: "Segments that were not opened, because a day index ruled them out.",
    labels: [],
};
const SNAPSHOTS: Spec<1> = Spec {
    name: "larch_planner_catalog_folds_total",
    help: "Catalog snapshots: written, no longer needed, or failed.",
    labels: ["result"],
};
