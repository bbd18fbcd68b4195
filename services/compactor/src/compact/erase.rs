//! Finds segments with deleted rows.

use std::sync::Arc;

use larch_engine::HiddenRows;
use larch_logql::StopFlag;
use larch_merge::MergeError;
use larch_proto::SegmentEntry;
use larch_segment::{Corrupt, Segment};
use larch_types::{TenantId, TombstoneId};

use super::rules::Rules;
use super::{CompactContext, CompactError};

/// Whether the segment has streams with rows that a delete request may match.
pub(crate) async fn may_have_deleted_rows(
    context: &CompactContext,
    tenant: &TenantId,
    entry: &SegmentEntry,
    rules: &Rules,
) -> Result<bool, CompactError> {
    let segment = context.segments.open(tenant, entry).await;
    let segment = segment.map_err(|error| CompactError::Segment(entry.id, error))?;
    let (id, hidden, applied) = (entry.id, Arc::clone(&rules.hidden), entry.tombstones_applied.clone());
    let search = move |stop: &StopFlag| {
        let found = has_matching_stream(&segment, &hidden, &applied, stop);
        found.map_err(|error| MergeError::Read(id, error.into()))?.ok_or(MergeError::Stopped)
    };
    context.lane.compute(&context.env, Some(entry.raw_bytes), search).await
}

/// `None` if it was stopped.
fn has_matching_stream(
    segment: &Segment,
    hidden: &HiddenRows,
    applied: &[TombstoneId],
    stop: &StopFlag,
) -> Result<Option<bool>, Corrupt> {
    let index = segment.index();
    let (mut walk, mut spans) = (index.walk(), Vec::new());
    for stream in 0..index.streams() {
        if stop.is_set() {
            return Ok(None);
        }
        walk.spans(stream, &mut spans)?;
        let first = spans.iter().map(|span| span.first_time).min();
        let last = spans.iter().map(|span| span.last_time).max();
        let Some((first, last)) = first.zip(last) else { continue };
        if hidden.may_be_deleted(first, last)
            && hidden.has_delete_for(&index.labels(stream)?, (first, last), applied)
        {
            return Ok(Some(true));
        }
    }
    Ok(Some(false))
}
