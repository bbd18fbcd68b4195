//! Scans rows and chunks for a pattern query.
//!
//! The patterns of very diverse lines depend on the order of their rows. So the results of chunks are merged in the order of
//! the plan, and chunks that may have copies of rows are read one after the other.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, LooseRow, Overlaps, PatternCounts, PatternQuery, ReadFailure};
use larch_logql::EvalError;
use larch_proto::CountedLabels;
use larch_rpc::CallError;
use larch_segment::Columns;

use super::ingester_rows::{RowSink, add_all};
use super::plan::{PlanPart, ReadPlan, SourceUnit};
use super::streams::KnownStreams;
use super::threads::Threads;
use super::ties;
use super::totals::ChunkTotals;
use crate::rows::{
    AnswerHead, ChunkPlace, OpenSources, Read, ReadSources, Reader, RowTotals, SegmentTotals, is_unit_full,
    nanos, refuse_bytes, to_call_error,
};
use crate::task::Task;

/// How many units are fetched while all threads are busy.
const PREFETCHED_UNITS: usize = 2;

/// Metadata has the levels that clients have pushed, and tells rows with equal lines apart.
const COLUMNS: Columns = Columns { lengths: false, stamps: false, ..Columns::ALL };

/// Result of scanning all rows of a pattern query.
pub(crate) struct PatternScan {
    pub(crate) counts: PatternCounts,
    pub(crate) streams: KnownStreams,
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) rows: RowTotals,
    pub(crate) segments: SegmentTotals,
}

pub(crate) async fn scan_patterns(
    task: &Task,
    query: PatternQuery,
    read: Read,
) -> Result<PatternScan, CallError> {
    let context = &task.context;
    // Patterns are added up over all streams.
    let read = Read { labels: Arc::new(CountedLabels::Only(BTreeSet::new())), ..read };
    let OpenSources { reads, heads, segments } = context.open_sources(std::slice::from_ref(&read)).await?;
    let (mut counts, mut streams, mut totals) =
        (query.new_counts(), KnownStreams::new(context), RowTotals::default());
    let scan = Scan {
        task,
        query: Arc::new(query),
        threads: Threads::new(&context.deps.shared_threads, || ()),
        chunk_totals: Arc::default(),
    };
    let begun = context.deps.env.clock.monotonic();
    for ReadSources { mut rows, segments } in reads {
        let ReadPlan { mut parts, mut covered, mut budget } =
            ReadPlan::new(segments, &read, SourceUnit::Segment, &mut streams, context.budget())?;
        let mut contested = Vec::new();
        counts =
            add_all(&task.cpu, &scan.query, &mut rows, &mut streams, &mut covered, &mut contested, counts)
                .await?;
        totals.add(rows.totals());
        budget.take(size_of_val(contested.as_slice()))?;
        let overlaps = Overlaps::of(covered);
        if !overlaps.is_empty() {
            parts.iter_mut().for_each(|part| part.set_contested(&overlaps));
            let tied = ties::narrow(task, &read, &parts, &contested, overlaps).await?;
            parts.iter_mut().for_each(|part| part.set_contested(&tied));
        }
        let (with_copies, others): (Vec<Unit>, Vec<Unit>) =
            list_units(parts)?.into_iter().partition(Unit::is_contested);
        for (units, at_once) in [(with_copies, 1), (others, scan.threads.count + PREFETCHED_UNITS)] {
            counts = scan.read_units(units, at_once, totals.line_bytes, counts).await?;
        }
    }
    scan.chunk_totals.add_to(&mut totals);
    totals.fetch_ns = nanos(context.deps.env.clock.monotonic().since(begun));
    Ok(PatternScan { counts, streams, heads, rows: totals, segments })
}

impl RowSink for PatternQuery {
    type Partial = PatternCounts;

    fn add_rows(&self, rows: &[LooseRow<'_>], counts: &mut PatternCounts) -> Result<(), EvalError> {
        self.read_rows(rows, counts)
    }
}

struct Scan<'a> {
    task: &'a Task,
    query: Arc<PatternQuery>,
    threads: Threads<()>,
    chunk_totals: Arc<ChunkTotals>,
}

/// Neighbouring chunks of one segment.
struct Unit {
    reader: Arc<Reader>,
    chunks: Vec<(Arc<ChunkPlace>, ChunkRows)>,
}

impl Unit {
    fn is_contested(&self) -> bool {
        self.chunks.iter().any(|(_, rows)| rows.is_contested())
    }
}

fn list_units(parts: Vec<PlanPart>) -> Result<Vec<Unit>, CallError> {
    let mut units = Vec::new();
    for PlanPart { reader, entry, chunks: planned } in parts {
        let (mut chunks, mut bytes) = (Vec::new(), 0);
        for chunk in planned {
            bytes += chunk.bytes;
            if !chunks.is_empty() && is_unit_full(chunks.len(), bytes) {
                units.push(Unit { reader: Arc::clone(&reader), chunks: std::mem::take(&mut chunks) });
                bytes = chunk.bytes;
            }
            chunks.push((chunk.place(&entry)?, chunk.rows));
        }
        units.push(Unit { reader, chunks });
    }
    Ok(units)
}

impl Scan<'_> {
    async fn read_units(
        &self,
        units: Vec<Unit>,
        at_once: usize,
        ingester_bytes: u64,
        mut counts: PatternCounts,
    ) -> Result<PatternCounts, CallError> {
        let calls = units.into_iter().map(|unit| self.read_unit(unit));
        let mut running = stream::iter(calls).buffered(at_once);
        while let Some(more) = running.try_next().await? {
            refuse_bytes(ingester_bytes + self.chunk_totals.bytes(), self.task.context.max_bytes)?;
            let merging = self.task.cpu.run(move |_| counts.merge(more).map(|()| counts));
            counts = merging.await?.map_err(|error| to_call_error(&error))?;
        }
        Ok(counts)
    }

    /// Fetches the pages of a unit, and scans them when a thread is free.
    async fn read_unit(&self, unit: Unit) -> Result<PatternCounts, CallError> {
        let Unit { reader, chunks } = unit;
        let wanted: Vec<(&ChunkPlace, Columns)> =
            chunks.iter().map(|(place, _)| (&**place, COLUMNS)).collect();
        let pages = reader.pages(&wanted).await?;
        let raw_bytes: u64 = chunks.iter().map(|(place, _)| place.directory.info().raw_bytes).sum();
        let (query, totals, counters) =
            (Arc::clone(&self.query), Arc::clone(&self.chunk_totals), Arc::clone(&reader));
        let (mut thread, permit) = self.threads.take().await?;
        let step = self.task.scan(raw_bytes, move |_| {
            let mut counts = query.new_counts();
            for ((place, rows), pages) in chunks.into_iter().zip(pages) {
                let chunk = place.directory.chunk(pages);
                let read = query.read_chunk(&rows, &chunk, &mut thread.decoder, &mut counts);
                totals.add(&chunk, read.map_err(|failure| (Arc::clone(&place), failure))?);
                counters.count_chunk();
            }
            Ok::<_, (Arc<ChunkPlace>, ReadFailure)>((thread, counts))
        });
        match step.await? {
            Ok((thread, counts)) => {
                self.threads.put_back(thread, permit);
                Ok(counts)
            }
            Err((place, failure)) => Err(reader.report(&place, failure).await),
        }
    }
}
