//! Estimates how much a query would read, using only footers and filters.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{Estimate, NeedleGroup, SegmentEntry};
use larch_rpc::CallError;
use larch_store::estimate_rows;
use larch_types::StreamId;

use super::open::open_segment;
use crate::reader::{PARALLEL_SEGMENTS, SegmentReader};

/// Duplicates count as often as they are stored, because a query reads all of them.
pub(crate) async fn read(
    reader: SegmentReader<'_>,
    entries: &[SegmentEntry],
    needles: &[NeedleGroup],
) -> Result<Estimate, CallError> {
    let calls: Vec<_> = entries.iter().map(|entry| estimate_segment(reader, entry, needles)).collect();
    let mut found = stream::iter(calls).buffered(PARALLEL_SEGMENTS);
    let mut all = Vec::new();
    let mut sum = Estimate::default();
    while let Some((streams, part)) = found.try_next().await? {
        all.extend(streams);
        sum.chunks = sum.chunks.saturating_add(part.chunks);
        sum.rows = sum.rows.saturating_add(part.rows);
        sum.bytes = sum.bytes.saturating_add(part.bytes);
    }
    all.sort_unstable();
    all.dedup();
    sum.streams = all.len() as u64;
    Ok(sum)
}

async fn estimate_segment(
    reader: SegmentReader<'_>,
    entry: &SegmentEntry,
    needles: &[NeedleGroup],
) -> Result<(Vec<StreamId>, Estimate), CallError> {
    let open = open_segment(reader, entry).await?;
    let (start, end) = reader.selection.range();
    let possible = reader.possible_chunks(&open, needles).await?;
    let found = estimate_rows(&open.segment, &possible.streams, start, end);
    let (streams, mut estimate) = found.map_err(|error| reader.corrupt(entry, error))?;
    possible.limit(&open.segment, &mut estimate);
    Ok((streams, estimate))
}
