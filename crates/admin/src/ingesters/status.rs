//! The state of the ingesters at this moment, as they report it themselves.
//!
//! Gossip needs a minute to notice a crash, and a listing of a slow store may be old. Neither can tell an operator
//! whether the next zone may be stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use larch_membership::{MemberState, ServiceKind};
use larch_proto::NodeStatus;
use larch_ring::{NodeInfo, Roster, RosterState, quorum};
use larch_types::NodeId;

use super::peers::Ingesters;
use super::ring_entry::RingEntry;

/// A page lists the registry at most this often, and waits this long for it.
const LISTING_TIME: Duration = Duration::from_secs(1);

/// State of an ingester whose rows the others take over.
const LOST: &str = "LOST";

pub(crate) struct RingStatus {
    roster: Roster,
    answers: BTreeMap<NodeId, NodeStatus>,
}

impl RingStatus {
    pub(crate) async fn ask(ingesters: &Ingesters) -> Self {
        let mut roster = Roster::default();
        let mut answers = BTreeMap::new();
        for status in ingesters.exchange(&Roster::default()).await {
            roster.merge(&status.roster);
            answers.insert(status.node, status);
        }
        roster = ingesters.remember(&roster);
        // An admitted ingester knows the earlier ones, and these know the later ones.
        let is_complete = answers.values().any(|status| status.takes_pushes)
            && roster.members().all(|node| answers.contains_key(&node));
        if !is_complete {
            drop(tokio::time::timeout(LISTING_TIME, ingesters.registry.refresh(LISTING_TIME)).await);
            roster = ingesters.remember(&ingesters.registry.view().roster);
        }
        Self { roster, answers }
    }

    /// Corrects the entries from gossip, and adds the ingesters that only the roster has.
    pub(crate) fn correct(&self, entries: &mut Vec<RingEntry>) {
        for (node, known) in self.roster.entries() {
            if entries.iter().all(|entry| entry.node != node) {
                let NodeInfo { name, zone, .. } = known.info.clone();
                entries.push(RingEntry { name, zone, ..RingEntry::missing(ServiceKind::Ingester, node) });
            }
        }
        entries.retain(|entry| !self.roster.has_reached(entry.node, RosterState::Removed));
        for entry in entries {
            entry.state = self.state(entry);
        }
    }

