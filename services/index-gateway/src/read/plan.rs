//! Plans which chunks a query must read.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{NeedleGroup, PlanTarget, PlannedSegment, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{FORMAT_VERSION, OrdinalSet};
use larch_store::{Overlap, Segments};
use larch_types::{ErrorKind, TenantId, Timestamp};

use super::PARALLEL_SEGMENTS;
use super::first_rows::{self, OpenSegment};
use crate::failure::{corrupt, failed};
use crate::needles::possible_chunks;
use crate::selection::VisibleSelection;

/// Limit for one plan. Each chunk takes about a kilobyte in the plan and a megabyte to read.
const MAX_CHUNKS: u64 = 200_000;

#[derive(Debug, Default)]
pub(crate) struct QueryPlan {
    /// Segments with chunks to read. A segment with many chunks appears several times.
    pub(crate) segments: Vec<PlannedSegment>,
    pub(crate) chunks_in_range: u64,
    /// All chunks of the segments.
    pub(crate) chunks_of_segments: u64,
    /// Chunks whose times overlap the range.
    pub(crate) chunks_in_time: u64,
}

/// Plan for one segment.
struct SegmentPlan {
    parts: Vec<PlannedSegment>,
    in_range: u64,
    chunks: u64,
    in_time: u64,
}

impl QueryPlan {
    pub(crate) fn chunks(&self) -> u64 {
        self.segments.iter().map(|segment| segment.chunks.len() as u64).sum()
    }

    fn add(&mut self, segment: SegmentPlan) -> Result<(), CallError> {
        self.segments.extend(segment.parts);
        self.chunks_in_range += segment.in_range;
        self.chunks_of_segments += segment.chunks;
        self.chunks_in_time += segment.in_time;
        if self.chunks() > MAX_CHUNKS {
            let text = format!(
                "the query would read more than {MAX_CHUNKS} chunks; use a shorter time range or a more specific selector"
            );
            return Err(CallError::new(ErrorKind::Unprocessable, text));
        }
        Ok(())
    }
}

pub(crate) async fn read(
    segments: &Segments,
    tenant: &TenantId,
    entries: &[SegmentEntry],
    selection: &VisibleSelection,
    needles: &[NeedleGroup],
    of: PlanTarget,
) -> Result<QueryPlan, CallError> {
    match of {
        PlanTarget::Segments => {
            Ok(QueryPlan { segments: entries.iter().map(without_chunks).collect(), ..QueryPlan::default() })
        }
        PlanTarget::FirstRows { direction, limit } if needles.is_empty() => {
            let found = first_rows::find(segments, tenant, entries, selection, direction, limit).await?;
            let mut plans = QueryPlan::default();
            for open in &found.segments {
                plans.add(plan_segment(segments, tenant, open, found.range, &[]).await?)?;
            }
            Ok(plans)
        }
        PlanTarget::FirstRows { .. } | PlanTarget::AllRows => {
            let calls: Vec<_> = entries
                .iter()
                .map(|entry| open_and_plan(segments, tenant, entry, selection, needles))
                .collect();
            let mut found = stream::iter(calls).buffered(PARALLEL_SEGMENTS);
            let mut plans = QueryPlan::default();
            while let Some(segment) = found.try_next().await? {
                plans.add(segment)?;
            }
            Ok(plans)
        }
    }
}

fn without_chunks(entry: &SegmentEntry) -> PlannedSegment {
    let (format_version, streams, chunks) = (u32::from(FORMAT_VERSION), Vec::new(), Vec::new());
    PlannedSegment { entry: entry.clone(), format_version, streams, chunks }
}

async fn open_and_plan(
    segments: &Segments,
    tenant: &TenantId,
    entry: &SegmentEntry,
    selection: &VisibleSelection,
    needles: &[NeedleGroup],
) -> Result<SegmentPlan, CallError> {
    let segment = segments.open(tenant, entry).await.map_err(|error| failed(&error))?;
    let streams = selection.streams(entry, &segment).await?;
    let open = OpenSegment { entry, segment, streams };
    plan_segment(segments, tenant, &open, selection.range(), needles).await
}

async fn plan_segment(
    segments: &Segments,
    tenant: &TenantId,
    open: &OpenSegment<'_>,
    (start, end): (Timestamp, Timestamp),
    needles: &[NeedleGroup],
) -> Result<SegmentPlan, CallError> {
    let OpenSegment { entry, segment, streams } = open;
    let overlap =
        Overlap::new(segment, streams, (start, end)).map_err(|error| corrupt(tenant, entry, error))?;
    let in_range = overlap.chunks().len() as u64;
    let touches = segment.chunks().filter(|chunk| chunk.first_time < end && chunk.last_time >= start).count();
    let (chunks, in_time) = (segment.chunks().len() as u64, touches as u64);
    if in_range == 0 {
        return Ok(SegmentPlan { parts: Vec::new(), in_range, chunks, in_time });
    }
    let possible: OrdinalSet = possible_chunks(segments, tenant, entry, segment, needles).await?;
    let parts = overlap.plan(tenant, entry, &possible).map_err(|error| failed(&error))?;
    Ok(SegmentPlan { parts, in_range, chunks, in_time })
}
