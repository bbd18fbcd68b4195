//! Rounds of calls to all other ingesters. They spread the roster, admit this node, and find lost nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{join_all, select};
use larch_membership::{MemberState, ServiceKind};
use larch_proto::{LogProgress, MemberFile, NodeReport, NodeStatus};
use larch_ring::{Roster, RosterState, quorum};
use larch_store::{MAX_VIEW_AGE, NodeRecord};
use larch_types::{Address, NodeId};
use tracing::{error, info, warn};

use super::{CHECK_EVERY, Cluster, StepError, comparison, stops};

/// Gossip intervals until a new process knows the others.
const INTERVALS_TO_LISTEN: u32 = 3;

/// After this time, a node takes pushes even if too few others answer for it to become readable.
const PUSHES_AFTER: Duration = Duration::from_secs(10);

const WARN_EVERY: Duration = Duration::from_mins(1);

type Answers = BTreeMap<NodeId, NodeStatus>;

pub(super) async fn run(cluster: Arc<Cluster>) {
    let interval = cluster.host.settings.memberlist.gossip_interval.to_std();
    let own = cluster.identity.get();
    if cluster.host.settings.has_seeds() {
        cluster.host.env.sleep(interval * INTERVALS_TO_LISTEN).await;
    }
    // The node may be removed by now. If the store does not answer, the other ingesters will tell.
    if own.roster.has_reached(own.node, RosterState::Registered) {
        cluster.wait(cluster.store_timeout(), cluster.registry.look_up(&BTreeSet::from([own.node]))).await;
    }
    let mut next_warning = cluster.now().plus(PUSHES_AFTER);
    let mut rosters = cluster.identity.watch();
    let mut views = cluster.host.members.watch();
    let mut pause = interval;
    let started = cluster.now();
    loop {
        if let Some(address) = find_older_duplicate(&cluster).await {
            let text = format!(
                "the ingester at {address} has the same id, so ingester.wal.dir is a copy of its directory: start \
                 with an empty one"
            );
            return cluster.parts.scope.fail("ingester-peers", text);
        }
        let before = cluster.identity.get();
        let progress = cluster.progress();
        let error = round(&cluster).await.err().map(|error| error.to_string());
        if let Some(error) = &error {
            warn!(%error, "cannot update the ring");
        }
        *cluster.round_error.lock() = error;
        let own = cluster.identity.get();
        let is_readable = cluster.comparisons.check_readable(own.node).is_ok();
        if is_readable || cluster.now().since(started) >= PUSHES_AFTER {
            cluster.is_introduced.store(true, Ordering::Relaxed);
        }
        cluster.publish();
        if !own.is_admitted && cluster.now() >= next_warning {
            warn!("this ingester takes no rows: {}", cluster.reason_to_wait());
            next_warning = cluster.now().plus(WARN_EVERY);
        }
        let is_in_service = own.is_admitted && is_readable;
        pause = if is_in_service { interval } else { (pause * 2).min(cluster.period()) };
        let limit = if is_in_service { cluster.period() } else { pause };
        let is_news =
            |now: &Arc<MemberFile>| now.roster != before.roster || now.is_admitted != before.is_admitted;
        let roster = pin!(async { drop(rosters.wait_for(is_news).await) });
        let writes = pin!(wait_for_writes(&cluster, progress));
        cluster.wait(limit, select(roster, select(pin!(views.changed()), writes))).await;
    }
}

/// Resolves after a write, so that the next round records the progress of the other replicas.
async fn wait_for_writes(cluster: &Cluster, since: LogProgress) {
    cluster.host.env.sleep(CHECK_EVERY).await;
    while cluster.progress() == since {
        cluster.host.env.sleep(CHECK_EVERY).await;
    }
}

