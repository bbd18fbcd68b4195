//! Scans rows and chunks for a metric query.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{
    ChunkRows, ColumnSet, Deduplicator, MetricAccumulator, MetricQuery, Overlaps, ReadFailure, TieFinder,
};
use larch_logql::StopFlag;
use larch_rpc::CallError;
use larch_segment::ReadError;
use larch_types::Timestamp;

use super::counted::add_counts;
use super::ingester_rows::{RowTarget, add_all};
use super::plan::{KnownStreams, PlannedUnit, ReadPlan};
use super::threads::{Thread, Threads};
use super::ties::{self, ContestedUnit};
use super::totals::ChunkTotals;
use crate::counts::{CountQuery, CountRefusal, CountResult, UncountedRanges, count};
use crate::rows::{
    AnswerHead, ChunkPlace, Pages, RangeRead, Read, ReadSources, Reader, RowTotals, SegmentTotals, nanos,
    refuse_bytes,
};
use crate::task::Task;

/// How many units are fetched while all threads are busy.
const PREFETCHED_UNITS: usize = 2;

/// Without lines, a unit mostly has a tenth of the bytes, and takes less time to scan than to fetch.
const PREFETCHED_WITHOUT_LINES: usize = 14;

/// Reads that are open at the same time. Ingesters hold decoded chunks for each, and a query can have a thousand selectors.
/// Most have one or two.
const OPEN_READS: usize = 4;

/// A read of a metric query.
pub(crate) struct MetricRead {
    pub(crate) read: RangeRead,
    /// How histograms can count its rows, or why they cannot.
    pub(crate) count: Result<CountQuery, CountRefusal>,
}

/// Result of scanning all rows of a metric query.
pub(crate) struct MetricScan {
    pub(crate) query: Arc<MetricQuery>,
    /// Partial result of each thread.
    pub(crate) accumulators: Vec<MetricAccumulator>,
    pub(crate) streams: KnownStreams,
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) rows: RowTotals,
    pub(crate) segments: SegmentTotals,
    /// Why some read could not use histograms.
    pub(crate) refusal: Option<CountRefusal>,
}

