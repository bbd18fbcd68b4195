//! Opens a segment and selects its streams.

use std::sync::Arc;

use larch_proto::SegmentEntry;
use larch_rpc::CallError;
use larch_types::ErrorKind;

use super::hidden_streams::HiddenStreams;
use crate::reader::{OpenSegment, SegmentReader};

/// Patterns in the selector do not run on the labels of streams whose rows are all expired or deleted.
pub(super) async fn open_segment<'e>(
    reader: SegmentReader<'_>,
    entry: &'e SegmentEntry,
) -> Result<OpenSegment<'e>, CallError> {
    let (mut open, suspects) = reader.open_candidates(entry).await?;
    let Some(suspects) = suspects else { return Ok(open) };
    let mut others = suspects.streams.clone();
    others.invert();
    open.streams.keep(&others);
    let source = OpenSegment { entry, segment: Arc::clone(&open.segment), streams: suspects.streams };
    match (HiddenStreams { reader, source: &source, hidden: &suspects.hidden }).find_visible().await {
        // A broken delete request must fail only the queries that select its streams.
        Err(error) if error.kind() == ErrorKind::Invalid => open.streams.add(&source.streams),
        visible => open.streams.add(&visible?.streams),
    }
    let streams = reader.selection.streams_among(entry, &open.segment, open.streams).await?;
    Ok(OpenSegment { entry, segment: open.segment, streams })
}
