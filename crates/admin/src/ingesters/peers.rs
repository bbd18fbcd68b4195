//! Exchanges rosters with all ingesters.

use std::time::Duration;

use futures_util::future::join_all;
use larch_membership::ServiceKind;
use larch_proto::NodeStatus;
use larch_ring::{Roster, RosterState};
use larch_role::Host;
use larch_rpc::CallContext;
use larch_store::NodeRegistry;
use parking_lot::Mutex;

/// An ingester that needs longer counts as missing.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Ingesters {
    pub(super) host: Host,
    pub(super) registry: NodeRegistry,
    /// Union of all rosters seen.
    roster: Mutex<Roster>,
}

impl Ingesters {
    pub(crate) fn new(host: &Host) -> Self {
        let registry = NodeRegistry::new(host.store.clone(), host.env.clone());
        Self { host: host.clone(), registry, roster: Mutex::default() }
    }

    /// Sends a roster to all ingesters that are not known to be removed. Returns the status of each one that answers.
    pub(super) async fn exchange(&self, roster: &Roster) -> Vec<NodeStatus> {
        let known = self.roster.lock().clone();
        let mut calls = Vec::new();
        for member in self.host.members.view().of(ServiceKind::Ingester) {
            if !known.has_reached(member.node, RosterState::Removed) {
                let replica = self.host.transport.replica(&member.address);
                let context = CallContext::background(self.host.env.random.next_u128(), CALL_TIMEOUT);
                calls.push(async move { replica.exchange(context, roster.clone()).await });
            }
        }
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// Adds a roster to all that were seen, and returns the result.
    pub(super) fn remember(&self, roster: &Roster) -> Roster {
        let mut known = self.roster.lock();
        known.merge(roster);
        known.clone()
    }
}
