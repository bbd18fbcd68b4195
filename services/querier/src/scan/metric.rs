//! Scans rows and chunks for a metric query.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{
    ChunkRows, ColumnSet, Deduplicator, MetricAccumulator, MetricQuery, Overlaps, ReadFailure, StreamTable,
};
use larch_logql::StopFlag;
use larch_rpc::CallError;
use larch_segment::{Columns, PageRef, ReadError};
use larch_types::Timestamp;

use super::ingester_rows::{RowTarget, add_all};
use super::plan::{KnownStreams, PlannedUnit, ReadPlan};
use super::threads::{Thread, Threads};
use crate::rows::{
    AnswerHead, ChunkPlace, Pages, RangeRead, Read, ReadSources, RowTotals, SegmentTotals, invalid_plan,
    nanos, refuse_bytes, to_call_error,
};
use crate::task::Task;

/// How many units are fetched while all threads are busy.
const PREFETCHED_UNITS: usize = 2;

/// Reads that are open at the same time. Ingesters hold decoded chunks for each, and a query can have a thousand selectors.
/// Most have one or two.
const OPEN_READS: usize = 4;

/// Result of scanning all rows of a metric query.
pub(crate) struct MetricScan {
    pub(crate) query: Arc<MetricQuery>,
    /// Partial result of each thread.
    pub(crate) accumulators: Vec<MetricAccumulator>,
    pub(crate) streams: StreamTable,
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) rows: RowTotals,
    pub(crate) segments: SegmentTotals,
}

pub(crate) async fn scan_metric(
    task: &Task,
    query: MetricQuery,
    range_reads: Vec<RangeRead>,
) -> Result<MetricScan, CallError> {
    let clock = &task.context.deps.env.clock;
    let mut scan = Scan {
        task,
        threads: Arc::new(Threads::new(&task.context.deps.shared_threads, || query.new_accumulator())),
        query: Arc::new(query),
        deduplicator: Arc::default(),
        streams: KnownStreams::new(task.context.has_several_tenants()),
        ingester_totals: RowTotals::default(),
        chunk_totals: Arc::default(),
    };
    let (mut heads, mut segments, mut fetching) = (Vec::new(), SegmentTotals::default(), Duration::ZERO);
    for group in range_reads.chunks(OPEN_READS) {
        let reads: Vec<Read> = group.iter().map(|one| one.read.clone()).collect();
        let open = task.context.open_sources(&reads).await?;
        let begun = clock.monotonic();
        for (RangeRead { read, ranges }, sources) in group.iter().zip(open.reads) {
            scan.read(read, ranges, sources).await?;
        }
        fetching += clock.monotonic().since(begun);
        heads.extend(open.heads);
        segments.add(&open.segments);
    }
    let mut rows = scan.ingester_totals;
    rows.rows += scan.chunk_totals.rows.load(Ordering::Relaxed);
    rows.line_bytes += scan.chunk_totals.bytes.load(Ordering::Relaxed);
    rows.fetch_ns = nanos(fetching);
    let accumulators = scan.threads.take_results();
    Ok(MetricScan { query: scan.query, accumulators, streams: scan.streams.table, heads, rows, segments })
}

struct Scan<'a> {
    task: &'a Task,
    query: Arc<MetricQuery>,
    threads: Arc<Threads<MetricAccumulator>>,
    /// Rows that may have copies, shared by all threads.
    deduplicator: Arc<Deduplicator>,
    streams: KnownStreams,
    ingester_totals: RowTotals,
    chunk_totals: Arc<ChunkTotals>,
}

#[derive(Default)]
struct ChunkTotals {
    rows: AtomicU64,
    bytes: AtomicU64,
}

/// A chunk, and the columns that the query needs of it.
struct ChunkWork {
    place: Arc<ChunkPlace>,
    rows: ChunkRows,
    needed: ColumnSet,
}

impl ChunkWork {
    fn pages(&self) -> Vec<PageRef> {
        let mut pages = self.place.directory.pages(Columns::ALL);
        pages.retain(|page| self.needed.has(page.column));
        pages
    }
}

