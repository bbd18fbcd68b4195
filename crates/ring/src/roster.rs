//! The roster: all ingesters that may hold rows, whether they run or not.
//!
//! Gossip only knows who is alive. A query must also know about a dead ingester, or it would silently miss its rows.
//! The state of a node only advances, so processes can merge their rosters in any order:
//!
//! ```text
//! Introduced ──▶ Registered ──▶ Fenced ──▶ Removed ──▶ Purged
//! └───── queries need an answer ─────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};

use larch_types::NodeId;

use crate::ring::mix;

/// Whether an ingester may hold rows. The state is durable and only advances; a restart does not change it.
///
/// It says nothing about whether the ingester runs. Gossip tells that, in `larch_membership::MemberState`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RosterState {
    /// Others know of the node. It may be registered already without their knowledge.
    Introduced,
    /// The node is registered in the object store and can admit others.
    Registered,
    /// Ingesters refuse all pushes that have this node as a replica.
    Fenced,
    /// Its rows are in the object store, but views of the catalog may not show them yet.
    Removed,
    /// All views of the catalog show its rows. Only its id is remembered.
    Purged,
}

/// Properties that a node keeps for life. An ingester with other properties is another node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeInfo {
    /// Name for people, usually the host name.
    pub name: String,
    /// Empty if zones are not used.
    pub zone: String,
    pub replication_factor: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RosterEntry {
    pub state: RosterState,
    pub info: NodeInfo,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Roster(BTreeMap<NodeId, RosterEntry>);

/// Nodes that may fail together. A node without a named zone is a zone of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Zone<'a> {
    Named(&'a str),
    Node(NodeId),
}

impl<'a> Zone<'a> {
    pub(crate) fn of(node: NodeId, name: &'a str) -> Self {
        if name.is_empty() { Self::Node(node) } else { Self::Named(name) }
    }
}

/// Number of replicas that must have a row before it is acknowledged.
pub const fn quorum(replication_factor: u32) -> usize {
    replication_factor as usize / 2 + 1
}

impl Roster {
    /// Adds a node, or advances its state.
    pub fn add(&mut self, node: NodeId, state: RosterState, info: &NodeInfo) {
        let entry = self.0.entry(node).or_insert_with(|| RosterEntry { state, info: info.clone() });
        entry.state = entry.state.max(state);
        if entry.state == RosterState::Purged {
            // Purged nodes stay for ever, so they must be small.
            entry.info = NodeInfo::default();
        }
    }

    /// Advances the state of a known node.
    pub fn advance(&mut self, node: NodeId, state: RosterState) {
        if self.0.contains_key(&node) {
            self.add(node, state, &NodeInfo::default());
        }
    }

    pub fn merge(&mut self, other: &Self) {
        for (node, entry) in other.entries() {
            self.add(node, entry.state, &entry.info);
        }
    }

    pub fn entries(&self) -> impl Iterator<Item = (NodeId, &RosterEntry)> {
        self.0.iter().map(|(node, entry)| (*node, entry))
    }

    pub fn get(&self, node: NodeId) -> Option<&RosterEntry> {
        self.0.get(&node)
    }

    /// Whether the node is in this state or a later one.
    pub fn has_reached(&self, node: NodeId, state: RosterState) -> bool {
        self.get(node).is_some_and(|entry| entry.state >= state)
    }

    pub fn in_state(&self, state: RosterState) -> impl Iterator<Item = NodeId> {
        self.entries().filter(move |(_, entry)| entry.state == state).map(|(node, _)| node)
    }

    /// The nodes that may hold rows.
    pub fn members(&self) -> impl Iterator<Item = NodeId> {
        self.entries().filter(|(_, entry)| entry.state < RosterState::Removed).map(|(node, _)| node)
    }

    /// Equal rosters have equal digests.
    pub fn digest(&self) -> u64 {
        let mut digest = 0;
        for (node, entry) in self.entries() {
            let id = node.as_u128();
            digest = mix(mix(mix(digest ^ id as u64) ^ (id >> 64) as u64) ^ entry.state as u64);
        }
        digest
    }

    /// Number of zones that contain these nodes.
    pub fn count_zones(&self, nodes: &BTreeSet<NodeId>) -> usize {
        nodes.iter().map(|node| self.zone(*node)).collect::<BTreeSet<_>>().len()
    }

    /// Whether every acknowledged row has a copy outside these nodes: they cover too few zones for a quorum.
    pub fn can_spare(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let zones = self.count_zones(nodes);
        let factor = |node: &NodeId| self.get(*node).map_or(1, |entry| entry.info.replication_factor);
        nodes.iter().all(|node| zones < quorum(factor(node)))
    }

    /// Whether every successful query will hear of a new node. `witnesses` have it in their rosters. They must include
    /// all registered nodes of a quorum of zones, or of all zones if there are fewer.
    pub fn admits(&self, new: NodeId, witnesses: &BTreeSet<NodeId>) -> bool {
        let mut all = BTreeSet::new();
        let mut informed = BTreeSet::new();
        let mut uninformed = BTreeSet::new();
        let mut needed = 0;
        for (node, entry) in self.entries().filter(|(node, _)| *node != new) {
            let zone = self.zone(node);
            match entry.state {
                RosterState::Registered if witnesses.contains(&node) => informed.insert(zone),
                RosterState::Registered => uninformed.insert(zone),
                // A fenced node can be removed before it tells anybody.
                RosterState::Fenced => false,
                RosterState::Introduced | RosterState::Removed | RosterState::Purged => continue,
            };
            all.insert(zone);
            needed = needed.max(quorum(entry.info.replication_factor));
        }
        informed.difference(&uninformed).count() >= needed.min(all.len())
    }

    fn zone(&self, node: NodeId) -> Zone<'_> {
        Zone::of(node, self.get(node).map_or("", |entry| &entry.info.zone))
    }
}

