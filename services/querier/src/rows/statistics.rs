//! Counters of what a query read.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use larch_proto::{PlannedSegment, QueryStatistics};

/// Totals over rows. Duplicates are not counted, except where noted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RowTotals {
    pub(crate) rows: u64,
    pub(crate) line_bytes: u64,
    pub(crate) metadata_bytes: u64,
    /// Copies that were dropped.
    pub(crate) duplicates: u64,
    pub(crate) fetch_ns: u64,
    /// Received from ingesters, including duplicates.
    pub(crate) source_batches: u64,
    pub(crate) source_rows: u64,
    pub(crate) source_bytes: u64,
}

/// Totals of the plans, and counters of reading them.
#[derive(Debug, Clone, Default)]
pub(crate) struct SegmentTotals {
    /// Planned segments and chunks.
    pub(crate) segments: u64,
    pub(crate) chunks: u64,
    pub(crate) in_range: PlanExtent,
    pub(crate) plan_ns: u64,
    pub(crate) counters: Arc<ReadCounters>,
}

/// Segments and chunks at each step of planning, before filters excluded some.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PlanExtent {
    /// Segments that overlap the time range.
    pub(crate) segments: u64,
    /// All chunks of these segments.
    pub(crate) chunks_of_segments: u64,
    /// Those that overlap the time range.
    pub(crate) chunks_in_time: u64,
    /// Those that also have rows of selected streams.
    pub(crate) chunks_of_streams: u64,
}

/// Counters that all reads of a query share.
#[derive(Debug, Default)]
pub(crate) struct ReadCounters {
    pub(crate) chunks: AtomicU64,
    pub(crate) pages: AtomicU64,
    pub(crate) page_bytes: AtomicU64,
    pub(crate) decompressed_bytes: AtomicU64,
    pub(crate) pages_from_cache: AtomicU64,
    pub(crate) page_bytes_from_cache: AtomicU64,
}

impl RowTotals {
    pub(crate) fn add(&mut self, other: Self) {
        self.rows += other.rows;
        self.line_bytes += other.line_bytes;
        self.metadata_bytes += other.metadata_bytes;
        self.duplicates += other.duplicates;
        self.fetch_ns += other.fetch_ns;
        self.source_batches += other.source_batches;
        self.source_rows += other.source_rows;
        self.source_bytes += other.source_bytes;
    }
}

impl ReadCounters {
    fn all(&self) -> [&AtomicU64; 6] {
        let Self { chunks, pages, page_bytes, decompressed_bytes, pages_from_cache, page_bytes_from_cache } =
            self;
        [chunks, pages, page_bytes, decompressed_bytes, pages_from_cache, page_bytes_from_cache]
    }
}

impl PlanExtent {
    pub(super) fn add(&mut self, other: Self) {
        self.segments += other.segments;
        self.chunks_of_segments += other.chunks_of_segments;
        self.chunks_in_time += other.chunks_in_time;
        self.chunks_of_streams += other.chunks_of_streams;
    }
}

impl SegmentTotals {
    /// Adds the totals of reads that have ended.
    pub(crate) fn add(&mut self, other: &Self) {
        self.segments += other.segments;
        self.chunks += other.chunks;
        self.in_range.add(other.in_range);
        self.plan_ns += other.plan_ns;
        for (sum, part) in self.counters.all().into_iter().zip(other.counters.all()) {
            sum.fetch_add(part.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }

    /// Returns the numbers of segments and of chunks in the plans.
    pub(super) fn add_planned(&mut self, plans: &[PlannedSegment]) -> (u64, u64) {
        let segments = plans.iter().map(|plan| plan.entry.id).collect::<BTreeSet<_>>().len() as u64;
        let chunks = plans.iter().map(|plan| plan.chunks.len() as u64).sum();
        self.segments += segments;
        self.chunks += chunks;
        (segments, chunks)
    }

    /// Adds plans of an ingester, which does not tell how many chunks it has skipped.
    pub(super) fn add_received(&mut self, plans: &[PlannedSegment]) {
        let (segments, chunks) = self.add_planned(plans);
        self.in_range.add(PlanExtent {
            segments,
            chunks_of_segments: chunks,
            chunks_in_time: chunks,
            chunks_of_streams: chunks,
        });
    }

    pub(crate) fn add_to(&self, statistics: &mut QueryStatistics) {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let counters = &self.counters;
        statistics.segments_planned += self.segments;
        statistics.chunks_planned += self.chunks;
        statistics.segments_in_range += self.in_range.segments;
        statistics.chunks_of_segments += self.in_range.chunks_of_segments;
        statistics.chunks_in_time += self.in_range.chunks_in_time;
        statistics.chunks_of_streams += self.in_range.chunks_of_streams;
        statistics.plan_ns += self.plan_ns;
        statistics.chunks_read += read(&counters.chunks);
        statistics.pages_read += read(&counters.pages);
        statistics.page_bytes += read(&counters.page_bytes);
        statistics.decompressed_bytes += read(&counters.decompressed_bytes);
        statistics.pages_from_cache += read(&counters.pages_from_cache);
        statistics.page_bytes_from_cache += read(&counters.page_bytes_from_cache);
    }
}

/// A duration as statistics report it.
pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