/// Finds a running process with this node's id that has started earlier.
async fn find_older_duplicate(cluster: &Cluster) -> Option<Address> {
    let node = cluster.identity.get().node;
    let host = &cluster.host;
    for rival in host.members.rivals(ServiceKind::Ingester, node) {
        let is_older =
            (rival.process.started, &rival.address) < (host.members.own_process().started, &host.here);
        // Gossip also remembers the process before a crash.
        if is_older && rival.address != host.here && rival.state != MemberState::Unhealthy {
            let status = cluster.ask_at(&rival.address, Roster::default()).await;
            if status.is_some_and(|status| status.node == node) {
                return Some(rival.address);
            }
        }
    }
    None
}

async fn round(cluster: &Cluster) -> Result<(), StepError> {
    let own = cluster.identity.get();
    let mut peers: BTreeSet<NodeId> = own.roster.members().collect();
    peers.extend(cluster.host.members.view().alive(ServiceKind::Ingester).map(|member| member.node));
    peers.remove(&own.node);
    let answers = join_all(peers.iter().map(|node| cluster.ask(*node, own.roster.clone()))).await;
    let answers: Answers = answers.into_iter().flatten().map(|status| (status.node, status)).collect();
    note_silence(cluster, &own, &answers);
    // Merge before joining: a new node must store the fences of those who admit it. Otherwise it could form a quorum
    // with a fenced node whose rows the others have taken over already.
    let mut roster = cluster.registry.view().roster.clone();
    for status in answers.values() {
        roster.merge(&status.roster);
    }
    cluster.identity.merge(roster).await?;
    // A failure here must not keep the node from joining or from fencing others.
    let compared = comparison::compare(cluster, &answers).await;
    let remembered = comparison::remember_progress(cluster, own.node, &answers).await;
    comparison::store_progress(cluster, &answers).await;
    if !own.is_admitted {
        join(cluster, own.node, &answers).await?;
    }
    handle_lost(cluster, &answers).await?;
    Ok(compared.and(remembered)?)
}

fn note_silence(cluster: &Cluster, own: &MemberFile, answers: &Answers) {
    let members = own.roster.members().filter(|node| *node != own.node && !answers.contains_key(node));
    let mut silent = cluster.silent.lock();
    *silent =
        members.map(|node| (node, silent.get(&node).copied().unwrap_or_else(|| cluster.now()))).collect();
    cluster.parts.metrics.silent.set(silent.len() as i64);
    drop(silent);
    cluster.parts.metrics.lost.set(cluster.unreachable().len() as i64);
}

/// Joining takes two rounds. The second one lists the registry after the node has registered, so that the first nodes
/// of a cluster cannot all overlook each other.
async fn join(cluster: &Cluster, node: NodeId, answers: &Answers) -> Result<(), StepError> {
    cluster.registry.refresh(Duration::ZERO).await?;
    cluster.identity.merge(cluster.registry.view().roster.clone()).await?;
    let roster = cluster.identity.get().roster.clone();
    // Enough others must have the node on their disks before it takes a row. Every successful query asks one of them,
    // and learns of the node from that answer even if the listing of the registry lags.
    let witnesses = answers.values().filter(|status| status.roster.get(node).is_some());
    if !roster.admits(node, &witnesses.map(|status| status.node).collect()) {
        return Ok(());
    }
    if roster.has_reached(node, RosterState::Registered) {
        cluster.identity.update(move |file| file.is_admitted |= file.node == node).await?;
        info!(%node, ingesters = roster.members().count(), "joined the ring");
    } else {
        cluster
            .registry
            .write(NodeRecord::Registered(node), NodeReport { roster, ..NodeReport::default() })
            .await?;
        cluster.identity.advance(node, RosterState::Registered).await?;
    }
    Ok(())
}

/// A bucket that is restored from an archive has no registry, so the node registers again.
pub(super) async fn stay_registered(cluster: Arc<Cluster>) {
    loop {
        cluster.host.env.sleep(MAX_VIEW_AGE).await;
        let own = cluster.identity.get();
        let registration = NodeRecord::Registered(own.node);
        let state = own.roster.get(own.node).map(|entry| entry.state);
        if state == Some(RosterState::Registered)
            && cluster.registry.read(registration).await.is_ok_and(|report| report.is_none())
        {
            let report = NodeReport { roster: own.roster.clone(), ..NodeReport::default() };
            if let Err(error) = cluster.registry.write(registration, report).await {
                warn!(%error, "the node registry has lost this ingester");
            }
        }
    }
}

