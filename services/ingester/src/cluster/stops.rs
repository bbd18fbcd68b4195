//! Records clean stops in the bucket, so that an installation can lose its disks afterwards without an operator.
//!
//! Each acknowledged row has a primary. So if every missing node has uploaded the rows that it had as a primary, and has
//! not run since, no row depends on their disks. A node may start just while another one removes it. Each side writes
//! before it reads, so at least one of them sees the other:
//!
//! | the node that starts | the node that removes it |
//! |---|---|
//! | writes `resumed` | writes `claimed` |
//! | reads `claimed`, and takes a new id if it exists | reads `resumed`, and gives up if it exists |
//!
//! A running single process deletes claims. That keeps nodes that cannot reach it from forgetting it.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join;
use larch_proto::NodeReport;
use larch_ring::RosterState;
use larch_store::NodeRecord;
use larch_types::{NodeId, Timestamp};
use tracing::{info, warn};

use super::{CALL_TIMEOUT, CHECK_EVERY, Cluster, StepError};

/// How often a single process looks for a claim.
const OBJECT_EVERY: Duration = Duration::from_secs(2);

/// A claim stands after this time at the earliest, which gives the process three chances.
pub(super) const TIME_TO_OBJECT: Duration = Duration::from_secs(6);

/// Time for the primaries of a leaving node's copies to upload, and for its own upload.
const LEAVE_TIMEOUT: Duration = Duration::from_mins(3);

impl Cluster {
    /// Tells the other nodes and the operator whether the disk is still needed. Call it after pushes have stopped.
    pub(crate) async fn record_stop(&self) {
        let own = self.identity.get();
        if own.roster.has_reached(own.node, RosterState::Removed) {
            return;
        }
        match Box::pin(self.try_to_record_stop()).await {
            Ok(()) => info!("all rows are in the object store, so the disk is not needed any more"),
            Err(reason) => info!("keep ingester.wal.dir for the next start: {reason}"),
        }
    }

    async fn try_to_record_stop(&self) -> Result<(), String> {
        let own = self.identity.get();
        let is_held = self.host.store.hold_reason().is_some();
        if !self.parts.flusher.backlog().is_empty() || is_held || self.is_fenced(own.node) {
            return Err("not all rows are uploaded".to_owned());
        }
        // Until a comparison, a backup may have rows that this node has lost.
        if self.check_readable().is_err() || !self.is_compared_with_all() {
            return Err("another ingester has not answered since this one started".to_owned());
        }
        let has_replicas = |node| own.roster.get(node).is_some_and(|entry| entry.info.replication_factor > 1);
        // A single process that has grown into a cluster returns under a new id. Queries need not wait for that.
        let recorded = if !has_replicas(own.node) && own.roster.members().any(has_replicas) {
            tokio::time::timeout(LEAVE_TIMEOUT, Box::pin(self.leave())).await.map(Ok)
        } else {
            tokio::time::timeout(CALL_TIMEOUT, self.write_stop()).await
        };
        recorded.map_err(|_| "the object store is too slow".to_owned())?.map_err(|error| error.to_string())
    }

    async fn write_stop(&self) -> Result<(), StepError> {
        let own = self.identity.get();
        // The disk can name only one stop.
        if let Some(earlier) = own.stopped_at {
            resume(self, own.node, earlier).await?;
        }
        let at = self.host.env.clock.now();
        // The disk comes before the bucket, so that the next start knows every stop that it must revoke.
        self.identity.update(move |file| file.stopped_at = Some(at)).await?;
        self.registry.write(NodeRecord::Stopped { node: own.node, at }, self.report()).await?;
        Ok(())
    }
}

pub(super) async fn run(cluster: Arc<Cluster>) {
    let own = cluster.identity.get();
    if let Some(at) = own.stopped_at {
        let mut resumed = pin!(async {
            while let Err(error) = resume(&cluster, own.node, at).await {
                warn!(%error, "cannot record the start in the object store");
                cluster.host.env.sleep(CHECK_EVERY).await;
            }
        });
        // Pushes must work while the store is down.
        let is_late = tokio::time::timeout(cluster.store_timeout(), &mut resumed).await.is_err();
        cluster.has_resumed.store(true, Ordering::Relaxed);
        cluster.publish();
        if is_late {
            resumed.await;
        }
    }
    while !cluster.host.settings.has_seeds() {
        cluster.host.env.sleep(OBJECT_EVERY).await;
        let claim = NodeRecord::Claimed(cluster.identity.get().node);
        // The next period repeats what fails.
        if cluster.registry.read(claim).await.is_ok_and(|claim| claim.is_some()) {
            warn!(
                "another process uses this bucket but cannot reach this one: check the ports for gossip and gRPC"
            );
            drop(cluster.registry.delete(claim).await);
        }
    }
}

