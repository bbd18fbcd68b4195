//! Removes rows from a plan that have expired or that a delete request matches.
//!
//! A plan names rows by stream and position in their chunk, so all readers of a plan skip what is removed here:
//!
//! ```text
//! planned: rows 100 to 199 of {app="a"}     row 150 is deleted     => rows 100 to 149 and 151 to 199
//! ```

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{DeletedRows, HiddenRows, ReadFailure, RowHider, StreamRules};
use larch_logql::{EvalError, QueryBudget};
use larch_proto::{ChunkStream, PlannedChunk, PlannedDelete, PlannedSegment, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{ChunkDirectory, Columns, Decoder};
use larch_store::FilterThreads;
use larch_types::{ErrorKind, Labels, Span, StreamId, TenantId, Timestamp};

use super::budget::to_call_error;
use super::chunks::{ChunkPlace, Pages, Reader, invalid_plan};
use super::context::QueryContext;
use super::reads::Read;
use crate::cpu::Cpu;

/// Chunks whose pages are fetched in parallel.
const CHUNKS_AHEAD: usize = 8;

/// Whether rows from this time on can have expired. Invalid settings expire nothing.
pub(crate) fn may_expire(context: &QueryContext, tenant: &TenantId, start: Timestamp) -> bool {
    hidden_rows(context, tenant, Vec::new()).may_expire(start)
}

fn hidden_rows(context: &QueryContext, tenant: &TenantId, deletes: Vec<DeletedRows>) -> HiddenRows {
    let retention = context.deps.limits.retention(tenant).unwrap_or_default();
    HiddenRows::new(retention, context.deps.env.clock.now(), deletes)
}

/// Removes expired and deleted rows from the plan.
pub(super) async fn hide_rows(
    context: &QueryContext,
    tenant: &TenantId,
    read: &Read,
    tombstones: &[PlannedDelete],
    plan: Vec<PlannedSegment>,
) -> Result<Vec<PlannedSegment>, CallError> {
    if plan.is_empty() {
        return Ok(plan);
    }
    let deps = &context.deps;
    let queries: Vec<_> = tombstones.iter().map(|delete| (delete.id, delete.query.as_str())).collect();
    let filters = deps.deletes.filters(tenant, &queries).await.map_err(internal)?;
    let mut deletes = Vec::with_capacity(filters.len());
    for (delete, filter) in tombstones.iter().zip(filters) {
        deletes.push(DeletedRows::of(delete.id, filter, (delete.start, delete.end)));
    }
    let hidden = hidden_rows(context, tenant, deletes);
    if !hidden.touches(read.start, read.end.minus(Span::from_nanos(1))) {
        return Ok(plan);
    }
    let cpu = Cpu::new(&deps.env, deps.metrics.panics.clone(), None);
    let reader =
        Reader::new(deps.segments.clone(), tenant.clone(), read, cpu, Arc::default(), context.call.deadline)?;
    hide(context, tenant, &reader, hidden, plan).await
}

async fn hide(
    context: &QueryContext,
    tenant: &TenantId,
    reader: &Reader,
    hidden: HiddenRows,
    plan: Vec<PlannedSegment>,
) -> Result<Vec<PlannedSegment>, CallError> {
    let hidden = Arc::new(hidden);
    let mut hider = RowHider::new(Arc::clone(&hidden)).within(&context.memory);
    let threads = context.deps.deletes.threads();
    let mut visible = Vec::with_capacity(plan.len());
    for mut segment in plan {
        let streams = std::mem::take(&mut segment.streams);
        let step = threads.run(tenant, move |budget| {
            rules_of(&mut hider, &streams, budget).map(|rules| (hider, streams, rules))
        });
        let rules;
        (hider, segment.streams, rules) = step.await.map_err(internal)??;
        let entry = Arc::new(segment.entry.clone());
        let within = Within { threads, tenant, reader, entry, hidden: &hidden, rules };
        let chunks = std::mem::take(&mut segment.chunks);
        let calls: Vec<_> = chunks.into_iter().map(|chunk| within.fetch(chunk)).collect();
        let mut fetched = stream::iter(calls).buffered(CHUNKS_AHEAD);
        while let Some((mut chunk, pages)) = fetched.try_next().await? {
            if let Some((place, pages)) = pages {
                (hider, chunk.streams) = within.remove_hidden(hider, &chunk, place, pages).await?;
            }
            if !chunk.streams.is_empty() {
                segment.chunks.push(chunk);
            }
        }
        drop(fetched);
        if !segment.chunks.is_empty() {
            visible.push(segment);
        }
    }
    Ok(visible)
}

fn rules_of(
    hider: &mut RowHider,
    streams: &[String],
    budget: &QueryBudget,
) -> Result<Arc<[Arc<StreamRules>]>, CallError> {
    let mut rules = Vec::with_capacity(streams.len());
    for text in streams {
        budget.check().map_err(|error| to_call_error(&EvalError::from(error)))?;
        rules.push(hider.stream(StreamId::of_canonical(text), || text.parse::<Labels>()).map_err(internal)?);
    }
    Ok(rules.into())
}

fn internal(error: impl std::fmt::Display) -> CallError {
    CallError::new(ErrorKind::Internal, error.to_string())
}

/// A part of a plan.
struct Within<'a> {
    threads: &'a FilterThreads,
    tenant: &'a TenantId,
    reader: &'a Reader,
    entry: Arc<SegmentEntry>,
    hidden: &'a HiddenRows,
    /// By index in the part's streams.
    rules: Arc<[Arc<StreamRules>]>,
}