#[cfg(test)]
mod tests {
    use super::RosterState::{Fenced, Introduced, Purged, Registered, Removed};
    use super::*;

    /// Nodes are numbered from 0.
    fn roster(replication_factor: u32, nodes: &[(&str, RosterState)]) -> Roster {
        let mut roster = Roster::default();
        for (number, (zone, state)) in nodes.iter().enumerate() {
            let info = NodeInfo { name: String::new(), zone: (*zone).to_owned(), replication_factor };
            roster.add(NodeId::from_u128(number as u128), *state, &info);
        }
        roster
    }

    fn nodes(numbers: &[u128]) -> BTreeSet<NodeId> {
        numbers.iter().copied().map(NodeId::from_u128).collect()
    }

    #[test]
    fn merges_in_any_order() {
        let one = roster(3, &[("a", Registered), ("b", Purged)]);
        let other = roster(3, &[("a", Fenced), ("b", Registered), ("c", Introduced)]);
        let want = roster(3, &[("a", Fenced), ("b", Purged), ("c", Introduced)]);
        for (mut merged, added) in [(one.clone(), &other), (other.clone(), &one)] {
            assert_ne!(merged.digest(), want.digest());
            merged.merge(added);
            assert_eq!(merged, want);
        }
    }

    #[test]
    fn spares_fewer_zones_than_a_quorum() {
        let members =
            [("a", Registered), ("a", Registered), ("b", Registered), ("", Registered), ("", Registered)];
        for (factor, missing, want) in [
            (1, &[][..], true),
            (1, &[0], false),
            (3, &[0, 1], true),
            (3, &[0, 2], false),
            (3, &[3], true),
            (3, &[3, 4], false),
            (3, &[9], false),
            (5, &[0, 1, 2], true),
            (5, &[0, 2, 3], false),
        ] {
            assert_eq!(roster(factor, &members).can_spare(&nodes(missing)), want, "{factor} {missing:?}");
        }
    }

    #[test]
    fn admits_a_node_that_whole_zones_know() {
        let full = [("a", Registered), ("a", Registered), ("b", Registered), ("c", Registered)];
        for (members, witnesses, want) in [
            (&[][..], &[][..], true),
            (&[("a", Removed), ("b", Introduced)], &[], true),
            (&[("a", Registered)], &[], false),
            (&[("a", Registered)], &[0], true),
            (&full, &[0, 2], false),
            (&full, &[0, 1, 2], true),
            (&full, &[2, 3], true),
            (&[("a", Fenced), ("b", Registered), ("c", Registered)], &[0, 1], false),
            (&[("a", Introduced), ("b", Registered), ("c", Registered)], &[0, 1], false),
        ] {
            let admits = roster(3, members).admits(NodeId::from_u128(9), &nodes(witnesses));
            assert_eq!(admits, want, "{members:?} {witnesses:?}");
        }
    }
}
