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
use larch_proto::{ChunkStream, PlannedChunk, PlannedSegment, SegmentEntry, Tombstone};
use larch_rpc::CallError;
use larch_segment::{ChunkDirectory, Columns, Decoder};
use larch_types::{ErrorKind, Labels, Span, StreamId, TenantId, Timestamp};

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
    tombstones: &[Tombstone],
    plan: Vec<PlannedSegment>,
) -> Result<Vec<PlannedSegment>, CallError> {
    let mut deletes = Vec::with_capacity(tombstones.len());
    for delete in tombstones {
        let rows = DeletedRows::new(delete.id, &delete.query, (delete.start, delete.end));
        deletes.push(rows.map_err(|error| {
            let text = format!("delete request {} cannot be applied: {error}", delete.id);
            CallError::new(ErrorKind::Internal, text)
        })?);
    }
    let hidden = hidden_rows(context, tenant, deletes);
    if plan.is_empty() || !hidden.touches(read.start, read.end.minus(Span::from_nanos(1))) {
        return Ok(plan);
    }
    let deps = &context.deps;
    let cpu = Cpu::new(&deps.env, deps.metrics.panics.clone(), None);
    let reader =
        Reader::new(deps.segments.clone(), tenant.clone(), read, cpu, Arc::default(), context.call.deadline)?;
    hide(&reader, hidden, plan).await
}

async fn hide(
    reader: &Reader,
    hidden: HiddenRows,
    plan: Vec<PlannedSegment>,
) -> Result<Vec<PlannedSegment>, CallError> {
    let hidden = Arc::new(hidden);
    let mut hider = RowHider::new(Arc::clone(&hidden));
    let mut visible = Vec::with_capacity(plan.len());
    for mut segment in plan {
        let mut rules = Vec::with_capacity(segment.streams.len());
        for text in &segment.streams {
            let labels = || text.parse::<Labels>();
            let known = hider.stream(StreamId::of_canonical(text), labels);
            rules.push(known.map_err(|error| CallError::new(ErrorKind::Internal, error.to_string()))?);
        }
        let within =
            Within { reader, entry: Arc::new(segment.entry.clone()), hidden: &hidden, rules: rules.into() };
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

/// A part of a plan.
struct Within<'a> {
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
        let step = self.reader.cpu.run(move |_| {
            let (mut decoder, mut visible) = (Decoder::new(), Vec::new());
            let chunk = at.directory.chunk(pages);
            for part in planned {
                let rules = rules.get(part.stream as usize).ok_or(ReadFailure::Plan)?;
                let rows = part.first_row as usize..part.first_row as usize + part.rows as usize;
                let applied = &at.entry.tombstones_applied;
                hider.visible(rules, &chunk, rows, applied, &mut decoder, &mut |rows| {
                    let (first_row, rows) = (rows.start as u32, rows.len() as u32);
                    visible.push(ChunkStream { first_row, rows, ..part });
                })?;
            }
            Ok((hider, visible))
        });
        match step.await? {
            Ok(done) => Ok(done),
            Err(ReadFailure::Plan) => Err(invalid_plan()),
            Err(ReadFailure::Query(error)) => Err(CallError::new(error.kind(), error.to_string())),
            Err(ReadFailure::Chunk(error)) => Err(self.reader.report_unreadable(&place, error).await),
        }
    }
}
