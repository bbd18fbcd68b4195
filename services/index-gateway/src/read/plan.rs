//! Plans which chunks a query must read.

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{CountedLabels, NeedleGroup, PlanTarget, PlannedSegment, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::FORMAT_VERSION;
use larch_store::Overlap;
use larch_types::{ErrorKind, Timestamp};

use super::first_rows;
use crate::failure::failed;
use crate::reader::{OpenSegment, PARALLEL_SEGMENTS, SegmentReader};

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
    reader: SegmentReader<'_>,
    entries: &[SegmentEntry],
    needles: &[NeedleGroup],
    of: PlanTarget,
    labels: &CountedLabels,
) -> Result<QueryPlan, CallError> {
    match of {
        PlanTarget::Segments => {
            Ok(QueryPlan { segments: entries.iter().map(without_chunks).collect(), ..QueryPlan::default() })
        }
        PlanTarget::FirstRows { direction, limit } if needles.is_empty() => {
            let found = first_rows::find(reader, entries, direction, limit).await?;
            let mut plans = QueryPlan::default();
            for open in &found.segments {
                plans.add(plan_segment(reader, open, found.range, &[], labels).await?)?;
            }
            Ok(plans)
        }
        PlanTarget::FirstRows { .. } | PlanTarget::AllRows => {
            let calls: Vec<_> =
                entries.iter().map(|entry| open_and_plan(reader, entry, needles, labels)).collect();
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
    PlannedSegment {
        entry: entry.clone(),
        format_version: u32::from(FORMAT_VERSION),
        streams: Vec::new(),
        chunks: Vec::new(),
    }
}

async fn open_and_plan(
    reader: SegmentReader<'_>,
    entry: &SegmentEntry,
    needles: &[NeedleGroup],
    labels: &CountedLabels,
) -> Result<SegmentPlan, CallError> {
    plan_segment(reader, &reader.open(entry).await?, reader.selection.range(), needles, labels).await
}

async fn plan_segment(
    reader: SegmentReader<'_>,
    open: &OpenSegment<'_>,
    (start, end): (Timestamp, Timestamp),
    needles: &[NeedleGroup],
    labels: &CountedLabels,
) -> Result<SegmentPlan, CallError> {
    let OpenSegment { entry, segment, .. } = open;
    let possible = reader.possible_chunks(open, needles).await?;
    let overlap = Overlap::new(segment, &possible.streams, (start, end))
        .map_err(|error| reader.corrupt(entry, error))?;
    let touches = segment.chunks().filter(|chunk| chunk.first_time < end && chunk.last_time >= start).count();
    let (chunks, in_time) = (segment.chunks().len() as u64, touches as u64);
    let parts = if possible.streams.is_empty() {
        Vec::new()
    } else {
        overlap.plan(reader.tenant, entry, &possible.chunks, labels).map_err(|error| failed(&error))?
    };
    let planned: u64 = parts.iter().map(|part| part.chunks.len() as u64).sum();
    Ok(SegmentPlan { parts, in_range: planned + possible.ruled_out, chunks, in_time })
}
