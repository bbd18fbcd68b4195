//! Estimates how much a query would read, using only footers.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{Estimate, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::Corrupt;
use larch_store::{Segments, estimate_rows};
use larch_types::{StreamId, TenantId};

use super::PARALLEL_SEGMENTS;
use crate::failure::{corrupt, failed};
use crate::selection::VisibleSelection;

/// Duplicates count as often as they are stored, because a query reads all of them.
pub(crate) async fn read(
    segments: &Segments,
    tenant: &TenantId,
    entries: &[SegmentEntry],
    selection: &VisibleSelection,
) -> Result<Estimate, CallError> {
    let calls: Vec<_> =
        entries.iter().map(|entry| estimate_segment(segments, tenant, entry, selection)).collect();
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
    segments: &Segments,
    tenant: &TenantId,
    entry: &SegmentEntry,
    selection: &VisibleSelection,
) -> Result<(Vec<StreamId>, Estimate), CallError> {
    let to_call_error = |error: Corrupt| corrupt(tenant, entry, error);
    let segment = segments.open(tenant, entry).await.map_err(|error| failed(&error))?;
    let streams = selection.streams(entry, &segment).await?;
    estimate_rows(&segment, &streams, selection.start, selection.end).map_err(to_call_error)
}
