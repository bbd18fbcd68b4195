//! Scans rows and chunks to count their fields.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{ChunkRows, FieldCounter, FieldCounts, FieldQuery, LooseRow, Overlaps, ReadFailure};
use larch_logql::{EvalError, Memory};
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

const COLUMNS: Columns = Columns { lengths: false, stamps: false, ..Columns::ALL };

pub(crate) struct FieldScan {
    pub(crate) counts: FieldCounts,
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) totals: RowTotals,
    pub(crate) segments: SegmentTotals,
    pub(crate) streams: KnownStreams,
}

pub(crate) async fn scan_fields(task: &Task, query: FieldQuery, read: &Read) -> Result<FieldScan, CallError> {
    let OpenSources { reads, heads, segments } =
        task.context.open_sources(std::slice::from_ref(read)).await?;
    let clock = &task.context.deps.env.clock;
    let begun = clock.monotonic();
    let threads = Threads::new(&task.context.deps.shared_threads, || query.new_counter());
    let scan = Scan { task, threads, query: Arc::new(query), chunk_totals: Arc::default() };
    let (mut streams, mut totals) = (KnownStreams::new(&task.context), RowTotals::default());
    for sources in reads {
        totals.add(scan.read(read, sources, &mut streams).await?);
    }
    scan.chunk_totals.add_to(&mut totals);
    totals.fetch_ns = nanos(clock.monotonic().since(begun));
    let counters = scan.threads.take_results();
    let counts = task.cpu.run(move |_| FieldCounter::merge(counters)).await?;
    let counts = counts.map_err(|error| to_call_error(&error.into()))?;
    Ok(FieldScan { counts, heads, totals, segments, streams })
}

struct Scan<'a> {
    task: &'a Task,
    query: Arc<FieldQuery>,
    threads: Threads<FieldCounter>,
    chunk_totals: Arc<ChunkTotals>,
}

/// Neighbouring chunks of one segment, at least one.
struct Unit {
    reader: Arc<Reader>,
    chunks: Vec<(Arc<ChunkPlace>, ChunkRows)>,
}

impl Scan<'_> {
    /// Returns the totals of the rows of ingesters.
    async fn read(
        &self,
        read: &Read,
        sources: ReadSources,
        streams: &mut KnownStreams,
    ) -> Result<RowTotals, CallError> {
        let (ReadSources { mut rows, segments }, task) = (sources, self.task);
        let ReadPlan { mut parts, mut covered, mut budget } =
            ReadPlan::new(segments, read, SourceUnit::Segment, streams, task.context.budget())?;
        let (mut thread, permit) = self.threads.take().await?;
        let mut contested = Vec::new();
        let adding =
            add_all(&task.cpu, &self.query, &mut rows, streams, &mut covered, &mut contested, thread.result);
        thread.result = adding.await?;
        self.threads.put_back(thread, permit);
        budget.take(size_of_val(contested.as_slice()))?;
        let (mut overlaps, totals) = (Overlaps::of(covered), rows.totals());
        // Only true ties need their lines.
        if !overlaps.is_empty() {
            parts.iter_mut().for_each(|part| part.set_contested(&overlaps));
            overlaps = ties::narrow(task, read, &parts, &contested, overlaps).await?;
        }
        let calls = stream::iter(list_units(parts, &overlaps)?).map(|unit| self.read_unit(unit));
        let mut running = calls.buffer_unordered(self.threads.count + PREFETCHED_UNITS);
        while running.try_next().await?.is_some() {
            refuse_bytes(totals.line_bytes + self.chunk_totals.bytes(), task.context.max_bytes)?;
        }
        Ok(totals)
    }

    /// Fetches the pages of a unit, and scans them when a thread is free.
    async fn read_unit(&self, unit: Unit) -> Result<(), CallError> {
        let Unit { reader, chunks } = unit;
        let wanted = chunks.iter().map(|(place, _)| place.directory.pages(COLUMNS)).collect();
        let pages = reader.fetch(&chunks[0].0.entry, wanted).await?;
        let raw_bytes = chunks.iter().map(|(place, _)| place.directory.info().raw_bytes).sum();
        let (mut thread, permit) = self.threads.take().await?;
        let (query, totals) = (Arc::clone(&self.query), Arc::clone(&self.chunk_totals));
        let (budget, counted) = (Arc::clone(&self.task.context.memory), Arc::clone(&reader));
        let step = self.task.scan(raw_bytes, move |_| {
            for ((place, rows), pages) in chunks.into_iter().zip(pages) {
                let (chunk, mut memory) = (place.directory.chunk(pages), Memory::of(&budget));
                let raw_bytes = chunk.info().raw_bytes;
                let examined = match budget.check().and_then(|()| memory.take(raw_bytes as usize)) {
                    Ok(()) => query.read_chunk(&rows, &chunk, &mut thread.decoder, &mut thread.result),
                    Err(error) => Err(ReadFailure::Query(error.into())),
                };
                match examined {
                    Ok(rows) => totals.add(&chunk, rows),
                    Err(failure) => return Err((Arc::clone(&place), failure)),
                }
                counted.count_chunk();
                counted.count_decompressed(raw_bytes);
            }
            Ok(thread)
        });
        match step.await? {
            Ok(thread) => {
                self.threads.put_back(thread, permit);
                Ok(())
            }
            Err((place, failure)) => Err(reader.report(&place, failure).await),
        }
    }
}

fn list_units(parts: Vec<PlanPart>, overlaps: &Overlaps) -> Result<Vec<Unit>, CallError> {
    let mut units = Vec::new();
    for mut part in parts {
        part.set_contested(overlaps);
        let (mut chunks, mut bytes) = (Vec::new(), 0);
        for chunk in part.chunks {
            bytes += chunk.bytes;
            if !chunks.is_empty() && is_unit_full(chunks.len(), bytes) {
                units.push(Unit { reader: Arc::clone(&part.reader), chunks: std::mem::take(&mut chunks) });
                bytes = chunk.bytes;
            }
            chunks.push((chunk.place(&part.entry)?, chunk.rows));
        }
        if !chunks.is_empty() {
            units.push(Unit { reader: part.reader, chunks });
        }
    }
    Ok(units)
}

impl RowSink for FieldQuery {
    type Partial = FieldCounter;

    fn add_rows(&self, rows: &[LooseRow<'_>], counter: &mut FieldCounter) -> Result<(), EvalError> {
        self.read_rows(rows, counter)
    }
}
