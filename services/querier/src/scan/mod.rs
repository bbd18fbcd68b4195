//! Runs queries over the columns of stored chunks, several chunks in parallel.
//!
//! Ingesters send sealed rows as chunks too. Their newest rows arrive row by row and are added first. Then it
//! is known for which streams and times a chunk may have copies of them.

mod counted;
mod fields;
mod full;
mod ingester_rows;
mod logs;
mod metric;
mod patterns;
mod plan;
mod streams;
mod table;
mod threads;
mod ties;
mod totals;
mod units;

pub(crate) use fields::scan_fields;
pub(crate) use full::ScanReport;
pub(crate) use logs::{LogScan, scan_logs};
pub(crate) use metric::{MetricRead, MetricScan, scan_metric};
pub(crate) use patterns::scan_patterns;
pub(crate) use streams::KnownStreams;
pub(crate) use table::scan_table;
