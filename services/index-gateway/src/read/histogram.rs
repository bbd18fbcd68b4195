//! Counts rows and bytes per stream and time cell, using only footers.

use std::num::NonZeroU32;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{CountedLabels, HistogramBatch, SegmentEntry};
use larch_rpc::CallError;
use larch_store::SegmentCounter;
use larch_types::ErrorKind;

use crate::failure::failed;
use crate::reader::{PARALLEL_SEGMENTS, SegmentReader};

/// Limit for stream and time cells without a histogram. Beyond it, reading the rows costs no more.
const MAX_GAPS: usize = 100_000;

pub(crate) struct HistogramResult<P> {
    pub(crate) batches: P,
    pub(crate) chunks_in_range: u64,
}

pub(crate) async fn read(
    reader: SegmentReader<'_>,
    entries: &[SegmentEntry],
    minutes_per_cell: NonZeroU32,
    labels: CountedLabels,
) -> Result<HistogramResult<impl Iterator<Item = HistogramBatch> + Send + 'static>, CallError> {
    let SegmentReader { segments, tenant, selection } = reader;
    let calls: Vec<_> = entries.iter().map(|entry| segments.open(tenant, entry)).collect();
    let mut opened = stream::iter(calls).buffered(PARALLEL_SEGMENTS);
    let mut counting = SegmentCounter::new(selection.range(), minutes_per_cell, labels);
    for entry in entries {
        let next = opened.try_next().await.map_err(|error| failed(&error))?;
        let Some(segment) = next else { break };
        let streams = selection.streams(entry, &segment).await?;
        counting.add(&segment, entry, &streams).map_err(|error| reader.corrupt(entry, error))?;
        if counting.gaps() > MAX_GAPS {
            let text = "too many streams have no histogram; read their rows instead";
            return Err(CallError::new(ErrorKind::Unprocessable, text));
        }
    }
    let chunks_in_range = counting.chunks();
    Ok(HistogramResult { batches: counting.finish(), chunks_in_range })
}
