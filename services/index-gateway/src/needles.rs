//! Uses segment filters to find the chunks that can contain the needles of a query.

use larch_proto::{NeedleGroup, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{OrdinalSet, Probe, Segment};
use larch_store::{SegmentError, Segments};
use larch_types::TenantId;

use crate::failure::failed;

/// Returns the chunks that can contain at least one needle of every group.
pub(crate) async fn possible_chunks(
    segments: &Segments,
    tenant: &TenantId,
    entry: &SegmentEntry,
    segment: &Segment,
    needles: &[NeedleGroup],
) -> Result<OrdinalSet, CallError> {
    larch_store::possible_chunks(segment, needles, |probe| resolve(segments, tenant, entry, probe)).await
}

async fn resolve(
    segments: &Segments,
    tenant: &TenantId,
    entry: &SegmentEntry,
    probe: Probe,
) -> Result<OrdinalSet, CallError> {
    let ranges: Vec<_> = probe.ranges().collect();
    let fetched = segments.pages(tenant, entry, &ranges).await.map_err(|error| failed(&error))?;
    match probe.chunks(&fetched.pages) {
        Ok(found) => Ok(found),
        Err(error) => {
            segments.forget(tenant, entry, &ranges).await;
            Err(failed(&SegmentError::in_page(tenant, entry, error)))
        }
    }
}
