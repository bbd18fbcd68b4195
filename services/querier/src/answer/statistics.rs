//! Converts counters of reads and evaluations to the statistics of an answer.

use std::collections::BTreeSet;

use larch_proto::QueryStatistics;

use crate::rows::{AnswerHead, MergedRows, RowTotals, SegmentTotals};
use crate::scan::{LogScan, MetricScan, ScanReport};

/// Statistics of a query that was answered row by row.
pub(super) fn of_rows(rows: &MergedRows, heads: &[AnswerHead], passed: u64, run_ns: u64) -> QueryStatistics {
    new(rows.streams().len(), rows.totals(), rows.segment_totals(), heads, passed, run_ns)
}

/// Statistics of a metric query that read columns. Fetching and scanning overlap, so both count as fetching.
pub(super) fn of_metric_scan(scan: &MetricScan, passed: u64, run_ns: u64) -> QueryStatistics {
    new(scan.streams.table.len(), scan.rows, &scan.segments, &scan.heads, passed, run_ns)
}

/// As [`of_metric_scan`], for a log query.
pub(super) fn of_log_scan<R>(scan: &LogScan<R>) -> QueryStatistics {
    new(scan.streams.table.len(), scan.totals, &scan.segments, &scan.heads, scan.passed, scan.run_ns)
}

/// As [`of_metric_scan`], for fields, patterns and tables.
pub(super) fn of_full_scan(report: ScanReport, passed: u64) -> QueryStatistics {
    new(report.streams.table.len(), report.rows, &report.segments, &report.heads, passed, 0)
}

fn new(
    streams: usize,
    rows: RowTotals,
    segments: &SegmentTotals,
    heads: &[AnswerHead],
    passed: u64,
    run_ns: u64,
) -> QueryStatistics {
    let ingesters: BTreeSet<_> = heads.iter().map(|answer| answer.node).collect();
    let mut statistics = QueryStatistics {
        streams: streams as u64,
        line_bytes: rows.line_bytes,
        metadata_bytes: rows.metadata_bytes,
        rows: rows.rows,
        rows_after_filters: passed,
        duplicate_rows: rows.duplicates,
        ingesters_asked: ingesters.len() as u64,
        ingester_batches: rows.source_batches,
        ingester_rows: rows.source_rows,
        ingester_bytes: rows.source_bytes,
        fetch_ns: rows.fetch_ns,
        run_ns,
        ..QueryStatistics::default()
    };
    segments.add_to(&mut statistics);
    statistics
}
