//! The processes of the cluster, and whether each one may be stopped now.

use larch_membership::{Member, MemberState, ServiceKind};
use larch_proto::OverviewResponse;
use larch_role::MemberOverview;
use larch_types::ErrorKind;

use crate::ingesters::RingEntry;

pub(crate) struct ProcessEntry {
    /// The entry of its ingester if it has one in the ring, and otherwise that of any of its services.
    pub(crate) member: RingEntry,
    pub(crate) kinds: Vec<ServiceKind>,
    pub(crate) overview: Result<OverviewResponse, String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StopVerdict {
    pub(crate) is_allowed: bool,
    /// One or two sentences.
    pub(crate) reason: String,
}

/// Joins the processes that gossip knows with the ring of ingesters, which also has those that do not run. Sorts them by
/// zone and name.
pub(crate) fn list_processes(
    overviews: Vec<MemberOverview>,
    mut ingesters: Vec<RingEntry>,
    entry_of: impl Fn(&Member) -> RingEntry,
) -> Vec<ProcessEntry> {
    let mut processes = Vec::new();
    for MemberOverview { mut services, answer } in overviews {
        let is_own = |entry: &RingEntry| {
            services.iter().any(|service| service.kind == entry.kind && service.node == entry.node)
        };
        let member = match ingesters.iter().position(is_own) {
            Some(place) => ingesters.remove(place),
            None => {
                // Gossip may still know an ingester that has left the ring.
                services.retain(|service| service.kind != ServiceKind::Ingester);
                let Some(service) = services.iter().max_by_key(|service| service.state) else { continue };
                let mut entry = entry_of(service);
                // A process that answers with another error is alive.
                if answer
                    .as_ref()
                    .is_err_and(|error| matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Timeout))
                {
                    entry.state = MemberState::Unhealthy.name();
                }
                entry
            }
        };
        let kinds = services.iter().map(|service| service.kind).collect();
        processes.push(ProcessEntry { member, kinds, overview: answer.map_err(|error| error.to_string()) });
    }
    for member in ingesters {
        let overview = Err("no running process has this ingester".to_owned());
        processes.push(ProcessEntry { member, kinds: vec![ServiceKind::Ingester], overview });
    }
    processes.sort_by(|a, b| (&a.member.zone, &a.member.name).cmp(&(&b.member.zone, &b.member.name)));
    processes
}

impl ProcessEntry {
    /// `all` includes this process. `blockers` are the reasons why no ingester may be stopped.
    pub(crate) fn judge_stop(&self, all: &[Self], blockers: &[String]) -> StopVerdict {
        let refuse = |reason: String| StopVerdict { is_allowed: false, reason };
        if all.len() == 1 {
            return refuse("It is the only process, so pushes and queries would fail.".to_owned());
        }
        if self.overview.is_err() && !self.is_active() {
            return refuse("It does not answer, so its state is not known.".to_owned());
        }
        let is_ingester = self.kinds.contains(&ServiceKind::Ingester);
        if let Some(blocker) = blockers.first().filter(|_| is_ingester) {
            return refuse(format!("No ingester may be stopped: {blocker}."));
        }
        let mut reason = if is_ingester {
            "Other zones have copies of its rows. Stop only one zone at a time."
        } else {
            "Other processes take over its work."
        };
        for kind in &self.kinds {
            let takes_over =
                |other: &Self| !std::ptr::eq(other, self) && other.is_active() && other.kinds.contains(kind);
            let loss = match kind {
                _ if all.iter().any(takes_over) => continue,
                ServiceKind::Ingester | ServiceKind::Distributor => "pushes would fail",
                ServiceKind::WorkQueue | ServiceKind::Planner | ServiceKind::Querier => "queries would fail",
                ServiceKind::Ruler => "no rule would be evaluated",
                ServiceKind::Compactor => {
                    reason = "Pushes and queries go on. Merges and deletions pause, because no other compactor is active.";
                    continue;
                }
            };
            return refuse(format!("No other {} is active, so {loss}.", kind.role()));
        }
        StopVerdict { is_allowed: true, reason: reason.to_owned() }
    }

    fn is_active(&self) -> bool {
        self.member.state == MemberState::Active.name()
    }
}

#[cfg(test)]
mod tests {
    use ServiceKind::{Compactor, Ingester, Querier, Ruler};
    use larch_types::NodeId;

    use super::*;

    fn process(kinds: &[ServiceKind], runs: bool) -> ProcessEntry {
        let state = if runs { MemberState::Active } else { MemberState::Unhealthy }.name();
        let member = RingEntry { state, ..RingEntry::missing(kinds[0], NodeId::from_u128(1)) };
        let overview = if runs { Ok(OverviewResponse::default()) } else { Err("refused".to_owned()) };
        ProcessEntry { member, kinds: kinds.to_vec(), overview }
    }

    #[test]
    fn a_process_may_stop_if_others_do_its_work() {
        let up = |kinds| process(kinds, true);
        let cases: [(Vec<ProcessEntry>, Option<&str>, bool, &str); 9] = [
            (vec![up(&[Ingester])], None, false, "only process"),
            (vec![up(&[Querier]), up(&[Querier])], Some("b is JOINING"), true, "take over"),
            (vec![up(&[Querier]), process(&[Querier], false)], None, false, "No other querier"),
            (vec![process(&[Querier], false), up(&[Querier])], None, false, "does not answer"),
            (vec![up(&[Ingester]), up(&[Ingester])], None, true, "one zone at a time"),
            (vec![up(&[Ingester]), up(&[Ingester])], Some("b is JOINING"), false, "b is JOINING"),
            (vec![up(&[Ingester, Ruler]), up(&[Ingester])], None, false, "no rule"),
            (vec![up(&[Compactor]), up(&[Querier])], None, true, "pause"),
            (vec![up(&[Compactor, Ruler]), up(&[Querier])], None, false, "no rule"),
        ];
        for (all, blocker, is_allowed, reason) in cases {
            let verdict = all[0].judge_stop(&all, &Vec::from_iter(blocker.map(str::to_owned)));
            assert!(
                verdict.is_allowed == is_allowed && verdict.reason.contains(reason),
                "{reason}: {verdict:?}"
            );
        }
    }
}
