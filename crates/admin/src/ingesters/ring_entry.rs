//! One member of a ring, as operators see it.

use larch_membership::{MemberState, ServiceKind};
use larch_ring::MemberShare;
use larch_types::{NodeId, Timestamp};

pub(crate) struct RingEntry {
    pub(crate) kind: ServiceKind,
    pub(crate) node: NodeId,
    pub(crate) name: String,
    pub(crate) zone: String,
    pub(crate) state: &'static str,
    pub(crate) address: String,
    pub(crate) version: String,
    pub(crate) started: Option<Timestamp>,
    pub(crate) heartbeat: Option<Timestamp>,
    /// Memory of the process in MB.
    pub(crate) load: Option<u64>,
    /// Only ingesters own streams.
    pub(crate) share: Option<MemberShare>,
}

impl RingEntry {
    /// A member that gossip does not know.
    pub(crate) fn missing(kind: ServiceKind, node: NodeId) -> Self {
        Self {
            kind,
            node,
            name: String::new(),
            zone: String::new(),
            state: MemberState::Unhealthy.name(),
            address: String::new(),
            version: String::new(),
            started: None,
            heartbeat: None,
            load: None,
            share: None,
        }
    }

    pub(crate) fn tokens(&self) -> &[u32] {
        self.share.as_ref().map_or(&[], |share| &share.tokens)
    }
}
