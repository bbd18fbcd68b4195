//! Makes all answers of a read apply the same delete requests.
//!
//! An ingester that was away when a request was accepted does not know it, and may be unable to ask the store. The other
//! answers show this. The ingester must then load the request, or the read does without it.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::time::Duration;

use larch_proto::{AccessPolicy, CountedLabels, HistogramRequest, Selection};
use larch_rpc::{CallError, Deadline, Ingester, TenantContext};
use larch_types::{DeleteRequestId, ErrorKind, NodeId, Timestamp};

/// Time for a few small reads from the store.
const LOAD_TIMEOUT: Duration = Duration::from_secs(2);

/// The requests that ingesters are told to load.
#[derive(Default)]
pub(super) struct MissedDeletes(BTreeMap<NodeId, Vec<DeleteRequestId>>);

impl MissedDeletes {
    /// Takes the requests that each answer has applied, and returns the ingesters to ask again. An ingester is asked again
    /// only once: if it still omits a request, that one is cancelled or newer than the read.
    pub(super) fn find(&mut self, applied: &BTreeMap<NodeId, &[DeleteRequestId]>) -> Vec<NodeId> {
        let all: BTreeSet<DeleteRequestId> = applied.values().flat_map(|ids| ids.iter().copied()).collect();
        let mut nodes = Vec::new();
        for (node, ids) in applied {
            if ids.len() < all.len() && !self.0.contains_key(node) {
                self.0.insert(*node, all.iter().copied().collect());
                nodes.push(*node);
            }
        }
        nodes
    }

    /// Makes the ingester load the requests that it has missed, if any.
    pub(super) async fn load(
        &self,
        node: NodeId,
        ingester: &dyn Ingester,
        context: &TenantContext,
    ) -> Result<(), CallError> {
        let Some(ids) = self.0.get(&node) else { return Ok(()) };
        let mut context = context.clone();
        context.call.deadline = context.call.deadline.min(Deadline::after(LOAD_TIMEOUT));
        let start = Timestamp::EPOCH;
        let end = Timestamp::EPOCH;
        let request = HistogramRequest {
            selection: Selection {
                any_of: Vec::new(),
                policy: AccessPolicy::Unrestricted,
                start,
                end,
                shard: None,
            },
            minutes_per_cell: NonZeroU32::MIN,
            deletes_known: ids.clone(),
            labels: CountedLabels::default(),
        };
        let loaded = ingester.histogram(context, request).await;
        loaded.map(drop).map_err(|error| {
            let text = format!("it cannot load a delete request from the object store: {error}");
            CallError::new(ErrorKind::Unavailable, text)
        })
    }
}
