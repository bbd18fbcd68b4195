//! Scans rows and chunks for a log query.
//!
//! Chunks are read in the order of the result and only while they can still have a row of it, so a query with
//! a limit stops early.

mod chunks;
mod ingester_rows;
mod step;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt};
use larch_engine::{LogEntries, LogQuery, Overlaps};
use larch_logql::LogEvaluation;
use larch_rpc::CallError;
use larch_types::SegmentId;

use super::plan::{ReadPlan, SourceUnit};
use super::streams::KnownStreams;
use super::threads::Threads;
use super::totals::ChunkTotals;
use crate::feed::feed;
use crate::rows::{
    AnswerHead, OpenSources, Read, ReadSources, RowTotals, SegmentTotals, nanos, refuse_bytes, to_call_error,
};
use crate::task::Task;
use chunks::{LogChunk, LogChunks};
use ingester_rows::IngesterEntries;
use step::{LogChunkWork, StepFailure, process_chunks};

/// Most chunks that are fetched together. Their lines are in memory at the same time.
const MAX_BATCH: usize = 8;

/// How many batches are fetched while all threads are busy.
const PREFETCHED_BATCHES: usize = 2;

/// Result of a log query.
pub(crate) struct LogScan<R> {
    /// In the order of the result.
    pub(crate) rows: Vec<R>,
    /// Number of rows that passed all stages.
    pub(crate) passed: u64,
    pub(crate) run_ns: u64,
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) totals: RowTotals,
    pub(crate) segments: SegmentTotals,
    pub(crate) streams: KnownStreams,
}

/// `finish` takes the rows from the evaluation.
pub(crate) async fn scan_logs<R: Send + 'static>(
    task: &Task,
    query: LogQuery,
    read: &Read,
    finish: fn(LogEvaluation) -> Vec<R>,
) -> Result<LogScan<R>, CallError> {
    let OpenSources { reads, heads, segments } =
        task.context.open_sources(std::slice::from_ref(read)).await?;
    let clock = &*task.context.deps.env.clock;
    let begun = clock.monotonic();
    let mut scan = Scan {
        task,
        read,
        threads: Arc::new(Threads::new(&task.context.deps.shared_threads, || query.entries())),
        query: Arc::new(query),
        streams: KnownStreams::new(&task.context),
        chunk_totals: Arc::default(),
    };
    let mut totals = RowTotals::default();
    for sources in reads {
        totals.add(scan.read(sources).await?);
    }
    totals.fetch_ns = nanos(clock.monotonic().since(begun));
    let begun = clock.monotonic();
    let query = Arc::clone(&scan.query);
    let entries = scan.threads.take_results();
    let merged =
        task.cpu.run(move |_| query.merge(entries).map(|all| (all.passed(), all.duplicates(), finish(all))));
    let (passed, duplicates, rows) = merged.await?.map_err(|error| to_call_error(&error))?;
    scan.chunk_totals.add_to(&mut totals);
    totals.duplicates += duplicates;
    totals.rows = totals.rows.saturating_sub(duplicates);
    let run_ns = nanos(clock.monotonic().since(begun));
    Ok(LogScan { rows, passed, run_ns, heads, totals, segments, streams: scan.streams })
}

struct Scan<'a> {
    task: &'a Task,
    read: &'a Read,
    query: Arc<LogQuery>,
    threads: Arc<Threads<LogEntries>>,
    streams: KnownStreams,
    chunk_totals: Arc<ChunkTotals>,
}

impl Scan<'_> {
    async fn read(&mut self, sources: ReadSources) -> Result<RowTotals, CallError> {
        let ReadSources { mut rows, segments } = sources;
        let mut plan = ReadPlan::new(
            segments,
            self.read,
            SourceUnit::Chunk,
            &mut self.streams,
            self.task.context.budget(),
        )?;
        let (mut thread, permit) = self.threads.take().await?;
        let entries = IngesterEntries::new(&self.query, thread.result);
        let entries = feed(&self.task.cpu, &mut rows, entries).await?;
        plan.covered.extend(entries.covered(rows.streams(), &mut self.streams));
        thread.result = entries.into_entries();
        self.threads.put_back(thread, permit);
        let overlaps = Overlaps::of(plan.covered);
        self.read_chunks(LogChunks::new(plan.parts, &overlaps, self.read.direction)?).await?;
        Ok(rows.totals())
    }

    /// Starts with one chunk and doubles the number of chunks and parallel batches, because many queries need
    /// few rows.
    async fn read_chunks(&self, mut chunks: LogChunks) -> Result<(), CallError> {
        let max_batch = MAX_BATCH.min(self.task.context.deps.chunks_ahead.max(1));
        let max_running = self.threads.count + PREFETCHED_BATCHES;
        let mut batch_size = 1;
        let mut parallel = 1;
        let mut running = FuturesUnordered::new();
        loop {
            while running.len() < parallel {
                let batch = chunks.next(batch_size, &self.query);
                if batch.is_empty() {
                    break;
                }
                batch_size = (batch_size * 2).min(max_batch);
                running.push(self.read_batch(batch));
            }
            match running.next().await {
                None => return Ok(()),
                Some(result) => result?,
            }
            refuse_bytes(self.chunk_totals.bytes(), self.task.context.max_bytes)?;
            parallel = (parallel * 2).min(max_running);
        }
    }

    /// Fetches the columns for filters first, and the others only for chunks with matching rows.
    async fn read_batch(&self, chunks: Vec<LogChunk>) -> Result<(), CallError> {
        let mut works: Vec<LogChunkWork> =
            chunks.into_iter().map(|chunk| LogChunkWork::new(chunk, &self.query)).collect();
        while !works.is_empty() {
            self.fetch(&mut works).await?;
            works = self.process(works).await?;
        }
        Ok(())
    }

    /// Fetches the next pages of each chunk, with one request for each segment.
    async fn fetch(&self, works: &mut [LogChunkWork]) -> Result<(), CallError> {
        let mut segments: Vec<SegmentId> = works.iter().map(LogChunkWork::segment).collect();
        segments.sort_unstable();
        segments.dedup();
        for segment in segments {
            let mut of_segment: Vec<&mut LogChunkWork> =
                works.iter_mut().filter(|work| work.segment() == segment).collect();
            let Some((reader, entry)) = of_segment.first().map(|work| work.place()) else { continue };
            let pages = of_segment.iter().map(|work| work.next_pages()).collect();
            let fetched = reader.fetch(&entry, pages).await?;
            for (work, pages) in of_segment.iter_mut().zip(fetched) {
                work.add(pages);
            }
        }
        Ok(())
    }

    /// Returns the chunks that need more columns.
    async fn process(&self, works: Vec<LogChunkWork>) -> Result<Vec<LogChunkWork>, CallError> {
        let (mut thread, permit) = self.threads.take().await?;
        let query = Arc::clone(&self.query);
        let totals = Arc::clone(&self.chunk_totals);
        let step = self.task.scan(works.iter().map(LogChunkWork::raw_bytes).sum(), move |stop| {
            let incomplete = process_chunks(works, &query, &mut thread, &totals, || stop.is_set());
            (thread, incomplete)
        });
        let (thread, incomplete) = step.await?;
        self.threads.put_back(thread, permit);
        match incomplete {
            Ok(incomplete) => Ok(incomplete),
            Err(StepFailure { reader, place, failure }) => Err(reader.report(&place, failure).await),
        }
    }
}