impl Within<'_> {
    /// Fetches the pages that tell which rows are hidden. `None` if all rows are visible.
    async fn fetch(
        &self,
        chunk: PlannedChunk,
    ) -> Result<(PlannedChunk, Option<(Arc<ChunkPlace>, Pages)>), CallError> {
        let (first, last) = (chunk.first, chunk.last);
        let mut is_touched = false;
        for part in &chunk.streams {
            let rules = self.rules.get(part.stream as usize).ok_or_else(invalid_plan)?;
            is_touched |= rules.touches(self.hidden, first, last);
        }
        if !is_touched {
            return Ok((chunk, None));
        }
        let directory = ChunkDirectory::decode(&chunk.directory, self.entry.object_bytes)
            .map_err(|error| CallError::new(error.kind(), format!("segment {}: {error}", self.entry.id)))?;
        let place = Arc::new(ChunkPlace { entry: Arc::clone(&self.entry), directory });
        let columns = if self.hidden.may_be_deleted(first, last) {
            Columns { stamps: false, ..Columns::ALL }
        } else {
            Columns::default()
        };
        let pages = self.reader.pages(&[(&place, columns)]).await?.pop().unwrap_or_default();
        Ok((chunk, Some((place, pages))))
    }

    /// The visible rows of the chunk, and the hider for the next one.
    async fn remove_hidden(
        &self,
        mut hider: RowHider,
        chunk: &PlannedChunk,
        place: Arc<ChunkPlace>,
        pages: Pages,
    ) -> Result<(RowHider, Vec<ChunkStream>), CallError> {
        let (rules, planned, at) = (Arc::clone(&self.rules), chunk.streams.clone(), Arc::clone(&place));
        // The hider has the budget of the query.
        let step = self.threads.run(self.tenant, move |_| {
            let (mut decoder, mut visible) = (Decoder::new(), Vec::new());
            let chunk = at.directory.chunk(pages);
            for part in planned {
                let rules = rules.get(part.stream as usize).ok_or(ReadFailure::Plan)?;
                let rows = part.first_row as usize..part.first_row as usize + part.rows as usize;
                let applied = &at.entry.deletes_applied;
                hider.visible(rules, &chunk, rows, applied, &mut decoder, &mut |rows| {
                    let (first_row, rows) = (rows.start as u32, rows.len() as u32);
                    visible.push(ChunkStream { first_row, rows, ..part });
                })?;
            }
            Ok((hider, visible))
        });
        match step.await.map_err(internal)? {
            Ok(done) => Ok(done),
            Err(ReadFailure::Plan) => Err(invalid_plan()),
            Err(ReadFailure::Query(error)) => Err(to_call_error(&error)),
            Err(ReadFailure::Chunk(error)) => Err(self.reader.report_unreadable(&place, error).await),
        }
    }
}
