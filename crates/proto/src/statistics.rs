//! Sums the costs of reads.

use crate::QueryStatistics;

impl QueryStatistics {
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        Self {
            streams: self.streams.saturating_add(other.streams),
            line_bytes: self.line_bytes.saturating_add(other.line_bytes),
            metadata_bytes: self.metadata_bytes.saturating_add(other.metadata_bytes),
            rows: self.rows.saturating_add(other.rows),
            rows_after_filters: self.rows_after_filters.saturating_add(other.rows_after_filters),
            duplicate_rows: self.duplicate_rows.saturating_add(other.duplicate_rows),
            segments_planned: self.segments_planned.saturating_add(other.segments_planned),
            chunks_planned: self.chunks_planned.saturating_add(other.chunks_planned),
            chunks_read: self.chunks_read.saturating_add(other.chunks_read),
            pages_read: self.pages_read.saturating_add(other.pages_read),
            page_bytes: self.page_bytes.saturating_add(other.page_bytes),
            decompressed_bytes: self.decompressed_bytes.saturating_add(other.decompressed_bytes),
            pages_from_cache: self.pages_from_cache.saturating_add(other.pages_from_cache),
            page_bytes_from_cache: self.page_bytes_from_cache.saturating_add(other.page_bytes_from_cache),
            ingesters_asked: self.ingesters_asked.saturating_add(other.ingesters_asked),
            ingester_batches: self.ingester_batches.saturating_add(other.ingester_batches),
            ingester_rows: self.ingester_rows.saturating_add(other.ingester_rows),
            ingester_bytes: self.ingester_bytes.saturating_add(other.ingester_bytes),
            plan_ns: self.plan_ns.saturating_add(other.plan_ns),
            fetch_ns: self.fetch_ns.saturating_add(other.fetch_ns),
            run_ns: self.run_ns.saturating_add(other.run_ns),
            wait_ns: self.wait_ns.saturating_add(other.wait_ns),
            segments_in_range: self.segments_in_range.saturating_add(other.segments_in_range),
            chunks_of_segments: self.chunks_of_segments.saturating_add(other.chunks_of_segments),
            chunks_in_time: self.chunks_in_time.saturating_add(other.chunks_in_time),
            chunks_of_streams: self.chunks_of_streams.saturating_add(other.chunks_of_streams),
        }
    }
}
