//! Live tails: streams new rows of a tenant to one client.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use futures_util::stream::{self, Stream, StreamExt};
use larch_proto::{RowBatch, SubscribeRequest, TailEvent, TailStart, WalPoint, WalPosition};
use larch_rpc::{CallError, StreamResponse};
use larch_runtime::FairQueue;
use larch_store::is_costly;
use larch_types::{Monotonic, NodeId, TenantId};
use tokio::sync::watch;

use super::missed_rows::{self, TailGap, unknown_rows};
use crate::selection::{compile_needles, compile_selection};
use crate::shared::Shared;
use crate::tenants::Tenant;
use crate::tenants::feed::{TailFilter, TailRead};

/// A tail without new rows gets an empty event this often, so that the client knows that the node is alive.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// Rows of one event: large enough to be worth sending, small enough to be buffered.
const EVENT_BYTES: usize = 1 << 20;

pub(super) fn subscribe(
    shared: &Arc<Shared>,
    tenant: &TenantId,
    request: SubscribeRequest,
    max_dropped: usize,
    log_reads: &Arc<FairQueue>,
) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
    let node = shared.node.id();
    let now = shared.env.clock.monotonic();
    let filter = Arc::new(TailFilter {
        selection: compile_selection(&request.selection)?,
        needles: compile_needles(&request.needles)?,
        max_examples: max_dropped,
        is_costly: is_costly(&request.selection, &request.needles),
    });
    let tenant = shared.tenants.find_or_create(tenant);
    let is_missed = |time: Monotonic| request.missed_for.is_some_and(|missed| now.since(time) <= missed);
    let id_start = shared.node.id_start();
    let from = match request.from.filter(|from| from.node == node) {
        Some(from) => Some(resume_after(shared, from)),
        None => is_missed(id_start.time).then_some(id_start.position),
    };
    let changes = tenant.feed.changes();
    let has_stopped = shared.node.has_stopped.subscribe();
    let (listener, mut position) = tenant.feed.listen(Arc::clone(&filter), from, shared.log.applied());
    let last_push = tenant.feed.last_push();
    let mut missed = stream::empty().boxed();
    match from {
        Some(from) if request.missed_for.is_some() && from < position => {
            let upto = std::mem::replace(&mut position, from);
            if !shared.log.has_written_all_after(from) || last_push.is_some_and(|push| push.position > from) {
                let gap = TailGap { tenant: tenant.id.clone(), filter: Arc::clone(&filter), from, upto };
                let read = missed_rows::read(Arc::clone(shared), gap, Arc::clone(log_reads));
                missed = stream::once(read).flat_map(stream::iter).boxed();
            }
        }
        None if last_push.is_some_and(|push| is_missed(push.time)) => {
            missed = stream::iter([unknown_rows(position)]).boxed();
        }
        _ => {}
    }
    let shared = Arc::clone(shared);
    let head = TailStart { node, position, process_start: shared.node.started };
    let subscription =
        Subscription { shared, node, tenant, listener, filter, changes, has_stopped, has_ended: false };
    Ok(StreamResponse { head, body: missed.chain(subscription.events()).map(Ok).boxed() })
}

/// The last record of this log that the tail has seen.
///
/// The tail may have seen records of an earlier process that the disk has lost. This process gives their positions to new
/// rows.
fn resume_after(shared: &Shared, from: WalPoint) -> WalPosition {
    let has_restarted = from.process_start.is_some_and(|start| start != shared.node.started);
    from.position.min(if has_restarted { shared.log.last_replayed() } else { shared.log.last_record() })
}

/// An open tail. Dropping it closes the tail.
struct Subscription {
    shared: Arc<Shared>,
    /// The id of the node when the tail began.
    node: NodeId,
    tenant: Arc<Tenant>,
    listener: u64,
    filter: Arc<TailFilter>,
    changes: watch::Receiver<WalPosition>,
    has_stopped: watch::Receiver<bool>,
    has_ended: bool,
}

impl Subscription {
    /// Ends when no further row will come under this id. The querier then knows that it has missed none.
    fn events(self) -> impl Stream<Item = TailEvent> {
        stream::unfold(self, |mut subscription| async {
            if subscription.has_ended {
                return None;
            }
            Some((subscription.next().await, subscription))
        })
    }

    async fn next(&mut self) -> TailEvent {
        let mut is_due = false;
        loop {
            // Before the read, so that a push that arrives during it counts as a change.
            self.changes.mark_unchanged();
            let is_last = *self.has_stopped.borrow_and_update() || self.shared.node.id() != self.node;
            let last_record = self.shared.log.last_record();
            match self.tenant.feed.read(self.listener, EVENT_BYTES) {
                TailRead::Dropped(event) => return event,
                TailRead::Pushes { pushes, position } => {
                    let batch = self.filter.rows(&pushes);
                    if !batch.rows.is_empty() {
                        return TailEvent::Rows { batch, position };
                    }
                }
                TailRead::Nothing { position } if is_last && self.shared.node.has_lost_writes(self.node) => {
                    self.has_ended = true;
                    return unknown_rows(position);
                }
                TailRead::Nothing { position } if is_due || is_last => {
                    self.has_ended = is_last;
                    return TailEvent::Rows {
                        batch: RowBatch::default(),
                        position: position.max(last_record),
                    };
                }
                TailRead::Nothing { .. } => is_due = !self.changed_before_heartbeat().await,
            }
        }
    }

    async fn changed_before_heartbeat(&mut self) -> bool {
        let timer = pin!(self.shared.env.sleep(HEARTBEAT));
        // Neither fails: the tenant and the node have the senders, and both are held here.
        let push = pin!(self.changes.changed());
        let stop = pin!(self.has_stopped.changed());
        matches!(select(timer, select(push, stop)).await, Either::Right(_))
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.tenant.feed.close(self.listener, self.shared.env.clock.monotonic());
    }
}