pub(crate) async fn scan_metric(
    task: &Task,
    query: MetricQuery,
    reads: Vec<MetricRead>,
) -> Result<MetricScan, CallError> {
    let clock = &task.context.deps.env.clock;
    let mut scan = Scan {
        task,
        threads: Arc::new(Threads::new(&task.context.deps.shared_threads, || query.new_accumulator())),
        query: Arc::new(query),
        deduplicator: Arc::default(),
        streams: KnownStreams::new(&task.context),
        ingester_totals: RowTotals::default(),
        chunk_totals: Arc::default(),
    };
    let (mut heads, mut segments, mut refusal) = (Vec::new(), SegmentTotals::default(), None);
    let mut row_reads: Vec<(Read, Arc<RowTarget>)> = Vec::new();
    for MetricRead { read: RangeRead { read, ranges }, count: query } in reads {
        let counted = match query {
            Ok(query) => count(&task.context, &query).await?,
            Err(reason) => Err(reason),
        };
        match counted {
            Ok(CountResult { counts, reads, uncounted, heads: counted_heads }) => {
                let target = scan.target(ranges, Some(uncounted));
                let (mut thread, permit) = scan.threads.take().await?;
                let adding =
                    add_counts(&task.cpu, Arc::clone(&target), counts, &mut scan.streams, thread.result);
                thread.result = adding.await?;
                scan.threads.put_back(thread, permit);
                // The estimate that was checked against the limits leaves out chunks without the needles.
                for part in reads {
                    row_reads.push((Read { needles: read.needles.clone(), ..part }, Arc::clone(&target)));
                }
                heads.extend(counted_heads);
            }
            Err(reason) => {
                refusal = refusal.or(Some(reason));
                row_reads.push((read, scan.target(ranges, None)));
            }
        }
    }
    let mut fetching = Duration::ZERO;
    for group in row_reads.chunks(OPEN_READS) {
        let reads: Vec<Read> = group.iter().map(|(read, _)| read.clone()).collect();
        let open = task.context.open_sources(&reads).await?;
        let begun = clock.monotonic();
        for ((read, target), sources) in group.iter().zip(open.reads) {
            scan.read(read, target, sources).await?;
        }
        fetching += clock.monotonic().since(begun);
        heads.extend(open.heads);
        segments.add(&open.segments);
    }
    let mut rows = scan.ingester_totals;
    scan.chunk_totals.add_to(&mut rows);
    rows.fetch_ns = nanos(fetching);
    let accumulators = scan.threads.take_results();
    Ok(MetricScan { query: scan.query, accumulators, streams: scan.streams, heads, rows, segments, refusal })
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

impl Scan<'_> {
    fn target(&self, ranges: Vec<usize>, only: Option<UncountedRanges>) -> Arc<RowTarget> {
        let (query, deduplicator) = (Arc::clone(&self.query), Arc::clone(&self.deduplicator));
        Arc::new(RowTarget { query, ranges, deduplicator, only })
    }

    async fn read(
        &mut self,
        read: &Read,
        target: &Arc<RowTarget>,
        sources: ReadSources,
    ) -> Result<(), CallError> {
        let ReadSources { mut rows, segments } = sources;
        let mut plan = ReadPlan::default();
        for planned in segments {
            plan.add(planned, &mut self.streams)?;
        }
        // Comparing times first pays only if the lines are not read anyway.
        let needs_lines = self.query.needs_lines(&target.ranges);
        let mut loose = (!needs_lines).then(|| TieFinder::new(&self.task.context.memory));
        let (mut thread, permit) = self.threads.take().await?;
        let (cpu, streams, covered) = (&self.task.cpu, &mut self.streams, &mut plan.covered);
        thread.result =
            add_all(cpu, target, &mut rows, streams, covered, loose.as_mut(), thread.result).await?;
        self.threads.put_back(thread, permit);
        self.ingester_totals.add(rows.totals());
        let (mut overlaps, window) = (Overlaps::of(plan.covered), (read.start, read.end));
        if let Some(loose) = loose.filter(|_| !overlaps.is_empty()) {
            let units = contested_units(&plan.units, target, &overlaps, window)?;
            overlaps = ties::narrow(self.task, units, loose, overlaps).await?;
        }
        let prefetched = if needs_lines { PREFETCHED_UNITS } else { PREFETCHED_WITHOUT_LINES };
        let units = plan.units.into_iter().map(|unit| self.read_unit(unit, target, &overlaps, window));
        let mut running = stream::iter(units).buffer_unordered(self.threads.count + prefetched);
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
            let rows = planned.rows(chunk, overlaps, window, target.only.as_ref())?;
            if !rows.streams.is_empty() {
                let needed = self.query.columns_to_read(&target.ranges, &rows);
                chunks.push(ChunkWork { place: Arc::clone(place), rows, needed });
            }
        }
        while !chunks.is_empty() {
            let pages = chunks.iter().map(|chunk| chunk.needed.pages(&chunk.place.directory)).collect();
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
        let with_lines = fetched.chunks.iter().filter(|(work, _)| work.needed.lines);
        let raw_bytes = with_lines.map(|(work, _)| work.place.directory.info().raw_bytes).sum();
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

fn contested_units(
    units: &[PlannedUnit],
    target: &RowTarget,
    overlaps: &Overlaps,
    window: (Timestamp, Timestamp),
) -> Result<Vec<ContestedUnit>, CallError> {
    let mut contested = Vec::new();
    for planned in units {
        let mut chunks = Vec::new();
        for (place, chunk) in
            planned.unit.chunks.iter().filter(|(_, chunk)| planned.is_contested(chunk, overlaps))
        {
            chunks.push((Arc::clone(place), planned.rows(chunk, overlaps, window, target.only.as_ref())?));
        }
        chunks.retain(|(_, rows)| rows.is_contested());
        if !chunks.is_empty() {
            contested.push(ContestedUnit { reader: Arc::clone(&planned.reader), chunks });
        }
    }
    Ok(contested)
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
        let RowTarget { query, ranges, deduplicator, .. } = &*self.target;
        let Thread { result, decoder } = thread;
        let mut incomplete = Vec::new();
        for (mut work, pages) in self.chunks {
            // The query was cancelled, so its partial results are not needed.
            if stop.is_set() {
                break;
            }
            let chunk = work.place.directory.chunk(pages);
            match query.read_chunk(ranges, &work.rows, &chunk, decoder, result, deduplicator) {
                Ok(None) => {}
                Ok(Some(rows)) => {
                    self.reader.count_chunk();
                    if work.needed.lines {
                        self.reader.count_decompressed(chunk.info().raw_bytes);
                    }
                    self.totals.add(&chunk, rows);
                }
                Err(failure @ ReadFailure::Chunk(ReadError::NotFetched(_))) => {
                    work.needed = work.needed.widened().ok_or_else(|| (Arc::clone(&work.place), failure))?;
                    incomplete.push(work);
                }
                Err(failure) => return Err((work.place, failure)),
            }
            chunk.recycle(decoder);
        }
        Ok(incomplete)
    }
}
