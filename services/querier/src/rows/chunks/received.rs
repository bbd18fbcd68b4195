//! Chunks that ingesters send instead of rows.

use std::collections::HashMap;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{ChunkBatch, PlannedSegment, ReadBatch};
use larch_rpc::{CallError, CallStream};
use larch_types::SegmentId;

use crate::rows::budget::Budget;

/// Pages by segment and offset. They count towards the memory of the query.
pub(crate) struct ReceivedPages {
    pages: HashMap<(SegmentId, u64), Bytes>,
    budget: Budget,
}

impl ReceivedPages {
    pub(crate) fn new(budget: Budget) -> Self {
        Self { pages: HashMap::new(), budget }
    }

    /// Takes the chunks from the front of an answer, and returns their plans. The rows stay in the answer.
    pub(crate) async fn receive(
        &mut self,
        answer: &mut CallStream<ReadBatch>,
    ) -> Result<Vec<PlannedSegment>, CallError> {
        let mut batches = std::mem::replace(answer, stream::empty().boxed());
        let mut plans = Vec::new();
        while let Some(batch) = batches.try_next().await? {
            let ReadBatch::Chunks(chunks) = batch else {
                *answer = stream::iter([Ok(batch)]).chain(batches).boxed();
                break;
            };
            let ChunkBatch { plan, pages } = *chunks;
            self.budget.take(pages.iter().map(Bytes::len).sum())?;
            self.pages.extend(plan.pages().map(|page| (plan.entry.id, page.offset)).zip(pages));
            plans.push(plan);
        }
        Ok(plans)
    }

    pub(super) fn get(&self, segment: SegmentId, offset: u64) -> Option<Bytes> {
        self.pages.get(&(segment, offset)).cloned()
    }
}
