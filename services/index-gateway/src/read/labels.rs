//! Lists labels of streams that have visible rows in the time range.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::HiddenRows;
use larch_proto::{LabelsQuery, SegmentEntry, TextBatch};
use larch_rpc::{CallError, TextSet};
use larch_segment::Corrupt;
use parking_lot::Mutex;

use super::hidden_streams::{HiddenStreams, VisibleStreams};
use super::open::open_segment;
use crate::reader::{PARALLEL_SEGMENTS, SegmentReader};

/// Approximate size of one batch.
const BATCH_BYTES: usize = 1 << 20;

pub(crate) struct LabelsResult {
    /// Sorted and without duplicates across all batches.
    pub(crate) batches: Vec<TextBatch>,
    pub(crate) chunks_in_range: u64,
}

pub(crate) async fn read(
    reader: SegmentReader<'_>,
    entries: &[SegmentEntry],
    hidden: &Arc<HiddenRows>,
    query: &LabelsQuery,
) -> Result<LabelsResult, CallError> {
    // All segments add to one set, so that they stop together at its limit.
    let texts = Mutex::new(TextSet::default());
    let calls: Vec<_> =
        entries.iter().map(|entry| list_segment(reader, entry, hidden, query, &texts)).collect();
    let chunks: Vec<u64> = stream::iter(calls).buffered(PARALLEL_SEGMENTS).try_collect().await?;
    let batches = texts.into_inner().into_batches(BATCH_BYTES);
    Ok(LabelsResult { batches, chunks_in_range: chunks.iter().sum() })
}

/// Returns the number of chunks in the range.
async fn list_segment(
    reader: SegmentReader<'_>,
    entry: &SegmentEntry,
    hidden: &Arc<HiddenRows>,
    query: &LabelsQuery,
    texts: &Mutex<TextSet>,
) -> Result<u64, CallError> {
    let to_call_error = |error: Corrupt| reader.corrupt(entry, error);
    let open = open_segment(reader, entry).await?;
    let VisibleStreams { streams: with_rows, chunks } =
        HiddenStreams { reader, source: &open, hidden }.find_visible().await?;
    let index = open.segment.index();
    let add = |text: String| texts.lock().insert(text);
    match query {
        LabelsQuery::Names => {
            index.names_of(&with_rows).map_err(to_call_error)?.into_iter().try_for_each(add)?
        }
        LabelsQuery::Values(name) => {
            index.values_of(name, &with_rows).map_err(to_call_error)?.into_iter().try_for_each(add)?
        }
        LabelsQuery::Series => {
            let mut walk = index.walk();
            for stream in with_rows.iter() {
                add(walk.canonical(stream).map_err(to_call_error)?)?;
            }
        }
    }
    Ok(chunks)
}
