//! Scans all rows of one read. Queries for fields, patterns and tables need that.

use std::sync::Arc;

use larch_engine::{ChunkRows, ColumnSet, Overlaps, ReadFailure};
use larch_logql::{EvalError, Memory, QueryBudget};
use larch_rpc::CallError;
use larch_segment::{Chunk, Decoder, ReadError, Section};
use larch_types::Monotonic;
use tokio::sync::OwnedSemaphorePermit;

use super::ingester_rows::{RowSink, add_all};
use super::plan::{PlanPart, ReadPlan, SourceUnit};
use super::streams::KnownStreams;
use super::threads::{Thread, Threads};
use super::ties;
use super::totals::ChunkTotals;
use super::units::ChunkWork;
use crate::rows::{
    AnswerHead, Budget, ChunkPlace, MergedRows, OpenSources, Pages, Read, ReadSources, Reader, RowTotals,
    SegmentTotals, invalid_plan, is_unit_full, nanos, refuse_bytes,
};
use crate::task::Task;

/// How many units are fetched while all threads are busy.
const PREFETCHED_UNITS: usize = 2;

/// A query that also takes chunks.
pub(super) trait ChunkSink: RowSink {
    fn new_partial(&self) -> Self::Partial;

    /// The columns to fetch first.
    fn columns(&self, _: &ChunkRows) -> ColumnSet {
        ColumnSet::ROWS
    }

    /// The columns to fetch if [`ChunkSink::add_chunk`] has missed a page of this section.
    fn more_columns(&self, _fetched: ColumnSet, _: Section, _: &Chunk, _: &mut Decoder) -> Option<ColumnSet> {
        None
    }

    /// Returns the number of rows in the time range of the read.
    fn add_chunk(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
        partial: &mut Self::Partial,
    ) -> Result<u64, ReadFailure>;
}

/// Neighbouring chunks of one segment.
pub(super) struct FullScanUnit {
    reader: Arc<Reader>,
    chunks: Vec<(Arc<ChunkPlace>, ChunkRows)>,
}

/// A scan that has added the rows of ingesters. The caller chooses the order of the units.
pub(super) struct OpenScan<'a, S: ChunkSink> {
    pub(super) scan: FullScan<'a, S>,
    /// The result of the rows of ingesters.
    pub(super) partial: S::Partial,
    /// In the order of the plan.
    pub(super) units: Vec<FullScanUnit>,
    pub(super) report: ScanReport,
}

/// The sources and the cost of a scan.
pub(crate) struct ScanReport {
    pub(crate) streams: KnownStreams,
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) rows: RowTotals,
    pub(crate) segments: SegmentTotals,
    /// Holds the memory of the units, and of the streams of ingesters.
    _memory: (Budget, MergedRows),
}

pub(super) struct FullScan<'a, S: ChunkSink> {
    task: &'a Task,
    query: Arc<S>,
    threads: Threads<S::Partial>,
    chunk_totals: Arc<ChunkTotals>,
    ingester_bytes: u64,
    begun: Monotonic,
}

pub(super) async fn open_scan<'a, S: ChunkSink>(
    task: &'a Task,
    query: Arc<S>,
    read: &Read,
) -> Result<OpenScan<'a, S>, CallError> {
    let context = &task.context;
    let OpenSources { mut reads, heads, segments } = context.open_sources(std::slice::from_ref(read)).await?;
    let ReadSources { mut rows, segments: planned } = reads.pop().ok_or_else(invalid_plan)?;
    let begun = context.deps.env.clock.monotonic();
    let mut streams = KnownStreams::new(context);
    let ReadPlan { mut parts, mut covered, mut budget } =
        ReadPlan::new(planned, read, SourceUnit::Segment, &mut streams, context.budget())?;
    let mut contested = Vec::new();
    let empty = query.new_partial();
    let partial =
        add_all(&task.cpu, &query, &mut rows, &mut streams, &mut covered, &mut contested, empty).await?;
    budget.take(size_of_val(contested.as_slice()))?;
    let overlaps = Overlaps::of(covered);
    // Only true ties need their lines.
    if !overlaps.is_empty() {
        parts.iter_mut().for_each(|part| part.set_contested(&overlaps));
        let tied = ties::narrow(task, read, &parts, &contested, overlaps).await?;
        parts.iter_mut().for_each(|part| part.set_contested(&tied));
    }
    let threads = Threads::new(&context.deps.shared_threads, || query.new_partial());
    let totals = rows.totals();
    let chunk_totals = Arc::default();
    let ingester_bytes = totals.line_bytes;
    Ok(OpenScan {
        scan: FullScan { task, query, threads, chunk_totals, ingester_bytes, begun },
        partial,
        units: list_units(parts)?,
        report: ScanReport { streams, heads, rows: totals, segments, _memory: (budget, rows) },
    })
}

fn list_units(parts: Vec<PlanPart>) -> Result<Vec<FullScanUnit>, CallError> {
    let mut units = Vec::new();
    for PlanPart { reader, entry, chunks: planned } in parts {
        let mut chunks = Vec::new();
        let mut bytes = 0;
        for chunk in planned {
            bytes += chunk.bytes;
            if !chunks.is_empty() && is_unit_full(chunks.len(), bytes) {
                units.push(FullScanUnit { reader: Arc::clone(&reader), chunks: std::mem::take(&mut chunks) });
                bytes = chunk.bytes;
            }
            chunks.push((chunk.place(&entry)?, chunk.rows));
        }
        units.push(FullScanUnit { reader, chunks });
    }
    Ok(units)
}