/// A node is lost when no ingester that answers has reached it for `takeover_after`.
async fn handle_lost(cluster: &Cluster, answers: &Answers) -> Result<(), StepError> {
    let own = cluster.identity.get();
    let (present, missing): (BTreeSet<NodeId>, BTreeSet<NodeId>) =
        own.roster.members().partition(|node| *node == own.node || answers.contains_key(node));
    let unreachable = cluster.unreachable();
    // No running node has rows, so waiting for nodes that have stopped cleanly keeps the whole cluster down.
    let is_new_cluster = present.iter().all(|node| !own.roster.has_reached(*node, RosterState::Registered));
    for (node, entry) in own.roster.entries().filter(|(node, _)| missing.contains(node)) {
        let name = &entry.info.name;
        let factor = entry.info.replication_factor;
        let is_lost =
            unreachable.contains(&node) && answers.values().all(|status| status.unreachable.contains(&node));
        if factor == 1 {
            handle_sole_copy(cluster, node, name, is_lost).await?;
            continue;
        }
        // Without a quorum, this node may be the one that is cut off.
        let may_fence = own.roster.can_spare(&missing) && own.roster.count_zones(&present) >= quorum(factor);
        if entry.state >= RosterState::Fenced {
            continue;
        } else if is_lost && may_fence {
            warn!(%node, name, "an ingester is lost: the others take over its rows");
        } else if (is_lost || is_new_cluster) && stops::claim_stopped(cluster, &missing).await? {
            info!(%node, name, "an ingester has uploaded its rows and stopped: the cluster goes on without it");
        } else {
            continue;
        }
        cluster.identity.advance(node, RosterState::Fenced).await?;
    }
    Ok(())
}

/// Removes a missing node without replicas if it has uploaded everything, or if waiting is of no use.
async fn handle_sole_copy(
    cluster: &Cluster,
    node: NodeId,
    name: &str,
    is_lost: bool,
) -> Result<(), StepError> {
    let own = cluster.identity.get();
    // A restart is over by then.
    let is_away =
        cluster.silent.lock().get(&node).is_some_and(|since| cluster.now().since(*since) >= cluster.period());
    let has_stopped =
        (is_away || !own.is_admitted) && stops::claim_stopped(cluster, &BTreeSet::from([node])).await?;
    if !has_stopped && !is_predecessor(cluster, node, name).await? {
        if !is_lost {
            return Ok(());
        }
        if !stops::claim_silent(cluster, node, cluster.period().max(stops::TIME_TO_OBJECT)).await? {
            cluster.silent.lock().insert(node, cluster.now());
            return Ok(());
        }
    }
    let report = stops::final_report(cluster, node).await?;
    cluster.identity.merge(cluster.registry.write(NodeRecord::Removed(node), report).await?).await?;
    if has_stopped {
        info!(%node, name, "an ingester has uploaded its rows and stopped: the cluster goes on without it");
    } else {
        cluster.parts.metrics.forgotten.inc();
        error!(%node, name, "an ingester without replicas is lost: queries go on without the rows on its disk");
    }
    Ok(())
}

/// Whether the cluster is a single process that has restarted on an empty disk.
async fn is_predecessor(cluster: &Cluster, node: NodeId, name: &str) -> Result<bool, StepError> {
    let own = cluster.identity.get();
    let settings = &cluster.host.settings;
    if !settings.runs_all || own.roster.members().count() != 2 || own.is_admitted {
        return Ok(false);
    }
    if settings.has_seeds() {
        return Ok(name == cluster.identity.info.name && cluster.address(node).is_none());
    }
    // Names tell nothing here: each container has another one, and each Kubernetes the same.
    Ok(cluster.address(node).is_none() && stops::claim_silent(cluster, node, stops::TIME_TO_OBJECT).await?)
}
