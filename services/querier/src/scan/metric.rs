//! Scans rows and chunks for a metric query.

use std::sync::Arc;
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
use super::totals::ChunkTotals;
use crate::rows::{
    AnswerHead, ChunkPlace, Pages, RangeRead, Read, ReadSources, Reader, RowTotals, SegmentTotals, nanos,
    refuse_bytes,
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
    let (mut heads, mut segments) = (Vec::new(), SegmentTotals::default());
    let mut fetching = Duration::ZERO;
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
    scan.chunk_totals.add_to(&mut rows);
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
        let (mut plan, mut budget) = (ReadPlan::default(), self.task.context.budget());
        for planned in segments {
            plan.add(planned, &mut self.streams, &mut budget)?;
        }
        let (mut thread, permit) = self.threads.take().await?;
        let (query, deduplicator) = (Arc::clone(&self.query), Arc::clone(&self.deduplicator));
        let target = Arc::new(RowTarget { query, ranges: ranges.to_vec(), deduplicator });
        let (streams, covered) = (&mut self.streams, &mut plan.covered);
        thread.result = add_all(&self.task.cpu, &target, &mut rows, streams, covered, thread.result).await?;
        self.threads.put_back(thread, permit);
        self.ingester_totals.add(rows.totals());
        let overlaps = Overlaps::of(plan.covered);
        let window = (read.start, read.end);
        let units = plan.units.into_iter().map(|unit| self.read_unit(unit, &target, &overlaps, window));
        let mut running = stream::iter(units).buffer_unordered(self.threads.count + PREFETCHED_UNITS);
        while running.try_next().await?.is_some() {
            let bytes = self.ingester_totals.line_bytes + self.chunk_totals.bytes();
            refuse_bytes(bytes, self.task.context.max_bytes)?;
        }
        Ok(())
    }

    /// Fetches the pages of a unit, and scans them when a thread is free.
    async fn read_unit(
        &self,
        planned: PlannedUnit,
        target: &Arc<RowTarget>,
        overlaps: &Overlaps,
        window: (Timestamp, Timestamp),
    ) -> Result<(), CallError> {
        let mut chunks = Vec::with_capacity(planned.unit.chunks.len());
        for (place, chunk) in &planned.unit.chunks {
            let rows = planned.rows(chunk, overlaps, window)?;
            let is_contested = rows
                .streams
                .iter()
                .any(|stream| stream.contested.touches(chunk.first.nanos(), chunk.last.nanos()));
            let needed = self.query.columns_to_read(&target.ranges, is_contested);
            chunks.push(ChunkWork { place: Arc::clone(place), rows, needed });
        }
        while !chunks.is_empty() {
            let pages = chunks.iter().map(|chunk| chunk.pages()).collect();
            let Some(entry) = chunks.first().map(|chunk| Arc::clone(&chunk.place.entry)) else { break };
            let pages = planned.reader.fetch(&entry, pages).await?;
            let fetched = FetchedChunks {
                chunks: chunks.into_iter().zip(pages).collect(),
                target: Arc::clone(target),
                reader: Arc::clone(&planned.reader),
                totals: Arc::clone(&self.chunk_totals),
            };
            chunks = self.scan_chunks(fetched).await?;
        }
        Ok(())
    }

    /// Returns the chunks that need more columns.
    async fn scan_chunks(&self, fetched: FetchedChunks) -> Result<Vec<ChunkWork>, CallError> {
        let (mut thread, permit) = self.threads.take().await?;
        let reader = Arc::clone(&fetched.reader);
        let raw_bytes = fetched.chunks.iter().map(|(work, _)| work.place.directory.info().raw_bytes).sum();
        let step = self.task.scan(raw_bytes, move |stop| {
            fetched.scan(&mut thread, stop).map(|incomplete| (thread, incomplete))
        });
        match step.await? {
            Ok((thread, incomplete)) => {
                self.threads.put_back(thread, permit);
                Ok(incomplete)
            }
            Err((place, failure)) => Err(reader.report(&place, failure).await),
        }
    }
}

/// Chunks with their pages: the work of one step on a thread.
struct FetchedChunks {
    chunks: Vec<(ChunkWork, Pages)>,
    target: Arc<RowTarget>,
    reader: Arc<Reader>,
    totals: Arc<ChunkTotals>,
}

impl FetchedChunks {
    /// Returns the chunks that need more columns.
    fn scan(
        self,
        thread: &mut Thread<MetricAccumulator>,
        stop: &StopFlag,
    ) -> Result<Vec<ChunkWork>, (Arc<ChunkPlace>, ReadFailure)> {
        let RowTarget { query, ranges, deduplicator } = &*self.target;
        let Thread { result, decoder } = thread;
        let mut incomplete = Vec::new();
        for (mut work, pages) in self.chunks {
            // The query was cancelled, so its partial results are not needed.
            if stop.is_set() {
                break;
            }
            let chunk = work.place.directory.chunk(pages);
            match query.read_chunk(ranges, &work.rows, &chunk, decoder, result, deduplicator) {
                Ok(rows) => {
                    self.reader.count_chunk();
                    if work.needed.lines {
                        self.reader.count_decompressed(chunk.info().raw_bytes);
                    }
                    self.totals.add(&chunk, rows);
                }
                Err(ReadFailure::Chunk(ReadError::NotFetched(_))) if work.needed != ColumnSet::ALL => {
                    work.needed = ColumnSet::ALL;
                    incomplete.push(work);
                }
                Err(failure) => return Err((work.place, failure)),
            }
            chunk.recycle(decoder);
        }
        Ok(incomplete)
    }
}