    /// Distributors follow gossip, so an ingester is active only if both it and gossip say so.
    fn state(&self, entry: &RingEntry) -> &'static str {
        let is_fenced = self.roster.has_reached(entry.node, RosterState::Fenced);
        match self.answers.get(&entry.node) {
            None if is_fenced => LOST,
            None => MemberState::Unhealthy.name(),
            Some(_) if is_fenced => MemberState::Leaving.name(),
            Some(status) if !status.takes_pushes && entry.state == MemberState::Active.name() => {
                MemberState::Joining.name()
            }
            Some(_) => entry.state,
        }
    }

    /// The reasons why no zone may be stopped now. `entries` must be corrected.
    pub(crate) fn blockers(&self, entries: &[RingEntry], replication_factor: u32) -> Vec<String> {
        let mut blockers = Vec::new();
        for entry in entries {
            if let Some(problem) = self.problem(entry) {
                let zone =
                    if entry.zone.is_empty() { String::new() } else { format!(" in zone {}", entry.zone) };
                blockers.push(format!("ingester {}{zone} ({}) {problem}", entry.name, entry.node));
            }
        }
        let zones = self.roster.count_zones(&self.roster.members().collect());
        let needed = quorum(replication_factor);
        if zones <= needed {
            blockers.push(format!("pushes need ingesters in {needed} zones, and the ring has only {zones}"));
        }
        blockers
    }

    fn problem(&self, entry: &RingEntry) -> Option<String> {
        let Some(status) = self.answers.get(&entry.node) else {
            let problem = match entry.state {
                LOST => "is lost, and the others have not uploaded its rows yet",
                _ => "does not answer: start it on its disk, or use larchctl ring forget if the disk is gone",
            };
            return Some(problem.to_owned());
        };
        let is_unasked = |other: &NodeId| {
            *other != entry.node
                && !status.compared.contains(other)
                && !self.roster.has_reached(*other, RosterState::Removed)
        };
        if entry.state != MemberState::Active.name() {
            Some(format!("is {}", entry.state))
        } else if !self.roster.can_spare(&BTreeSet::from([entry.node])) {
            Some("runs with replication factor 1, so its rows have no copies".to_owned())
        } else if status.has_failed_uploads {
            Some("cannot upload to the object store".to_owned())
        } else if self.answers.keys().any(is_unasked) {
            Some("has not compared its logs with all other ingesters yet".to_owned())
        } else {
            status.unreachable.first().map(|other| format!("does not reach the ingester {other}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts with an active ingester in each zone. Returns the states and the blockers, without ids.
    fn check(
        zones: &[&str],
        factor: u32,
        change: fn(&mut RingStatus, NodeId),
    ) -> (Vec<&'static str>, String) {
        let mut ring = RingStatus { roster: Roster::default(), answers: BTreeMap::new() };
        let mut entries = Vec::new();
        for (number, zone) in zones.iter().enumerate() {
            let node = NodeId::from_u128(number as u128);
            let info = NodeInfo { name: String::new(), zone: (*zone).to_owned(), replication_factor: factor };
            ring.roster.add(node, RosterState::Registered, &info);
            let (roster, unreachable) = Default::default();
            let status = NodeStatus {
                node,
                roster,
                unreachable,
                takes_pushes: true,
                has_failed_uploads: false,
                progress: Default::default(),
                compared: (0..zones.len() as u128).map(NodeId::from_u128).collect(),
            };
            ring.answers.insert(node, status);
            entries.push(RingEntry { state: "ACTIVE", ..RingEntry::missing(ServiceKind::Ingester, node) });
        }
        change(&mut ring, NodeId::from_u128(0));
        ring.correct(&mut entries);
        (entries.iter().map(|entry| entry.state).collect(), ring.blockers(&entries, factor).join("\n"))
    }

    fn status(ring: &mut RingStatus, node: NodeId) -> &mut NodeStatus {
        ring.answers.get_mut(&node).unwrap()
    }

    #[test]
    fn one_ingester_blocks_the_stop_of_a_zone() {
        type Change = fn(&mut RingStatus, NodeId);
        let lose: Change = |ring, node| {
            ring.answers.remove(&node);
            ring.roster.advance(node, RosterState::Fenced);
        };
        let cases: [(Change, &str, &str); 7] = [
            (|ring, node| drop(ring.answers.remove(&node)), "UNHEALTHY", "does not answer"),
            (lose, "LOST", "is lost"),
            (|ring, node| ring.roster.advance(node, RosterState::Fenced), "LEAVING", "is LEAVING"),
            (|ring, node| status(ring, node).takes_pushes = false, "JOINING", "is JOINING"),
            (|ring, node| status(ring, node).has_failed_uploads = true, "ACTIVE", "cannot upload"),
            (|ring, node| status(ring, node).compared.clear(), "ACTIVE", "has not compared"),
            (|ring, node| status(ring, node).unreachable.push(node), "ACTIVE", "does not reach"),
        ];
        for (change, state, problem) in cases {
            let (states, blockers) = check(&["a", "b", "c"], 3, change);
            assert_eq!(states, [state, "ACTIVE", "ACTIVE"]);
            assert!(blockers.contains(problem) && blockers.lines().count() == 1, "{blockers}");
        }
    }

    #[test]
    fn a_quorum_must_remain() {
        for (zones, factor, is_safe) in [
            (&["a", "b", "c"][..], 3, true),
            (&["", "", ""], 3, true),
            (&["a", "a", "b"], 3, false),
            (&["a", "b", "c"], 5, false),
            (&["a", "b", "c"], 1, false),
            (&[], 3, false),
        ] {
            assert_eq!(check(zones, factor, |_, _| ()).1.is_empty(), is_safe, "{zones:?} {factor}");
        }
    }

    #[test]
    fn gossip_does_not_revive_an_ingester() {
        let retire = |ring: &mut RingStatus, node| ring.roster.advance(node, RosterState::Removed);
        assert_eq!(check(&["a", "a", "b", "c"], 3, retire), (vec!["ACTIVE"; 3], String::new()));
    }
}
