//! Removes rows from a plan that have expired or that a delete request matches.
//!
//! A plan names rows by stream and position in their chunk, so all readers of a plan skip what is removed here:
//!
//! ```text
//! planned: rows 100 to 199 of {app="a"}     row 150 is deleted     => rows 100 to 149 and 151 to 199
//! ```

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::{DeletedRows, HiddenRows, ReadFailure, RowHider, StreamVisibility};
use larch_limits::Retention;
use larch_logql::{EvalError, QueryBudget};
use larch_proto::{ChunkStream, PlannedChunk, PlannedDelete, PlannedSegment, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{Columns, Decoder};
use larch_store::FilterThreads;
use larch_types::{ErrorKind, Labels, Span, StreamId, TenantId, Timestamp};

use super::budget::to_call_error;
use super::chunks::{ChunkPlace, Pages, Reader, invalid_plan};
use super::context::QueryContext;
use super::reads::Read;

/// Chunks whose pages are fetched in parallel.
const CHUNKS_AHEAD: usize = 8;

/// The retention of a tenant at one moment.
pub(crate) struct Expiry {
    retention: Option<Retention>,
    now: Timestamp,
}

impl Expiry {
    /// Invalid settings expire nothing.
    pub(crate) fn now(context: &QueryContext, tenant: &TenantId) -> Self {
        Self {
            retention: context.deps.limits.retention(tenant).unwrap_or_default(),
            now: context.deps.env.clock.now(),
        }
    }

    /// Whether rows from this time on can have expired.
    pub(crate) fn reaches(&self, start: Timestamp) -> bool {
        self.retention
            .as_ref()
            .and_then(Retention::shortest)
            .is_some_and(|shortest| start < self.now.minus(shortest))
    }
}

/// Removes expired and deleted rows from the plan.
pub(super) async fn hide_rows(
    context: &QueryContext,
    tenant: &TenantId,
    read: &Read,
    expiry: Expiry,
    requests: &[PlannedDelete],
    plan: Vec<PlannedSegment>,
) -> Result<Vec<PlannedSegment>, CallError> {
    if plan.is_empty() {
        return Ok(plan);
    }
    let deps = &context.deps;
    let queries: Vec<_> = requests.iter().map(|delete| (delete.id, delete.query.as_str())).collect();
    let filters = deps.deletes.filters(tenant, &queries).await.map_err(internal)?;
    let mut deletes = Vec::with_capacity(filters.len());
    for (delete, filter) in requests.iter().zip(filters) {
        deletes.push(DeletedRows::of(delete.id, filter, (delete.start, delete.end)));
    }
    let hidden = HiddenRows::new(expiry.retention, expiry.now, deletes);
    if !hidden.touches(read.start, read.end.minus(Span::from_nanos(1))) {
        return Ok(plan);
    }
    let reader = context.reader(tenant, read, &Arc::default())?;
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
            visibility_of(&mut hider, &streams, budget).map(|visibility| (hider, streams, visibility))
        });
        let visibility;
        (hider, segment.streams, visibility) = step.await.map_err(internal)??;
        let entry = Arc::new(segment.entry.clone());
        let part = SegmentPart { threads, tenant, reader, entry, hidden: &hidden, visibility };
        let chunks = std::mem::take(&mut segment.chunks);
        let calls: Vec<_> = chunks.into_iter().map(|chunk| part.fetch(chunk)).collect();
        let mut fetched = stream::iter(calls).buffered(CHUNKS_AHEAD);
        while let Some((mut chunk, pages)) = fetched.try_next().await? {
            if let Some((place, pages)) = pages {
                (hider, chunk.streams) = part.remove_hidden(hider, &chunk, place, pages).await?;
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

fn visibility_of(
    hider: &mut RowHider,
    streams: &[String],
    budget: &QueryBudget,
) -> Result<Arc<[Arc<StreamVisibility>]>, CallError> {
    let mut visibility = Vec::with_capacity(streams.len());
    for text in streams {
        budget.check().map_err(|error| to_call_error(&EvalError::from(error)))?;
        visibility
            .push(hider.stream(StreamId::of_canonical(text), || text.parse::<Labels>()).map_err(internal)?);
    }
    Ok(visibility.into())
}

fn internal(error: impl std::fmt::Display) -> CallError {
    CallError::new(ErrorKind::Internal, error.to_string())
}

/// The planned chunks of one segment, while their hidden rows are removed.
struct SegmentPart<'a> {
    threads: &'a FilterThreads,
    tenant: &'a TenantId,
    reader: &'a Reader,
    entry: Arc<SegmentEntry>,
    hidden: &'a HiddenRows,
    /// By index in the part's streams.
    visibility: Arc<[Arc<StreamVisibility>]>,
}

impl SegmentPart<'_> {
    /// Fetches the pages that tell which rows are hidden. `None` if all rows are visible.
    async fn fetch(
        &self,
        chunk: PlannedChunk,
    ) -> Result<(PlannedChunk, Option<(Arc<ChunkPlace>, Pages)>), CallError> {
        let first = chunk.first;
        let last = chunk.last;
        let mut is_touched = false;
        for part in &chunk.streams {
            let visibility = self.visibility.get(part.stream as usize).ok_or_else(invalid_plan)?;
            is_touched |= visibility.touches(self.hidden, first, last);
        }
        if !is_touched {
            return Ok((chunk, None));
        }
        let place = ChunkPlace::of(&self.entry, &chunk.directory)?;
        let columns = if self.hidden.may_be_deleted(first, last) {
            Columns { stamps: false, ..Columns::ALL }
        } else {
            Columns::default()
        };
        let pages = self.reader.pages_of(&place, columns).await?;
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
        let visibility = Arc::clone(&self.visibility);
        let at = Arc::clone(&place);
        let planned = chunk.streams.clone();
        // The hider has the budget of the query.
        let step = self.threads.run(self.tenant, move |_| {
            let mut decoder = Decoder::new();
            let mut visible = Vec::new();
            let chunk = at.directory.chunk(pages);
            for part in planned {
                let visibility = visibility.get(part.stream as usize).ok_or(ReadFailure::Plan)?;
                let rows = part.first_row as usize..part.first_row as usize + part.rows as usize;
                let applied = &at.entry.deletes_applied;
                hider.visible(visibility, &chunk, rows, applied, &mut decoder, &mut |rows| {
                    let first_row = rows.start as u32;
                    let rows = rows.len() as u32;
                    let line_bytes = part.line_bytes.filter(|_| rows == part.rows);
                    visible.push(ChunkStream { first_row, rows, line_bytes, ..part });
                })?;
            }
            Ok((hider, visible))
        });
        match step.await.map_err(internal)? {
            Ok(done) => Ok(done),
            Err(failure) => Err(self.reader.report(&place, failure).await),
        }
    }
}
