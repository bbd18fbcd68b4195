//! Finds out whether a node has returned with less than it had acknowledged.
//!
//! A restored snapshot, or a log whose last record is damaged, looks intact. Only the other ingesters know better:
//!
//! - They remember how far each member's logs have come. A node that is behind this gets a new id, like one with a
//!   damaged log.
//! - They have not seen the last seconds before a crash. So backups also adopt the node's attempts that it lacks.
//!
//! Until then the node answers no query. It does without the members of one zone, and compares with them when they return.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use larch_proto::{CompareRequest, CompareResponse, LogProgress, MemberFile, NodeStatus, Settlement};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Monotonic, NodeId};
use tracing::{error, warn};

use super::Cluster;
use crate::backup::Owner;

/// A backup adopts some gigabytes in this time. The next round goes on from there.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(30);

/// The comparisons of this process.
pub(super) struct Comparisons {
    /// The id that the process has found on its disk. A later one has acknowledged nothing before.
    resumed: Option<NodeId>,
    at_start: LogProgress,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    compared: BTreeSet<NodeId>,
    /// Set once enough members have found no loss.
    intact_since: Option<Monotonic>,
}

impl Comparisons {
    pub(super) fn new(resumed: Option<NodeId>, at_start: LogProgress) -> Self {
        Self { resumed, at_start, state: Mutex::default() }
    }

    pub(super) fn compared(&self) -> Vec<NodeId> {
        self.state().compared.iter().copied().collect()
    }

