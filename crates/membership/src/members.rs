//! Services that a process knows, published as a sequence of immutable views.

use std::collections::HashMap;
use std::sync::Arc;

use larch_runtime::{Keyring, OrderedWatch};
use larch_types::{Address, NodeId};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::member::{Heartbeat, Member, MemberState, ProcessInfo, ServiceKind};

/// Snapshot of all members, sorted by kind and node id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    members: Vec<Member>,
}

impl View {
    /// All known members of one kind in any state, sorted by node id.
    pub fn of(&self, kind: ServiceKind) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |member| member.kind == kind)
    }

    /// Members of one kind that accept new requests, sorted by node id.
    pub fn active(&self, kind: ServiceKind) -> impl Iterator<Item = &Member> {
        self.of(kind).filter(|member| member.state == MemberState::Active)
    }

    /// Members of one kind that are alive: they answer requests, even if they are about to start or stop.
    pub fn alive(&self, kind: ServiceKind) -> impl Iterator<Item = &Member> {
        self.of(kind).filter(|member| member.state != MemberState::Unhealthy)
    }

    pub fn find(&self, kind: ServiceKind, node: NodeId) -> Option<&Member> {
        self.of(kind).find(|member| member.node == node)
    }
}

/// Current members. Clones share the same state.
///
/// A process adds its own services. Gossip adds those of other processes.
#[derive(Debug, Clone, Default)]
pub struct Members(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    own_process: Arc<ProcessInfo>,
    keyring: Keyring,
    known: Mutex<MemberLists>,
    view: OrderedWatch<Arc<View>>,
}

#[derive(Debug, Default)]
struct MemberLists {
    own: Vec<Member>,
    others: Vec<Member>,
    /// Unhealthy members that an operator has hidden.
    forgotten: Vec<NodeId>,
    heartbeats: HashMap<Address, Heartbeat>,
}

impl Members {
    pub fn of_process(own_process: ProcessInfo) -> Self {
        Self(Arc::new(Shared { own_process: Arc::new(own_process), ..Shared::default() }))
    }

    /// The secrets by which members recognize each other.
    pub fn keyring(&self) -> &Keyring {
        &self.0.keyring
    }

    pub fn view(&self) -> Arc<View> {
        self.0.view.get()
    }

    /// Subscribes to new views. If views change quickly, a subscriber may see only the last one.
    pub fn watch(&self) -> watch::Receiver<Arc<View>> {
        self.0.view.subscribe()
    }

    /// Adds a service of this process. If it is known already, its address is updated.
    pub fn join(&self, kind: ServiceKind, node: NodeId, address: Address) {
        self.publish(kind, node, address, MemberState::Active);
    }

    /// Like [`Members::join`], for a service in any state.
    pub fn publish(&self, kind: ServiceKind, node: NodeId, address: Address, state: MemberState) {
        let process = Arc::clone(&self.0.own_process);
        let member = Member { kind, node, address, state, process };
        self.change(|known| {
            known.own.retain(|known| (known.kind, known.node) != (kind, node));
            known.own.push(member);
        });
    }

    /// Removes a service of this process.
    pub fn leave(&self, kind: ServiceKind, node: NodeId) {
        self.change(|known| known.own.retain(|known| (known.kind, known.node) != (kind, node)));
    }

    /// Services of other processes that claim this node.
    pub fn rivals(&self, kind: ServiceKind, node: NodeId) -> Vec<Member> {
        self.0
            .known
            .lock()
            .others
            .iter()
            .filter(|member| (member.kind, member.node) == (kind, node))
            .cloned()
            .collect()
    }

    /// The latest heartbeat of the process with this gRPC address. It changes too often to be part of a view.
    pub fn heartbeat(&self, address: &Address) -> Option<Heartbeat> {
        self.0.known.lock().heartbeats.get(address).copied()
    }

    pub(crate) fn set_heartbeats(&self, heartbeats: HashMap<Address, Heartbeat>) {
        self.0.known.lock().heartbeats = heartbeats;
    }

    pub fn own_process(&self) -> &ProcessInfo {
        &self.0.own_process
    }

    /// The services of this process.
    pub fn own(&self) -> Vec<Member> {
        self.0.known.lock().own.clone()
    }

    pub(crate) fn has_others(&self) -> bool {
        !self.0.known.lock().others.is_empty()
    }

    /// Replaces the services of all other processes.
    pub fn set_others(&self, others: Vec<Member>) {
        self.change(|known| known.others = others);
    }

