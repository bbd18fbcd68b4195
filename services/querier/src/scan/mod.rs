//! Runs queries over the columns of stored chunks, several chunks in parallel.
//!
//! Ingesters send sealed rows as chunks too. Their newest rows arrive row by row and are added first. Then it
//! is known for which streams and times a chunk may have copies of them.

mod ingester_rows;
mod logs;
mod metric;
mod plan;
mod threads;
mod totals;

pub(crate) use logs::{LogScan, scan_logs};
pub(crate) use metric::{MetricScan, scan_metric};
