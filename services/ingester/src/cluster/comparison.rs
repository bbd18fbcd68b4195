//! Finds out whether a node has returned with less than it had acknowledged.
//!
//! A restored snapshot, or a log whose last record is damaged, looks intact. Only the other ingesters know better:
//!
//! - They remember how far each member's logs have come. A node that is behind this gets a new id, like one with a
//!   damaged log.
//! - While a member is missing, the object store remembers that too. Otherwise the only witness could be down later.
//! - They have not seen the last seconds before a crash. So backups also adopt the node's attempts that it lacks.
//!
//! Until then the node answers no query. It does without as many members as a query can spare, and compares with them when
//! they return. Its answers name them meanwhile, so that a querier that reaches them makes them adopt.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use larch_proto::{
    CompareRequest, CompareResponse, Comparison, LogProgress, MemberFile, NodeReport, NodeStatus, Settlement,
};
use larch_ring::RosterState;
use larch_rpc::CallError;
use larch_store::NodeRecord;
use larch_types::{ErrorKind, Monotonic, NodeId};
use parking_lot::Mutex;
use tracing::{error, warn};

use super::{CALL_TIMEOUT, Cluster};
use crate::backup::Owner;

/// A backup adopts some gigabytes in this time. The next round goes on from there.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(30);

/// Answers name a comparison for this long, which is longer than queries run.
const RECENT: Duration = Duration::from_mins(10);

/// The comparisons of this process.
pub(super) struct Comparisons {
    /// The id that the process has found on its disk. A later one has acknowledged nothing before.
    resumed: Option<NodeId>,
    at_start: LogProgress,
    findings: Mutex<Findings>,
}

#[derive(Default)]
struct Findings {
    /// Members that have found no loss.
    witnesses: BTreeSet<NodeId>,
    /// Those of them that have also adopted what the node lacks.
    compared: BTreeSet<NodeId>,
    /// The progress in the object store. `None` until the node has read it.
    stored: Option<LogProgress>,
    /// Set once there are enough witnesses.
    is_readable: bool,
    /// Members that may have copies from before the restart, each with the end of its comparison.
    backups: BTreeMap<NodeId, Option<Monotonic>>,
}

impl Comparisons {
    pub(super) fn new(resumed: Option<NodeId>, at_start: LogProgress) -> Self {
        Self { resumed, at_start, findings: Mutex::default() }
    }

    pub(super) fn compared(&self) -> Vec<NodeId> {
        self.findings.lock().compared.iter().copied().collect()
    }

    /// Fails while the node with this id may lack writes that it has acknowledged.
    pub(super) fn check_readable(&self, node: NodeId) -> Result<(), CallError> {
        if self.resumed != Some(node) || self.findings.lock().is_readable {
            return Ok(());
        }
        let text =
            "it has restarted, and too few other ingesters have confirmed that its disk lacks no writes";
        Err(CallError::new(ErrorKind::Unavailable, text))
    }
}

impl Cluster {
    /// Fails if an answer to a query could lack rows. Otherwise returns the comparisons for the head of the answer.
    pub(crate) fn check_readable(&self) -> Result<Vec<Comparison>, CallError> {
        let own = self.identity.get();
        self.comparisons.check_readable(own.node)?;
        // Other processes cannot know that the bucket lacks rows of this disk.
        if let Some(reason) = self.host.store.hold_reason() {
            return Err(CallError::new(ErrorKind::Unavailable, reason));
        }
        let mut recent = Vec::new();
        for (backup, end) in &self.comparisons.findings.lock().backups {
            let age = end.map_or(Duration::ZERO, |end| self.now().since(end));
            if age < RECENT && !own.roster.has_reached(*backup, RosterState::Removed) {
                recent.push(Comparison { backup: *backup, age });
            }
        }
        Ok(recent)
    }

    pub(super) fn is_compared_with_all(&self) -> bool {
        let own = self.identity.get();
        !own.is_admitted || other_replicas(&own).iter().all(|node| !own.to_compare.contains_key(node))
    }

    /// The members whose comparison the node waits for.
    pub(super) fn missing_witnesses(&self) -> BTreeSet<NodeId> {
        other_replicas(&self.identity.get())
            .difference(&self.comparisons.findings.lock().witnesses)
            .copied()
            .collect()
    }