impl FullScanUnit {
    pub(super) fn rows(&self) -> impl Iterator<Item = &ChunkRows> {
        self.chunks.iter().map(|(_, rows)| rows)
    }

    pub(super) fn is_contested(&self) -> bool {
        self.rows().any(ChunkRows::is_contested)
    }
}

impl<S: ChunkSink> FullScan<'_, S> {
    /// Enough units to keep all threads busy.
    pub(super) const fn units_at_once(&self) -> usize {
        self.threads.count + PREFETCHED_UNITS
    }

    /// Adds a unit to the partial result of some thread.
    pub(super) async fn add_unit(&self, unit: FullScanUnit) -> Result<(), CallError> {
        let (thread, permit) = self.scan_unit(unit).await?;
        self.threads.put_back(thread, permit);
        Ok(())
    }

    /// Returns the result of a unit. A scan uses either this or [`FullScan::add_unit`].
    pub(super) async fn read_unit(&self, unit: FullScanUnit) -> Result<S::Partial, CallError> {
        let (mut thread, permit) = self.scan_unit(unit).await?;
        let partial = std::mem::replace(&mut thread.result, self.query.new_partial());
        self.threads.put_back(thread, permit);
        Ok(partial)
    }

    /// Completes the report, and returns the partial results of the threads.
    pub(super) fn finish(&self, report: &mut ScanReport) -> Vec<S::Partial> {
        self.chunk_totals.add_to(&mut report.rows);
        report.rows.fetch_ns = nanos(self.task.context.deps.env.clock.monotonic().since(self.begun));
        self.threads.take_results()
    }

    /// Fetches the pages of a unit, and scans them when a thread is free.
    async fn scan_unit(
        &self,
        unit: FullScanUnit,
    ) -> Result<(Thread<S::Partial>, OwnedSemaphorePermit), CallError> {
        let FullScanUnit { reader, chunks } = unit;
        let to_work = |(place, rows)| ChunkWork { needed: self.query.columns(&rows), place, rows };
        let mut chunks: Vec<ChunkWork> = chunks.into_iter().map(to_work).collect();
        loop {
            let wanted = chunks.iter().map(|chunk| chunk.needed.pages(&chunk.place.directory)).collect();
            let pages = reader.fetch(&chunks.first().ok_or_else(invalid_plan)?.place.entry, wanted).await?;
            let raw_bytes: u64 = chunks.iter().map(|chunk| chunk.place.directory.info().raw_bytes).sum();
            let scanner = ChunkScanner {
                query: Arc::clone(&self.query),
                totals: Arc::clone(&self.chunk_totals),
                budget: Arc::clone(&self.task.context.memory),
                reader: Arc::clone(&reader),
            };
            let (mut thread, permit) = self.threads.take().await?;
            let step = self.task.scan(raw_bytes, move |_| {
                let mut incomplete = Vec::new();
                for (work, pages) in chunks.into_iter().zip(pages) {
                    let place = Arc::clone(&work.place);
                    incomplete
                        .extend(scanner.scan(work, pages, &mut thread).map_err(|failure| (place, failure))?);
                }
                Ok::<_, (Arc<ChunkPlace>, ReadFailure)>((thread, incomplete))
            });
            (thread, chunks) = match step.await? {
                Ok(scanned) => scanned,
                Err((place, failure)) => return Err(reader.report(&place, failure).await),
            };
            refuse_bytes(self.ingester_bytes + self.chunk_totals.bytes(), self.task.context.max_bytes)?;
            if chunks.is_empty() {
                return Ok((thread, permit));
            }
            self.threads.put_back(thread, permit);
        }
    }
}

/// The part of a scan that runs on a thread.
struct ChunkScanner<S> {
    query: Arc<S>,
    totals: Arc<ChunkTotals>,
    budget: Arc<QueryBudget>,
    reader: Arc<Reader>,
}

impl<S: ChunkSink> ChunkScanner<S> {
    /// Returns the chunk if it needs more columns.
    fn scan(
        &self,
        work: ChunkWork,
        pages: Pages,
        thread: &mut Thread<S::Partial>,
    ) -> Result<Option<ChunkWork>, ReadFailure> {
        let chunk = work.place.directory.chunk(pages);
        let mut memory = Memory::of(&self.budget);
        let raw_bytes = chunk.info().raw_bytes;
        self.budget.check().and_then(|()| memory.take(raw_bytes as usize)).map_err(EvalError::from)?;
        let added = self.query.add_chunk(&work.rows, &chunk, &mut thread.decoder, &mut thread.result);
        self.reader.count_decompressed(&chunk);
        match added {
            Ok(rows) => self.totals.add(&chunk, rows),
            Err(failure @ ReadFailure::Chunk(ReadError::NotFetched(missing))) => {
                let needed = self
                    .query
                    .more_columns(work.needed, missing, &chunk, &mut thread.decoder)
                    .ok_or(failure)?;
                return Ok(Some(ChunkWork { needed, ..work }));
            }
            Err(failure) => return Err(failure),
        }
        self.reader.count_chunk();
        chunk.recycle(&mut thread.decoder);
        Ok(None)
    }
}
