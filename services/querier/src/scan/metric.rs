//! Scans rows and chunks for a metric query.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{Deduplicator, MetricAccumulator, MetricQuery, Overlaps, ReadFailure};
use larch_logql::{LabelNeed, StopFlag};
use larch_proto::CountedLabels;
use larch_rpc::CallError;
use larch_segment::{Column, ReadError};

use super::counted::add_counts;
use super::ingester_rows::{RowTarget, add_all};
use super::plan::{PlanPart, ReadPlan, SourceUnit};
use super::streams::KnownStreams;
use super::threads::{Thread, Threads};
use super::ties;
use super::totals::ChunkTotals;
use super::units::{ChunkWork, Unit, batch_units, keep_uncounted, prepare};
use crate::counts::{CountQuery, CountRefusal, CountResult, UncountedRanges, count};
use crate::rows::{
    AnswerHead, ChunkPlace, Pages, RangeRead, Read, ReadSources, Reader, RowTotals, SegmentTotals, nanos,
    refuse_bytes,
};
use crate::task::Task;

/// How many batches are fetched while all threads are busy.
const PREFETCHED_BATCHES: usize = 2;

/// Preparing this many chunks takes about half a millisecond.
const CHUNKS_PER_STEP: usize = 512;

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
    let labels = Arc::new(match query.labels_to_read() {
        LabelNeed::All => CountedLabels::All,
        LabelNeed::Only(names) => CountedLabels::Only(names),
    });
    let mut scan = Scan {
        task,
        threads: Arc::new(Threads::new(&task.context.deps.shared_threads, || query.new_accumulator())),
        query: Arc::new(query),
        deduplicator: Arc::default(),
        streams: KnownStreams::new(&task.context),
        ingester_totals: RowTotals::default(),
        chunk_totals: Arc::default(),
    };
    let mut heads = Vec::new();
    let mut segments = SegmentTotals::default();
    let mut refusal = None;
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
        if scan.query.has_unexpected_error() {
            break;
        }
        let reads: Vec<Read> =
            group.iter().map(|(read, _)| Read { labels: Arc::clone(&labels), ..read.clone() }).collect();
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

