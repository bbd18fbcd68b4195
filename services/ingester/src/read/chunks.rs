//! Sends encoded chunks instead of rows, so that the querier reads recent rows as fast as stored ones.

use futures_util::stream::{StreamExt, iter};
use larch_proto::{ChunkBatch, CountedLabels, PlannedSegment, ReadBatch, ReadRequest};
use larch_rpc::{CallError, CallStream};
use larch_segment::{Columns, OrdinalSet};
use larch_store::{Overlap, PossibleChunks};
use larch_types::TenantId;

use super::MESSAGE_BYTES;
use crate::selection::VisibleSelection;
use crate::selection::source::{LocalSegment, Source};

/// Takes the sources that can be sent as chunks. The caller must send the rows of the others.
pub(super) async fn take(
    tenant: &TenantId,
    sources: &mut Vec<Source>,
    request: &ReadRequest,
    selection: &VisibleSelection,
) -> Result<CallStream<ReadBatch>, CallError> {
    let mut room = request.max_chunk_bytes;
    let mut messages = Vec::new();
    for source in std::mem::take(sources) {
        if room > 0
            && let Some(local) = source.visible_segment(selection)
        {
            let plans = plan(tenant, local, request, selection).await?;
            let bytes = plans.iter().flat_map(PlannedSegment::pages).map(|page| u64::from(page.bytes)).sum();
            if let Some(left) = room.checked_sub(bytes) {
                room = left;
                messages.extend(plans.into_iter().map(|plan| (local.clone(), plan)));
                continue;
            }
        }
        sources.push(source);
    }
    Ok(iter(messages).then(|(local, plan)| add_pages(local, plan)).boxed())
}

/// Plans the chunks that may have matching rows, with one plan for each message.
async fn plan(
    tenant: &TenantId,
    local: &LocalSegment,
    request: &ReadRequest,
    selection: &VisibleSelection,
) -> Result<Vec<PlannedSegment>, CallError> {
    let streams = Source::Segment(local.clone()).selected(selection).await?;
    let PossibleChunks { chunks: possible, streams, .. } =
        local.possible_chunks(&streams, selection, &request.needles).await?;
    if possible.is_empty() {
        return Ok(Vec::new());
    }
    let segment = local.segment();
    let overlap = Overlap::new(segment, &streams, (selection.start, selection.end));
    let overlap = overlap.map_err(|error| local.unreadable(error))?;
    let mut chunks =
        overlap.chunks().map(|(chunk, _)| chunk).filter(|chunk| possible.contains(*chunk)).peekable();
    let mut plans = Vec::new();
    while chunks.peek().is_some() {
        let mut group = OrdinalSet::none(possible.count());
        let mut bytes = 0;
        while let Some(chunk) = chunks.next_if(|_| bytes < MESSAGE_BYTES as u64) {
            group.insert(chunk);
            bytes += segment
                .pages(chunk, Columns::ALL)
                .iter()
                .map(|page| page.range.end - page.range.start)
                .sum::<u64>();
        }
        plans.extend(
            overlap
                .plan(tenant, &local.entry(), &group, &CountedLabels::All)
                .map_err(|error| local.unreadable(error))?,
        );
    }
    Ok(plans)
}

async fn add_pages(local: LocalSegment, plan: PlannedSegment) -> Result<ReadBatch, CallError> {
    let ranges = plan.pages().map(|page| page.offset..page.offset + u64::from(page.bytes)).collect();
    let pages = local.read(ranges).await?;
    Ok(ReadBatch::Chunks(Box::new(ChunkBatch { plan, pages })))
}