    /// Fails while the node with this id may lack writes that it has acknowledged. Returns when that has ended, if ever it
    /// was the case.
    pub(super) fn check(&self, node: NodeId) -> Result<Option<Monotonic>, CallError> {
        let since = self.state().intact_since;
        if self.resumed != Some(node) || since.is_some() {
            return Ok(since);
        }
        let text = "it has restarted, and too few other ingesters have confirmed that its disk is up to date";
        Err(CallError::new(ErrorKind::Unavailable, text))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    /// Fails if an answer to a query could lack rows. Otherwise returns the value of `ReadHead::readable_for`.
    pub(crate) fn check_readable(&self) -> Result<Option<Duration>, CallError> {
        let since = self.comparisons.check(self.identity.get().node)?;
        Ok(since.map(|since| self.now().since(since)))
    }

    /// Answers a member that has restarted.
    pub(crate) async fn compare(&self, request: CompareRequest) -> Result<CompareResponse, CallError> {
        let own = self.identity.get();
        let seen = own.seen.get(&request.node).copied().unwrap_or_default();
        if seen.furthest(request.progress) != request.progress {
            return Ok(CompareResponse { node: own.node, has_lost_writes: true, adopted: 0 });
        }
        let mut lacking = self.backups.select(|primary| primary == request.node);
        for Settlement { tenant, attempts, .. } in request.attempts {
            if let Some(copies) = lacking.get_mut(&Owner { tenant, primary: request.node }) {
                copies.remove_all(&attempts);
            }
        }
        let adopted = lacking.values().map(|attempts| attempts.count()).sum();
        self.backups.adopt(&self.parts.writer, lacking).await?;
        Ok(CompareResponse { node: own.node, has_lost_writes: false, adopted })
    }

    pub(super) fn progress(&self) -> LogProgress {
        LogProgress { main: self.parts.shared.log.last_record(), backup: self.backups.last_record() }
    }
}

/// Compares the logs with each member that has answered a round for the first time.
pub(super) async fn compare(
    cluster: &Cluster,
    answers: &BTreeMap<NodeId, NodeStatus>,
) -> Result<(), CallError> {
    let own = cluster.identity.get();
    let compared = cluster.comparisons.state().compared.clone();
    let open: Vec<&NodeStatus> = answers.values().filter(|status| !compared.contains(&status.node)).collect();
    let responses = join_all(open.iter().map(|status| ask(cluster, &own, status))).await;
    if let Some(witness) = responses.iter().flatten().find(|response| response.has_lost_writes) {
        cluster.comparisons.state().intact_since = None;
        cluster.identity.abandon(own.node).await?;
        error!(
            old = %own.node, new = %cluster.identity.get().node, witness = %witness.node,
            "ingester.wal.dir lacks writes that this ingester has made, so it is an older copy or damaged: the other \
             replicas restore the rows, and this ingester gets a new id"
        );
        return Ok(());
    }
    let done: BTreeSet<NodeId> = responses.iter().flatten().map(|response| response.node).collect();
    let finished = done.clone();
    // On disk first, because these members then remember a progress that is ahead of the one to send.
    let stored =
        cluster.identity.update(move |file| file.to_compare.retain(|node, _| !finished.contains(node))).await;
    let failure = responses.into_iter().find_map(Result::err);
    let is_intact =
        failure.is_none() && can_do_without(&own, |node| !compared.contains(&node) && !done.contains(&node));
    let mut state = cluster.comparisons.state();
    if is_intact {
        state.intact_since.get_or_insert(cluster.now());
    }
    if stored.is_ok() {
        state.compared.extend(done);
    }
    failure.map_or(stored, Err)
}

async fn ask(cluster: &Cluster, own: &MemberFile, peer: &NodeStatus) -> Result<CompareResponse, CallError> {
    let absent = || CallError::new(ErrorKind::Unavailable, format!("ingester {} has stopped", peer.node));
    if peer.progress.is_none() || cluster.identity.info.replication_factor == 1 {
        return Ok(CompareResponse { node: peer.node, has_lost_writes: false, adopted: 0 });
    }
    let mut attempts = Vec::new();
    for tenant in cluster.parts.shared.tenants.all() {
        for set in tenant.rows.unsettled(peer.node) {
            attempts.push(Settlement { tenant: tenant.id.clone(), attempts: set, segments: Vec::new() });
        }
    }
    let progress = own.to_compare.get(&peer.node).copied().unwrap_or(cluster.comparisons.at_start);
    let replica = cluster.frame.transport.replica(&cluster.address(peer.node).ok_or_else(absent)?);
    let request = CompareRequest { node: own.node, progress, attempts };
    let response = replica.compare(cluster.call(COMPARE_TIMEOUT), request).await?;
    if response.adopted > 0 {
        warn!(backup = %response.node, pushes = response.adopted, "a backup has adopted pushes that the log lacks");
    }
    if response.node == peer.node { Ok(response) } else { Err(absent()) }
}

/// Whether the members that have not been asked are few enough. Those of the own zone share no rows with this node.
fn can_do_without(own: &MemberFile, is_unasked: impl Fn(NodeId) -> bool) -> bool {
    let shares_rows = |node: &NodeId| {
        let has_replicas = own.roster.get(*node).is_some_and(|entry| entry.info.replication_factor > 1);
        has_replicas && own.roster.count_zones(&BTreeSet::from([own.node, *node])) > 1
    };
    own.roster.can_spare(&own.roster.members().filter(|node| is_unasked(*node)).filter(shares_rows).collect())
}

/// Stores how far the other members have come.
pub(super) async fn remember_progress(
    cluster: &Cluster,
    node: NodeId,
    answers: &BTreeMap<NodeId, NodeStatus>,
) -> Result<(), CallError> {
    // Before its comparison, the progress of a member would hide what it has lost.
    let compared = answers.values().filter(|status| status.compared.contains(&node));
    let seen: BTreeMap<NodeId, LogProgress> =
        compared.filter_map(|status| Some((status.node, status.progress?))).collect();
    let remember = move |file: &mut MemberFile| {
        if file.node != node {
            return;
        }
        for (member, progress) in &seen {
            let known = file.seen.entry(*member).or_default();
            *known = known.furthest(*progress);
        }
        let members: BTreeSet<NodeId> = file.roster.members().collect();
        file.seen.retain(|node, _| members.contains(node));
        file.to_compare.retain(|node, _| members.contains(node));
    };
    cluster.identity.update(remember).await
}