/// Revokes a stop of this node.
async fn resume(cluster: &Cluster, node: NodeId, at: Timestamp) -> Result<(), StepError> {
    let registry = &cluster.registry;
    let is_on_disk = cluster.identity.get().stopped_at == Some(at);
    if !is_resumed(cluster, node, at).await? {
        cluster.has_latest_disk.store(is_on_disk, Ordering::Relaxed);
        registry.write(NodeRecord::Resumed { node, at }, NodeReport::default()).await?;
    }
    let (claim, deleted) =
        join(registry.read(NodeRecord::Claimed(node)), registry.delete(NodeRecord::Stopped { node, at }))
            .await;
    if claim?.is_some() {
        cluster.identity.advance(node, RosterState::Fenced).await?;
    }
    deleted?;
    Ok(cluster
        .identity
        .update(move |file| file.stopped_at = file.stopped_at.filter(|known| *known != at))
        .await?)
}

/// Revokes stops that the disk does not know, because it is an older copy.
pub(super) async fn revoke_listed(cluster: &Cluster) -> Result<(), StepError> {
    let node = cluster.identity.get().node;
    let view = cluster.registry.view();
    for at in view.stops(node) {
        let is_known = cluster.identity.get().stopped_at == Some(at);
        if !is_known && !cluster.parts.writer.is_stopped() && !is_resumed(cluster, node, at).await? {
            resume(cluster, node, at).await?;
        }
    }
    Ok(())
}

/// Fails if the node may lack rows. It needs no witnesses that have stopped cleanly, if it has done so too.
pub(super) async fn check_readable(cluster: &Cluster) -> Result<(), StepError> {
    if cluster.check_readable().is_err()
        && cluster.has_latest_disk.load(Ordering::Relaxed)
        && claim_stopped(cluster, &cluster.missing_witnesses()).await?
    {
        cluster.do_without_witnesses();
    }
    Ok(cluster.check_readable().map(drop)?)
}

/// Whether all these nodes have stopped cleanly. If so, none of them takes rows under its id again.
pub(super) async fn claim_stopped(cluster: &Cluster, nodes: &BTreeSet<NodeId>) -> Result<bool, StepError> {
    cluster.registry.refresh(cluster.period()).await?;
    let view = cluster.registry.view();
    let mut stops = Vec::new();
    for node in nodes {
        match view.stops(*node).last() {
            Some(at) if !is_resumed(cluster, *node, at).await? => stops.push((*node, at)),
            _ => return Ok(false),
        }
    }
    for (node, at) in stops {
        cluster.registry.write(NodeRecord::Claimed(node), NodeReport::default()).await?;
        if is_resumed(cluster, node, at).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether a node that does not answer gives no sign of life in the bucket within this time either. If several nodes ask
/// at once, only the last one learns that.
pub(super) async fn claim_silent(cluster: &Cluster, node: NodeId, wait: Duration) -> Result<bool, StepError> {
    let mut claim = NodeReport::default();
    claim.roster.add(cluster.identity.get().node, RosterState::Introduced, &cluster.identity.info);
    let written = cluster.registry.write(NodeRecord::Claimed(node), claim).await?;
    cluster.host.env.sleep(wait).await;
    Ok(cluster.registry.read(NodeRecord::Claimed(node)).await?.is_some_and(|found| found.roster == written))
}

/// The roster of this node, and the uploads before a stop of the other one that plans may not show yet.
pub(super) async fn final_report(cluster: &Cluster, node: NodeId) -> Result<NodeReport, StepError> {
    let view = cluster.registry.view();
    let now = cluster.host.env.clock.now();
    let mut report = NodeReport::default();
    if let Some(at) = view.stops(node).last() {
        report = cluster.registry.read(NodeRecord::Stopped { node, at }).await?.unwrap_or_default();
        // Old segments may be deleted by now. Twice the time allows for the clock of the other machine.
        if now.since(at).to_std() >= cluster.settings.keep_handed_over.to_std() * 2 {
            report.uploads.clear();
        }
    }
    report.roster.merge(&cluster.identity.get().roster);
    Ok(report)
}

async fn is_resumed(cluster: &Cluster, node: NodeId, at: Timestamp) -> Result<bool, StepError> {
    Ok(cluster.registry.read(NodeRecord::Resumed { node, at }).await?.is_some())
}