    pub(super) fn do_without_witnesses(&self) {
        self.comparisons.findings.lock().is_readable = true;
    }

    /// Answers a member that has restarted.
    pub(crate) async fn compare(&self, request: CompareRequest) -> CompareResponse {
        let own = self.identity.get();
        let seen = own.seen.get(&request.node).copied().unwrap_or_default();
        if seen.furthest(request.progress) != request.progress {
            return CompareResponse { node: own.node, has_lost_writes: true, adopted: None };
        }
        let mut lacking = self.backups.select(|primary| primary == request.node);
        for Settlement { tenant, attempts, .. } in request.attempts {
            if let Some(copies) = lacking.get_mut(&Owner { tenant, primary: request.node }) {
                copies.remove_all(&attempts);
            }
        }
        let count = lacking.values().map(|attempts| attempts.count()).sum();
        // The record of a clean stop says that this node has no rows of its own.
        if count > 0 && self.parts.writer.is_stopped() {
            return CompareResponse { node: own.node, has_lost_writes: false, adopted: None };
        }
        let adopted = self.backups.adopt(&self.parts.writer, lacking).await;
        if let Err(error) = &adopted {
            warn!(primary = %request.node, %error, "cannot adopt the pushes that an ingester lacks after its restart");
        } else if count > 0 {
            // They may have no other copy.
            self.parts.flusher.request_flush();
        }
        CompareResponse { node: own.node, has_lost_writes: false, adopted: adopted.is_ok().then_some(count) }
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
    let comparisons = &cluster.comparisons;
    let compared = comparisons.findings.lock().compared.clone();
    let open = answers.values().filter(|status| !compared.contains(&status.node));
    let responses = join_all(open.map(|status| ask(cluster, &own, status))).await;
    if let Some(witness) = responses.iter().flatten().find(|response| response.has_lost_writes) {
        return abandon(cluster, own.node, &witness.node.to_string()).await;
    }
    let misses_a_replica = other_replicas(&own).iter().any(|node| !answers.contains_key(node));
    if misses_a_replica && has_lost_stored_progress(cluster, own.node).await {
        return abandon(cluster, own.node, "the object store").await;
    }
    let complete = responses.iter().flatten().filter(|response| response.adopted.is_some());
    let done: BTreeSet<NodeId> = complete.map(|response| response.node).collect();
    let finished = done.clone();
    // On disk first, because these members then remember a progress that is ahead of the one to send.
    let stored =
        cluster.identity.update(move |file| file.to_compare.retain(|node, _| !finished.contains(node))).await;
    let findings = &mut *comparisons.findings.lock();
    findings.witnesses.extend(responses.iter().flatten().map(|response| response.node));
    if comparisons.resumed == Some(own.node) && !findings.is_readable {
        let others = other_replicas(&own);
        findings.is_readable =
            own.roster.can_spare(&others.difference(&findings.witnesses).copied().collect());
        for other in others {
            findings.backups.entry(other).or_default();
        }
    }
    for (_, end) in findings.backups.iter_mut().filter(|(backup, _)| done.contains(backup)) {
        end.get_or_insert(cluster.now());
    }
    if stored.is_ok() {
        findings.compared.extend(done);
    }
    responses.into_iter().find_map(Result::err).map_or(stored, Err)
}

/// Asks the object store once. If it does not answer, the next round does.
async fn has_lost_stored_progress(cluster: &Cluster, node: NodeId) -> bool {
    let comparisons = &cluster.comparisons;
    if comparisons.resumed != Some(node) || comparisons.findings.lock().stored.is_some() {
        return false;
    }
    let read = tokio::time::timeout(CALL_TIMEOUT, cluster.registry.read(NodeRecord::Progress(node)));
    let Ok(Ok(report)) = read.await else { return false };
    let stored = report.and_then(|report| report.progress).unwrap_or_default();
    let has_lost = stored.furthest(comparisons.at_start) != comparisons.at_start;
    comparisons.findings.lock().stored = (!has_lost).then_some(stored);
    has_lost
}

/// Stores the own progress in the object store while a member cannot see it.
pub(super) async fn store_progress(cluster: &Cluster, answers: &BTreeMap<NodeId, NodeStatus>) {
    let own = cluster.identity.get();
    let progress = cluster.progress();
    let stored = cluster.comparisons.findings.lock().stored;
    // The object of an earlier process may show a loss.
    let is_unread = stored.is_none() && cluster.comparisons.resumed == Some(own.node);
    let takes_rows = own.is_admitted && !own.roster.has_reached(own.node, RosterState::Fenced);
    let misses_a_replica = other_replicas(&own).iter().any(|node| !answers.contains_key(node));
    if is_unread || stored == Some(progress) || !takes_rows || !misses_a_replica {
        return;
    }
    let report = NodeReport { roster: own.roster.clone(), progress: Some(progress), ..NodeReport::default() };
    let write = cluster.registry.write(NodeRecord::Progress(own.node), report);
    if let Ok(Ok(_)) = tokio::time::timeout(CALL_TIMEOUT, write).await {
        cluster.comparisons.findings.lock().stored = Some(progress);
    }
}

/// Leaves the id to the other ingesters, which take over its rows.
async fn abandon(cluster: &Cluster, old: NodeId, witness: &str) -> Result<(), CallError> {
    cluster.comparisons.findings.lock().is_readable = false;
    cluster.parts.shared.node.note_lost_writes(old);
    cluster.identity.abandon(old).await?;
    cluster.comparisons.findings.lock().backups.clear();
    error!(
        %old, new = %cluster.identity.get().node, witness,
        "ingester.wal.dir lacks writes that this ingester has made, so it is an older copy or damaged: the other \
         replicas restore the rows, and this ingester gets a new id"
    );
    Ok(())
}

async fn ask(cluster: &Cluster, own: &MemberFile, peer: &NodeStatus) -> Result<CompareResponse, CallError> {
    let absent = || CallError::new(ErrorKind::Unavailable, format!("ingester {} has stopped", peer.node));
    if cluster.identity.info.replication_factor == 1 {
        return Ok(CompareResponse { node: peer.node, has_lost_writes: false, adopted: Some(0) });
    }
    let mut attempts = Vec::new();
    for tenant in cluster.parts.shared.tenants.all() {
        for set in tenant.rows.unsettled(peer.node) {
            attempts.push(Settlement { tenant: tenant.id.clone(), attempts: set, segments: Vec::new() });
        }
    }
    let progress = own.to_compare.get(&peer.node).copied().unwrap_or(cluster.comparisons.at_start);
    let replica = cluster.host.transport.replica(&cluster.address(peer.node).ok_or_else(absent)?);
    let send = |attempts| {
        replica.compare(cluster.call(COMPARE_TIMEOUT), CompareRequest { node: own.node, progress, attempts })
    };
    let response = match send(attempts).await {
        // Without the list, the backup adopts all copies.
        Err(error) if error.kind() == ErrorKind::TooLarge => send(Vec::new()).await?,
        response => response?,
    };
    if let Some(pushes @ 1..) = response.adopted {
        warn!(backup = %response.node, pushes, "a backup has adopted pushes that the log lacks");
    }
    if response.node == peer.node { Ok(response) } else { Err(absent()) }
}

/// The members that can share rows with this node: those with replicas, in other zones.
fn other_replicas(own: &MemberFile) -> BTreeSet<NodeId> {
    let shares_rows = |node: &NodeId| {
        let has_replicas = own.roster.get(*node).is_some_and(|entry| entry.info.replication_factor > 1);
        has_replicas && own.roster.count_zones(&BTreeSet::from([own.node, *node])) > 1
    };
    own.roster.members().filter(shares_rows).collect()
}

/// Stores how far the other members have come.
pub(super) async fn remember_progress(
    cluster: &Cluster,
    node: NodeId,
    answers: &BTreeMap<NodeId, NodeStatus>,
) -> Result<(), CallError> {
    // Before its comparison, the progress of a member would hide what it has lost.
    let compared = answers.values().filter(|status| status.compared.contains(&node));
    let seen: BTreeMap<NodeId, LogProgress> = compared.map(|status| (status.node, status.progress)).collect();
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
