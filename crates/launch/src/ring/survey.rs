//! The state of the ingesters at this moment, as they report it themselves.
//!
//! Gossip needs a minute to notice a crash, and a listing of a slow store may be old. Neither can tell an operator
//! whether the next zone may be stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;
use std::time::Duration;

use futures_util::future::join_all;
use larch_membership::{MemberState, ServiceKind};
use larch_proto::NodeStatus;
use larch_ring::{NodeInfo, Roster, RosterState, quorum};
use larch_rpc::CallContext;
use larch_types::NodeId;

use super::RingPages;
use super::table::RingEntry;

/// An ingester that needs longer counts as missing.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// A page lists the registry at most this often, and waits this long for it.
const LISTING_TIME: Duration = Duration::from_secs(1);

/// State of an ingester whose rows the others take over.
const LOST: &str = "LOST";

pub(super) struct Survey {
    roster: Roster,
    answers: BTreeMap<NodeId, NodeStatus>,
}

/// Sends a roster to all ingesters that are not known to be gone. Returns the status of each one that answers.
pub(super) async fn tell_ingesters(pages: &RingPages, roster: &Roster) -> Vec<NodeStatus> {
    let (frame, known) = (&pages.frame, remember(pages, &Roster::default()));
    let mut calls = Vec::new();
    for member in frame.members.view().of(ServiceKind::Ingester) {
        if !known.has_reached(member.node, RosterState::Removed) {
            let replica = frame.transport.replica(&member.address);
            let context = CallContext::background(frame.env.random.next_u128(), CALL_TIMEOUT);
            calls.push(async move { replica.exchange(context, roster.clone()).await });
        }
    }
    join_all(calls).await.into_iter().flatten().collect()
}

/// Adds a roster to all that the pages have seen, and returns the result.
fn remember(pages: &RingPages, roster: &Roster) -> Roster {
    let mut known = pages.roster.lock().unwrap_or_else(PoisonError::into_inner);
    known.merge(roster);
    known.clone()
}

impl Survey {
    pub(super) async fn take(pages: &RingPages) -> Self {
        let (mut roster, mut answers) = (Roster::default(), BTreeMap::new());
        for status in tell_ingesters(pages, &Roster::default()).await {
            roster.merge(&status.roster);
            answers.insert(status.node, status);
        }
        roster = remember(pages, &roster);
        // An admitted ingester knows the earlier ones, and these know the later ones.
        let is_complete = answers.values().any(|status| status.takes_pushes)
            && roster.members().all(|node| answers.contains_key(&node));
        if !is_complete {
            drop(tokio::time::timeout(LISTING_TIME, pages.registry.refresh(LISTING_TIME)).await);
            roster = remember(pages, &pages.registry.view().roster);
        }
        Self { roster, answers }
    }

    /// Corrects the entries from gossip, and adds the ingesters that only the roster has.
    pub(super) fn correct(&self, entries: &mut Vec<RingEntry>) {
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
    pub(super) fn blockers(&self, entries: &[RingEntry], replication_factor: u32) -> Vec<String> {
        let mut blockers = Vec::new();
        for entry in entries {
            if let Some(problem) = self.problem(entry) {
                let zone =
                    if entry.zone.is_empty() { String::new() } else { format!(" in zone {}", entry.zone) };
                blockers.push(format!("ingester {}{zone} ({}) {problem}", entry.name, entry.node));
            }
        }
        let (zones, needed) =
            (self.roster.count_zones(&self.roster.members().collect()), quorum(replication_factor));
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
        } else if status.progress.is_some() && self.answers.keys().any(is_unasked) {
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
    fn check(zones: &[&str], factor: u32, change: fn(&mut Survey, NodeId)) -> (Vec<&'static str>, String) {
        let (mut survey, mut entries) =
            (Survey { roster: Roster::default(), answers: BTreeMap::new() }, Vec::new());
        for (number, zone) in zones.iter().enumerate() {
            let node = NodeId::from_u128(number as u128);
            let info = NodeInfo { name: String::new(), zone: (*zone).to_owned(), replication_factor: factor };
            survey.roster.add(node, RosterState::Registered, &info);
            let (roster, unreachable) = Default::default();
            let status = NodeStatus {
                node,
                roster,
                unreachable,
                takes_pushes: true,
                has_failed_uploads: false,
                progress: Some(Default::default()),
                compared: (0..zones.len() as u128).map(NodeId::from_u128).collect(),
            };
            survey.answers.insert(node, status);
            entries.push(RingEntry { state: "ACTIVE", ..RingEntry::missing(ServiceKind::Ingester, node) });
        }
        change(&mut survey, NodeId::from_u128(0));
        survey.correct(&mut entries);
        (entries.iter().map(|entry| entry.state).collect(), survey.blockers(&entries, factor).join("\n"))
    }

    fn status(survey: &mut Survey, node: NodeId) -> &mut NodeStatus {
        survey.answers.get_mut(&node).unwrap()
    }

    #[test]
    fn one_ingester_blocks_the_stop_of_a_zone() {
        type Change = fn(&mut Survey, NodeId);
        let lose: Change = |survey, node| {
            survey.answers.remove(&node);
            survey.roster.advance(node, RosterState::Fenced);
        };
        let cases: [(Change, &str, &str); 7] = [
            (|survey, node| drop(survey.answers.remove(&node)), "UNHEALTHY", "does not answer"),
            (lose, "LOST", "is lost"),
            (|survey, node| survey.roster.advance(node, RosterState::Fenced), "LEAVING", "is LEAVING"),
            (|survey, node| status(survey, node).takes_pushes = false, "JOINING", "is JOINING"),
            (|survey, node| status(survey, node).has_failed_uploads = true, "ACTIVE", "cannot upload"),
            (|survey, node| status(survey, node).compared.clear(), "ACTIVE", "has not compared"),
            (|survey, node| status(survey, node).unreachable.push(node), "ACTIVE", "does not reach"),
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
        let retire = |survey: &mut Survey, node| survey.roster.advance(node, RosterState::Removed);
        assert_eq!(check(&["a", "a", "b", "c"], 3, retire), (vec!["ACTIVE"; 3], String::new()));
    }
}