impl Scan<'_> {
    fn target(&self, ranges: Vec<usize>, only: Option<UncountedRanges>) -> Arc<RowTarget> {
        let query = Arc::clone(&self.query);
        let deduplicator = Arc::clone(&self.deduplicator);
        Arc::new(RowTarget { query, ranges, deduplicator, only })
    }

    async fn read(
        &mut self,
        read: &Read,
        target: &Arc<RowTarget>,
        sources: ReadSources,
    ) -> Result<(), CallError> {
        let ReadSources { mut rows, segments } = sources;
        let ReadPlan { mut parts, mut covered, mut budget } = ReadPlan::new(
            segments,
            read,
            SourceUnit::Segment,
            &mut self.streams,
            self.task.context.budget(),
        )?;
        let (mut thread, permit) = self.threads.take().await?;
        let streams = &mut self.streams;
        let mut contested = Vec::new();
        let adding =
            add_all(&self.task.cpu, target, &mut rows, streams, &mut covered, &mut contested, thread.result);
        thread.result = adding.await?;
        self.threads.put_back(thread, permit);
        self.ingester_totals.add(rows.totals());
        budget.take(size_of_val(contested.as_slice()))?;
        if let Some(only) = &target.only {
            parts.iter_mut().try_for_each(|part| keep_uncounted(part, only, &mut budget))?;
        }
        let mut overlaps = Overlaps::of(covered);
        let needs_lines = self.query.needs_whole_lines(&target.ranges);
        // Comparing times first pays only if the lines are not read anyway.
        if !overlaps.is_empty() && !needs_lines {
            parts.iter_mut().for_each(|part| part.set_contested(&overlaps));
            overlaps = ties::narrow(self.task, read, &parts, &contested, overlaps).await?;
        }
        let units = self.prepare_units(parts, target, overlaps).await?;
        let batches =
            batch_units(units, self.threads.count).into_iter().map(|batch| self.read_batch(batch, target));
        let mut running = stream::iter(batches).buffer_unordered(self.threads.count + PREFETCHED_BATCHES);
        while running.try_next().await?.is_some() {
            let bytes = self.ingester_totals.line_bytes + self.chunk_totals.bytes();
            refuse_bytes(bytes, self.task.context.max_bytes)?;
        }
        Ok(())
    }

    /// Counts the chunks for which the index is enough, and returns the others.
    async fn prepare_units(
        &self,
        mut parts: Vec<PlanPart>,
        target: &Arc<RowTarget>,
        overlaps: Overlaps,
    ) -> Result<Vec<Unit>, CallError> {
        let overlaps = Arc::new(overlaps);
        let mut steps = Vec::new();
        while !parts.is_empty() {
            let mut chunks = 0;
            let is_full = |part: &PlanPart| {
                chunks += part.chunks.len();
                chunks >= CHUNKS_PER_STEP
            };
            let taken = parts.iter().position(is_full).map_or(parts.len(), |last| last + 1);
            let parts = parts.drain(..taken).collect::<Vec<_>>();
            let target = Arc::clone(target);
            let overlaps = Arc::clone(&overlaps);
            steps.push(async move {
                let (mut thread, permit) = self.threads.take().await?;
                let step = self.task.cpu.run(move |_| {
                    let mut units = Vec::new();
                    for mut part in parts {
                        part.set_contested(&overlaps);
                        prepare(part, &target, &mut thread.result, &mut units)?;
                    }
                    Ok::<_, CallError>((thread, units))
                });
                let (thread, units) = step.await??;
                self.threads.put_back(thread, permit);
                Ok::<_, CallError>(units)
            });
        }
        stream::iter(steps).buffered(self.threads.count).try_concat().await
    }

    /// Fetches the pages of some units, and scans them when a thread is free.
    async fn read_batch(&self, mut units: Vec<Unit>, target: &Arc<RowTarget>) -> Result<(), CallError> {
        // After an unexpected error, the query starts again.
        while !units.is_empty() && !self.query.has_unexpected_error() {
            for chunk in units.iter_mut().flat_map(|unit| &mut unit.chunks) {
                chunk.needed = self.query.with_known_columns(chunk.needed);
            }
            // Units that turn out to need large columns would not fit into memory together.
            let taken = if units.iter().all(Unit::is_light) { units.len() } else { 1 };
            let fetched = try_join_all(units.drain(..taken).map(|unit| self.fetch(unit, target))).await?;
            units.extend(self.scan_chunks(fetched).await?);
        }
        Ok(())
    }

    /// The unit must not be empty.
    async fn fetch(&self, unit: Unit, target: &Arc<RowTarget>) -> Result<FetchedChunks, CallError> {
        let Unit { reader, chunks } = unit;
        let pages = chunks.iter().map(|chunk| chunk.needed.pages(&chunk.place.directory)).collect();
        let pages = reader.fetch(&chunks[0].place.entry, pages).await?;
        let target = Arc::clone(target);
        let totals = Arc::clone(&self.chunk_totals);
        Ok(FetchedChunks { chunks: chunks.into_iter().zip(pages).collect(), target, reader, totals })
    }

    /// Returns the chunks that need more columns.
    async fn scan_chunks(&self, fetched: Vec<FetchedChunks>) -> Result<Vec<Unit>, CallError> {
        let (mut thread, permit) = self.threads.take().await?;
        let works = fetched.iter().flat_map(|unit| &unit.chunks);
        let raw_bytes = works.map(|(work, _)| work.place.directory.info().raw_bytes).sum();
        let step = self.task.scan(raw_bytes, move |stop| {
            let mut incomplete = Vec::new();
            for unit in fetched {
                let reader = Arc::clone(&unit.reader);
                match unit.scan(&mut thread, stop) {
                    Ok(chunks) if chunks.is_empty() => {}
                    Ok(chunks) => incomplete.push(Unit { reader, chunks }),
                    Err((place, failure)) => return Err((reader, place, failure)),
                }
            }
            Ok((thread, incomplete))
        });
        match step.await? {
            Ok((thread, incomplete)) => {
                self.threads.put_back(thread, permit);
                Ok(incomplete)
            }
            Err((reader, place, failure)) => Err(reader.report(&place, failure).await),
        }
    }
}

/// A unit with its pages.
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
            // Another chunk has shown that more metadata is needed, and this one would most likely fail too.
            let known = query.with_known_columns(work.needed);
            if known != work.needed && pages.iter().any(|(page, _)| page.column == Column::Shapes) {
                incomplete.push(ChunkWork { needed: known, ..work });
                continue;
            }
            let chunk = work.place.directory.chunk(pages);
            match query.read_chunk(ranges, &work.rows, &chunk, decoder, result, deduplicator) {
                Ok(rows) => {
                    self.reader.count_chunk();
                    self.totals.add(&chunk, rows);
                }
                Err(failure @ ReadFailure::Chunk(ReadError::NotFetched(_))) => {
                    work.needed = query
                        .more_columns(ranges, work.needed, &chunk, decoder)
                        .ok_or_else(|| (Arc::clone(&work.place), failure))?;
                    incomplete.push(work);
                }
                Err(failure) => return Err((work.place, failure)),
            }
            self.reader.count_decompressed(&chunk);
            chunk.recycle(decoder);
        }
        Ok(incomplete)
    }
}