    /// Hides an unhealthy member from this process. It appears again if it comes back.
    pub fn forget(&self, node: NodeId) {
        self.change(|known| known.forgotten.push(node));
    }

    fn change(&self, change: impl FnOnce(&mut MemberLists)) {
        let mut known = self.0.known.lock();
        change(&mut known);
        let mut members = merge(&known);
        known.forgotten.retain(|node| {
            members.iter().any(|member| (member.node, member.state) == (*node, MemberState::Unhealthy))
        });
        members.retain(|member| !known.forgotten.contains(&member.node));
        let view = View { members };
        // Subscribers wake up only if something has changed.
        if *self.view() != view {
            self.0.view.modify(|current| *current = Arc::new(view));
        }
    }
}

/// Several processes can claim the same node, for example before and after a restart. The own process wins, then the
/// preferred state, then the younger process.
fn merge(known: &MemberLists) -> Vec<Member> {
    let mut members = known.own.clone();
    let mut others: Vec<&Member> = known.others.iter().collect();
    others.sort_by_key(|member| (member.state, std::cmp::Reverse(member.process.started)));
    members.extend(others.into_iter().cloned());
    // The sort is stable, so the first of equal members is the best one.
    members.sort_by_key(|member| (member.kind, member.node));
    members.dedup_by_key(|member| (member.kind, member.node));
    members
}

#[cfg(test)]
mod tests {
    use larch_types::Timestamp;

    use super::*;

    fn join(members: &Members, kind: ServiceKind, node: u128, address: &str) {
        members.join(kind, NodeId::from_u128(node), address.parse().unwrap());
    }

    fn other(node: u128, address: &str, state: MemberState, started: i64) -> Member {
        let process = ProcessInfo { started: Timestamp::from_secs(started), ..ProcessInfo::default() };
        let node = NodeId::from_u128(node);
        let address = address.parse().unwrap();
        Member { kind: ServiceKind::Ingester, node, address, state, process: Arc::new(process) }
    }

    #[test]
    fn members_join_move_and_leave() {
        let members = Members::default();
        let mut watched = members.watch();
        assert_eq!(members.view().of(ServiceKind::Ingester).count(), 0);
        join(&members, ServiceKind::Ingester, 2, "b:1");
        join(&members, ServiceKind::Ingester, 1, "a:1");
        join(&members, ServiceKind::WorkQueue, 1, "a:1");
        assert!(watched.has_changed().unwrap());
        let view = Arc::clone(&watched.borrow_and_update());
        let nodes: Vec<u128> = view.of(ServiceKind::Ingester).map(|member| member.node.as_u128()).collect();
        assert_eq!(nodes, [1, 2]);

        join(&members, ServiceKind::Ingester, 1, "c:1");
        let moved = members.view();
        assert_eq!(moved.find(ServiceKind::Ingester, NodeId::from_u128(1)).unwrap().address.as_str(), "c:1");

        members.leave(ServiceKind::Ingester, NodeId::from_u128(1));
        assert_eq!(members.view().of(ServiceKind::Ingester).count(), 1);
        assert_eq!(members.view().of(ServiceKind::WorkQueue).count(), 1);
    }

    #[test]
    fn the_best_claim_to_a_node_wins() {
        let members = Members::default();
        let address = |members: &Members| {
            let view = members.view();
            assert_eq!(view.of(ServiceKind::Ingester).count(), 1);
            view.find(ServiceKind::Ingester, NodeId::from_u128(7)).unwrap().address.to_string()
        };
        members.set_others(vec![
            other(7, "dead:1", MemberState::Unhealthy, 30),
            other(7, "old:1", MemberState::Active, 10),
            other(7, "new:1", MemberState::Active, 20),
        ]);
        assert_eq!(address(&members), "new:1");
        join(&members, ServiceKind::Ingester, 7, "own:1");
        assert_eq!(address(&members), "own:1");
    }

    #[test]
    fn an_unchanged_view_wakes_nobody() {
        let members = Members::default();
        members.set_others(vec![other(7, "a:1", MemberState::Active, 10)]);
        let watched = members.watch();
        members.set_others(vec![other(7, "a:1", MemberState::Active, 10)]);
        assert!(!watched.has_changed().unwrap());
        members.set_others(vec![other(7, "a:1", MemberState::Leaving, 10)]);
        assert!(watched.has_changed().unwrap());
    }
}
