//! The identity of this ingester.

use larch_proto::{RingDigest, WalPosition};
use larch_runtime::OrderedWatch;
use larch_types::{Monotonic, NodeId, Timestamp};
use parking_lot::Mutex;

pub(crate) struct Node {
    /// Names the log and the writer of segments. It lasts as long as the disk.
    pub(crate) log_id: NodeId,
    pub(crate) started: Timestamp,
    /// Set when the process has written its last rows.
    pub(crate) has_stopped: OrderedWatch<bool>,
    membership: Mutex<Membership>,
}

/// The point from which this process has its current id.
#[derive(Clone, Copy)]
pub(crate) struct IdStart {
    pub(crate) time: Monotonic,
    /// The last record before it.
    pub(crate) position: WalPosition,
}

struct Membership {
    id: NodeId,
    digest: RingDigest,
    id_start: IdStart,
    /// An earlier id of this process that has lost writes.
    with_lost_writes: Option<NodeId>,
}

impl Node {
    pub(crate) fn new(log_id: NodeId, started: Timestamp, id_start: IdStart) -> Self {
        let membership =
            Mutex::new(Membership { id: log_id, digest: RingDigest(0), id_start, with_lost_writes: None });
        Self { log_id, started, has_stopped: OrderedWatch::default(), membership }
    }

    /// The id that other services know. In a cluster, it changes when the node has left and joins again.
    pub(crate) fn id(&self) -> NodeId {
        self.membership.lock().id
    }

    /// Digest of the roster; 0 without a cluster.
    pub(crate) fn ring_digest(&self) -> RingDigest {
        self.membership.lock().digest
    }

    pub(crate) fn id_start(&self) -> IdStart {
        self.membership.lock().id_start
    }

    pub(crate) fn note_lost_writes(&self, id: NodeId) {
        self.membership.lock().with_lost_writes = Some(id);
    }

    pub(crate) fn has_lost_writes(&self, id: NodeId) -> bool {
        self.membership.lock().with_lost_writes == Some(id)
    }

    /// `now` becomes the start of the id if the id changes.
    pub(crate) fn set_membership(&self, id: NodeId, digest: RingDigest, now: IdStart) {
        let mut membership = self.membership.lock();
        let id_start = if id == membership.id { membership.id_start } else { now };
        *membership = Membership { id, digest, id_start, ..*membership };
    }
}
