//! Lists labels of streams that have visible rows in the time range.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::HiddenRows;
use larch_proto::{LabelsQuery, SegmentEntry, TextBatch};
use larch_rpc::{CallError, TextSet};
use larch_segment::{Columns, Corrupt, OrdinalSet, Presence, RowFinder, Segment};
use larch_types::Timestamp;
use parking_lot::Mutex;

use super::hidden_streams::HiddenStreams;
use crate::failure::failed;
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
    let open = reader.open(entry).await?;
    let (start, end) = reader.selection.range();
    let presence = open.segment.presence(&open.streams, start, end).map_err(to_call_error)?;
    let chunks = presence.chunks;
    let mut with_rows = streams_with_rows(reader, entry, &open.segment, presence).await?;
    let hidden = HiddenStreams { reader, source: &open, hidden };
    hidden.remove_from(&mut with_rows).await?;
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

/// Finds the streams with rows in the range. A stream whose first or last row in a chunk lies in the range qualifies. If a
/// stream starts before and ends after the range, its timestamps must be read.
async fn streams_with_rows(
    reader: SegmentReader<'_>,
    entry: &SegmentEntry,
    segment: &Segment,
    presence: Presence,
) -> Result<OrdinalSet, CallError> {
    let SegmentReader { segments, tenant, selection } = reader;
    let Presence { mut with_rows, undecided, .. } = presence;
    let mut finder = RowFinder::new(segment);
    for (chunk, mut open) in undecided {
        open.retain(|stream| !with_rows.contains(*stream));
        if open.is_empty() {
            continue;
        }
        let rows = finder.rows(chunk, &open).map_err(|error| reader.corrupt(entry, error))?;
        let pages = segment.pages(chunk, Columns::default());
        let ranges: Vec<_> = pages.iter().map(|page| page.range.clone()).collect();
        let fetched = segments.pages(tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
        let read = segment.chunk(chunk, pages.into_iter().zip(fetched.pages).collect());
        let times = match read.times() {
            Ok(times) => times,
            Err(error) => {
                segments.forget(tenant, entry, &ranges).await;
                return Err(reader.corrupt(entry, error));
            }
        };
        for (stream, rows) in open.into_iter().zip(rows) {
            let times = times.get(rows.start as usize..rows.end as usize).unwrap_or_default();
            let first = times.partition_point(|time| Timestamp::from_nanos(*time) < selection.start);
            if times.get(first).is_some_and(|time| selection.has_time(Timestamp::from_nanos(*time))) {
                with_rows.insert(stream);
            }
        }
    }
    Ok(with_rows)
}
