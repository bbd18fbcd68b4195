//! Finds segments with deleted rows.

use larch_engine::HiddenRows;
use larch_logql::StopFlag;
use larch_merge::MergeError;
use larch_proto::SegmentEntry;
use larch_segment::{Corrupt, Segment};
use larch_types::TenantId;

use super::policy::RemovalPolicy;
use super::{CompactContext, CompactError};

/// Whether the segment has streams with rows that a delete request may match.
pub(crate) async fn may_have_deleted_rows(
    context: &CompactContext,
    tenant: &TenantId,
    entry: &SegmentEntry,
    policy: &RemovalPolicy,
) -> Result<bool, CompactError> {
    let segment = context.segments.open(tenant, entry).await;
    let segment = segment.map_err(|error| CompactError::Segment(entry.id, error))?;
    let open = policy.open_deletes(std::slice::from_ref(entry));
    let id = entry.id;
    let hidden = policy.hidden.only(&open);
    let search = move |stop: &StopFlag| {
        has_matching_stream(&segment, &hidden, stop).map_err(|error| MergeError::Read(id, error.into()))
    };
    context.lane.compute(&context.env, open, entry.raw_bytes, search).await
}

fn has_matching_stream(segment: &Segment, hidden: &HiddenRows, stop: &StopFlag) -> Result<bool, Corrupt> {
    let index = segment.index();
    let mut walk = index.walk();
    let mut spans = Vec::new();
    for stream in 0..index.streams() {
        walk.spans(stream, &mut spans)?;
        let first = spans.iter().map(|span| span.first_time).min();
        let last = spans.iter().map(|span| span.last_time).max();
        let Some((first, last)) = first.zip(last) else { continue };
        if hidden.may_be_deleted(first, last)
            && hidden.has_delete_for(&index.labels(stream)?, (first, last), stop)
        {
            return Ok(true);
        }
    }
    Ok(false)
}