impl Scan<'_> {
    async fn read(&mut self, read: &Read, ranges: &[usize], sources: ReadSources) -> Result<(), CallError> {
        let ReadSources { mut rows, segments } = sources;
        let ranges: Arc<[usize]> = ranges.into();
        let (mut plan, mut budget) = (ReadPlan::default(), self.task.context.budget());
        for planned in segments {
            plan.add(planned, &mut self.streams, &mut budget)?;
        }
        let (mut thread, permit) = self.threads.take().await?;
        let (query, deduplicator) = (Arc::clone(&self.query), Arc::clone(&self.deduplicator));
        let target = RowTarget { query, ranges: Arc::clone(&ranges), deduplicator };
        let (streams, covered) = (&mut self.streams, &mut plan.covered);
        thread.result = add_all(&self.task.cpu, target, &mut rows, streams, covered, thread.result).await?;
        self.threads.put_back(thread, permit);
        self.ingester_totals.add(rows.totals());
        let overlaps = Arc::new(Overlaps::of(plan.covered));
        let window = (read.start, read.end);
        let units = plan.units.into_iter().map(|unit| self.read_unit(unit, &ranges, &overlaps, window));
        let mut running = stream::iter(units).buffer_unordered(self.threads.count + PREFETCHED_UNITS);
        while running.try_next().await?.is_some() {
            let bytes = self.ingester_totals.line_bytes + self.chunk_totals.bytes.load(Ordering::Relaxed);
            refuse_bytes(bytes, self.task.context.max_bytes)?;
        }
        Ok(())
    }

    /// Fetches the pages of a unit, and scans them when a thread is free.
    async fn read_unit(
        &self,
        planned: PlannedUnit,
        ranges: &Arc<[usize]>,
        overlaps: &Arc<Overlaps>,
        window: (Timestamp, Timestamp),
    ) -> Result<(), CallError> {
        let mut chunks = Vec::with_capacity(planned.unit.chunks.len());
        for (place, chunk) in &planned.unit.chunks {
            let rows = planned.rows(chunk, overlaps, window)?;
            let is_contested = rows
                .streams
                .iter()
                .any(|stream| stream.contested.touches(chunk.first.nanos(), chunk.last.nanos()));
            let needed = self.query.columns_to_read(ranges, is_contested);
            chunks.push(ChunkWork { place: Arc::clone(place), rows, needed });
        }
        while !chunks.is_empty() {
            let pages = chunks.iter().map(|chunk| chunk.pages()).collect();
            let Some(entry) = chunks.first().map(|chunk| Arc::clone(&chunk.place.entry)) else { break };
            let pages = planned.reader.fetch(&entry, pages).await?;
            let fetched = chunks.into_iter().zip(pages).collect();
            chunks = self.scan_chunks(&planned, ranges, fetched).await?;
        }
        Ok(())
    }

    /// Returns the chunks that need more columns.
    async fn scan_chunks(
        &self,
        planned: &PlannedUnit,
        ranges: &Arc<[usize]>,
        fetched: Vec<(ChunkWork, Pages)>,
    ) -> Result<Vec<ChunkWork>, CallError> {
        let (mut thread, permit) = self.threads.take().await?;
        let (query, ranges, deduplicator) =
            (Arc::clone(&self.query), Arc::clone(ranges), Arc::clone(&self.deduplicator));
        let (reader, totals) = (Arc::clone(&planned.reader), Arc::clone(&self.chunk_totals));
        let raw_bytes = fetched.iter().map(|(work, _)| work.place.directory.info().raw_bytes).sum();
        let step = move |stop: &StopFlag| {
            let mut incomplete = Vec::new();
            for (mut work, pages) in fetched {
                // The query was cancelled, so its partial results are not needed.
                if stop.is_set() {
                    break;
                }
                let chunk = work.place.directory.chunk(pages);
                let Thread { result, decoder } = &mut thread;
                let read = query.read_chunk(&ranges, &work.rows, &chunk, decoder, result, &deduplicator);
                let info = *chunk.info();
                chunk.recycle(decoder);

                match read {
                    Ok(rows) => {
                        reader.count_chunk();
                        let raw_bytes = info.raw_bytes;
                        if work.needed.lines {
                            reader.count_decompressed(raw_bytes);
                        }
                        let bytes = raw_bytes * rows / (info.rows as u64).max(1);
                        totals.rows.fetch_add(rows, Ordering::Relaxed);
                        totals.bytes.fetch_add(bytes, Ordering::Relaxed);
                    }
                    Err(ReadFailure::Chunk(ReadError::NotFetched(_))) if work.needed != ColumnSet::ALL => {
                        work.needed = ColumnSet::ALL;
                        incomplete.push(work);
                    }
                    Err(failure) => return Err((work.place, failure)),
                }
            }
            Ok((thread, incomplete))
        };
        match self.task.scan(raw_bytes, step).await? {
            Ok((thread, incomplete)) => {
                self.threads.put_back(thread, permit);
                Ok(incomplete)
            }
            Err((_, ReadFailure::Query(error))) => Err(to_call_error(&error)),
            Err((_, ReadFailure::Plan)) => Err(invalid_plan()),
            Err((place, ReadFailure::Chunk(error))) => {
                Err(planned.reader.report_unreadable(&place, error).await)
            }
        }
    }
}
