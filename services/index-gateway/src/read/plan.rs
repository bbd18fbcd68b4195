//! Plans which chunks a query must read.

use std::sync::Arc;

use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{CountedLabels, NeedleGroup, PlanTarget, PlannedSegment, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::Segment;
use larch_store::{Overlap, PossibleChunks, SegmentError};
use larch_types::{ErrorKind, TenantId, Timestamp};

use super::first_rows;
use super::open::open_segment;
use crate::failure::failed;
use crate::reader::{OpenSegment, PARALLEL_SEGMENTS, SegmentReader};

/// Limit for one plan. Each chunk takes about a kilobyte in the plan and a megabyte to read.
const MAX_CHUNKS: u64 = 200_000;

/// Planning this many streams takes about a millisecond. More leave the async threads.
const MAX_CHEAP_STREAMS: usize = 4000;

/// Segments are planned in groups, because a change of thread takes as long as planning some hundred streams.
const SEGMENTS_PER_STEP: usize = 4;

/// Keeps as many segments in memory as other reads do.
const PARALLEL_STEPS: usize = PARALLEL_SEGMENTS / SEGMENTS_PER_STEP;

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

/// A segment, and its chunks and streams that the needles leave.
struct ProbedSegment {
    entry: SegmentEntry,
    segment: Arc<Segment>,
    possible: PossibleChunks,
}

impl QueryPlan {
    pub(crate) fn chunks(&self) -> u64 {
        self.segments.iter().map(|segment| segment.chunks.len() as u64).sum()
    }

    fn add(&mut self, other: Self) -> Result<(), CallError> {
        self.segments.extend(other.segments);
        self.chunks_in_range += other.chunks_in_range;
        self.chunks_of_segments += other.chunks_of_segments;
        self.chunks_in_time += other.chunks_in_time;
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
    labels: &Arc<CountedLabels>,
) -> Result<QueryPlan, CallError> {
    match of {
        PlanTarget::Segments => {
            Ok(QueryPlan { segments: entries.iter().map(without_chunks).collect(), ..QueryPlan::default() })
        }
        PlanTarget::FirstRows { direction, limit } if needles.is_empty() => {
            let found = first_rows::find(reader, entries, direction, limit).await?;
            let mut plans = QueryPlan::default();
            for open in found.segments {
                let probed = ProbedSegment::new(reader, open, &[]).await?;
                plans.add(plan_segments(reader, vec![probed], found.range, labels).await?)?;
            }
            Ok(plans)
        }
        PlanTarget::FirstRows { .. } | PlanTarget::AllRows => {
            // Only one buffer: both halves of a step wait for the tenant's turn, and a waiting future that a second buffer
            // stops polling would block all behind it.
            let steps: Vec<_> = entries
                .chunks(SEGMENTS_PER_STEP)
                .map(|group| plan_group(reader, group, needles, labels))
                .collect();
            let mut found = stream::iter(steps).buffered(PARALLEL_STEPS);
            let mut plans = QueryPlan::default();
            while let Some(segments) = found.try_next().await? {
                plans.add(segments)?;
            }
            Ok(plans)
        }
    }
}

async fn plan_group(
    reader: SegmentReader<'_>,
    entries: &[SegmentEntry],
    needles: &[NeedleGroup],
    labels: &Arc<CountedLabels>,
) -> Result<QueryPlan, CallError> {
    let probe = async |entry| ProbedSegment::new(reader, open_segment(reader, entry).await?, needles).await;
    let probed = try_join_all(entries.iter().map(probe).collect::<Vec<_>>()).await?;
    plan_segments(reader, probed, reader.selection.range(), labels).await
}

fn without_chunks(entry: &SegmentEntry) -> PlannedSegment {
    PlannedSegment { entry: entry.clone(), streams: Vec::new(), chunks: Vec::new() }
}

impl ProbedSegment {
    async fn new(
        reader: SegmentReader<'_>,
        open: OpenSegment<'_>,
        needles: &[NeedleGroup],
    ) -> Result<Self, CallError> {
        let possible = reader.possible_chunks(&open, needles).await?;
        Ok(Self { entry: open.entry.clone(), segment: open.segment, possible })
    }
}

async fn plan_segments(
    reader: SegmentReader<'_>,
    segments: Vec<ProbedSegment>,
    range: (Timestamp, Timestamp),
    labels: &Arc<CountedLabels>,
) -> Result<QueryPlan, CallError> {
    let is_large = segments.iter().map(|one| one.possible.streams.len()).sum::<usize>() > MAX_CHEAP_STREAMS;
    let tenant = reader.tenant.clone();
    let labels = Arc::clone(labels);
    let step = reader.selection.run_if(is_large, move |_, budget| {
        let mut plans = QueryPlan::default();
        for segment in &segments {
            budget.check().map_err(|error| CallError::new(error.kind(), error.to_string()))?;
            plans.add(plan_segment(&tenant, segment, range, &labels).map_err(|error| failed(&error))?)?;
        }
        Ok(plans)
    });
    step.await?
}

fn plan_segment(
    tenant: &TenantId,
    ProbedSegment { entry, segment, possible }: &ProbedSegment,
    (start, end): (Timestamp, Timestamp),
    labels: &CountedLabels,
) -> Result<QueryPlan, SegmentError> {
    let in_time = segment.chunks().filter(|chunk| chunk.first_time < end && chunk.last_time >= start).count();
    let mut plan = QueryPlan {
        segments: Vec::new(),
        chunks_in_range: possible.ruled_out,
        chunks_of_segments: segment.chunks().len() as u64,
        chunks_in_time: in_time as u64,
    };
    if !possible.streams.is_empty() {
        let overlap = Overlap::new(segment, &possible.streams, (start, end));
        let overlap = overlap.map_err(|error| SegmentError::in_page(tenant, entry, error))?;
        plan.segments = overlap.plan(tenant, entry, &possible.chunks, labels)?;
        plan.chunks_in_range += plan.chunks();
    }
    Ok(plan)
}
