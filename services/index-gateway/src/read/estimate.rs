//! Estimates how much a query would read, using only footers.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{Estimate, SegmentEntry};
use larch_rpc::CallError;
use larch_store::estimate_rows;
use larch_types::StreamId;

use crate::reader::{PARALLEL_SEGMENTS, SegmentReader};

/// Duplicates count as often as they are stored, because a query reads all of them.
pub(crate) async fn read(reader: SegmentReader<'_>, entries: &[SegmentEntry]) -> Result<Estimate, CallError> {
    let calls: Vec<_> = entries.iter().map(|entry| estimate_segment(reader, entry)).collect();
    let mut found = stream::iter(calls).buffered(PARALLEL_SEGMENTS);
    let (mut all, mut sum) = (Vec::new(), Estimate::default());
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
) -> Result<(Vec<StreamId>, Estimate), CallError> {
    let open = reader.open(entry).await?;
    let (start, end) = reader.selection.range();
    estimate_rows(&open.segment, &open.streams, start, end).map_err(|error| reader.corrupt(entry, error))
}
