//! Counts streams, chunks, rows and bytes of the selected streams. Copies of a row count once.

use std::collections::HashSet;

use larch_proto::{Estimate, QueryStatistics, ResultPart, Selector};
use larch_rpc::CallError;
use larch_types::Span;

use super::estimate::estimate;
use super::output::Output;
use super::statistics;
use crate::counts::{CountResult, count_buckets};
use crate::task::Task;

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let CountResult { counts, mut rows, ranges, heads } =
        count_buckets(&task.context, any_of, Span::ZERO, task.range).await?;
    let mut stats = Estimate::default();
    let (mut counted_streams, mut read_streams) = (Vec::new(), HashSet::new());
    for (stream, cells) in counts.by_stream() {
        counted_streams.push(stream.id);
        for one in cells {
            stats.rows = stats.rows.saturating_add(one.cell.rows);
            stats.bytes = stats.bytes.saturating_add(one.cell.line_bytes);
        }
    }
    drop(counts);
    counted_streams.sort_unstable();
    // Copies of chunks count, too.
    stats.chunks = estimate(task, any_of, &[], &heads).await?.0.chunks;
    while let Some(batch) = rows.next_batch().await? {
        for row in &batch {
            if ranges.contains(row.stream.id, row.timestamp) {
                if counted_streams.binary_search(&row.stream.id).is_err() {
                    read_streams.insert(row.stream.id);
                }
                stats.rows += 1;
                stats.bytes += row.line.len() as u64;
            }
        }
    }
    stats.streams = (counted_streams.len() + read_streams.len()) as u64;
    let passed = stats.rows;
    output.send(ResultPart::Stats(stats)).await?;
    Ok(statistics::of_rows(&rows, &heads, passed, 0))
}
