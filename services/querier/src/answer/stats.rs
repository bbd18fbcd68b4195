//! Counts streams, chunks, rows and bytes of the selected streams. Copies of a row count once.

use std::collections::BTreeSet;

use larch_engine::VolumeLabels;
use larch_proto::{Estimate, QueryStatistics, ResultPart, Selector};
use larch_rpc::CallError;
use larch_types::Span;

use super::estimate::estimate;
use super::output::Output;
use super::volume::{VolumeScan, scan_volumes};
use crate::task::Task;

pub(super) async fn answer(
    task: &Task,
    any_of: &[Selector],
    output: &Output,
) -> Result<QueryStatistics, CallError> {
    let labels = VolumeLabels { names: Some(BTreeSet::new()), ..VolumeLabels::default() };
    let VolumeScan { volumes, statistics, heads, is_planned } =
        scan_volumes(task, any_of, labels, Span::ZERO).await?;
    // Chunks that hold only copies of rows count too.
    let chunks = if is_planned {
        statistics.chunks_planned
    } else {
        estimate(task, any_of, &[], &heads).await?.0.chunks
    };
    let mut stats = Estimate { streams: volumes.streams, chunks, ..Estimate::default() };
    for bucket in volumes.series.iter().flat_map(|volume| &volume.buckets) {
        stats.rows += bucket.rows;
        stats.bytes += bucket.line_bytes;
    }
    output.send(ResultPart::Stats(stats)).await?;
    Ok(statistics)
}
