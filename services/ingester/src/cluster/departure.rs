//! Takes a fenced node out of the cluster without losing its rows.
//!
//! A fenced node that runs drains itself and records its own removal in the registry. If it does not answer, the other
//! ingesters drain themselves, which covers their copies of its rows. Each writes a report, and the last one joins the
//! reports and records the removal of the lost node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_proto::{FlushRequest, NodeReport};
use larch_ring::{Roster, RosterState};
use larch_store::{MAX_VIEW_AGE, NodeRecord, RegistryError};
use larch_types::{Monotonic, NodeId};
use tracing::{info, warn};

use super::{CHECK_EVERY, Cluster, StepError, stops};
use crate::flush::flush_on_demand;

pub(super) async fn run(cluster: Arc<Cluster>) {
    let mut changes = cluster.identity.watch();
    let mut removed_since = BTreeMap::new();
    loop {
        if let Err(error) = step(&cluster, &mut removed_since).await {
            warn!(%error, "cannot update the node registry");
        }
        cluster.wait(cluster.period(), changes.changed()).await;
    }
}

async fn step(cluster: &Cluster, removed_since: &mut BTreeMap<NodeId, Monotonic>) -> Result<(), StepError> {
    let own = cluster.identity.get();
    if cluster.parts.writer.is_stopped() {
        return Ok(());
    }
    if own.roster.has_reached(own.node, RosterState::Fenced) {
        leave_once(cluster).await?;
        if !cluster.parts.writer.is_stopped() {
            cluster.identity.renew().await?;
            info!(old = %own.node, new = %cluster.identity.get().node, "joining the ring again under a new id");
        }
        return Ok(());
    }
    for node in own.roster.in_state(RosterState::Fenced) {
        let has_replicas = own.roster.can_spare(&BTreeSet::from([node]));
        if has_replicas && cluster.ask(node, own.roster.clone()).await.is_none() {
            take_over(cluster, node, own.node).await?;
        }
    }
    removed_since.retain(|node, _| !own.roster.has_reached(*node, RosterState::Purged));
    for node in own.roster.in_state(RosterState::Removed) {
        // Nobody drains for a node without replicas, but it may have been a backup.
        let is_single = own.roster.get(node).is_some_and(|entry| entry.info.replication_factor == 1);
        if is_single && cluster.identity.info.replication_factor > 1 && !removed_since.contains_key(&node) {
            cluster.parts.flusher.request_flush();
        }
        let since = *removed_since.entry(node).or_insert_with(|| cluster.now());
        // The record of the removal names the last uploads. It must stay until every view of the catalog has them.
        if cluster.now().since(since) >= cluster.settings.keep_handed_over.to_std() {
            cluster.registry.end(node).await?;
            cluster.identity.advance(node, RosterState::Purged).await?;
        }
    }
    // The next round of `peers` merges the result.
    cluster.registry.refresh(MAX_VIEW_AGE).await?;
    stops::revoke_listed(cluster).await
}

impl Cluster {
    /// Leaves for good. Retries until it succeeds; the caller sets a time limit.
    pub(crate) async fn leave(&self) {
        while let Err(error) = leave_once(self).await {
            warn!(%error, "cannot leave the ring yet");
            self.host.env.sleep(CHECK_EVERY).await;
        }
    }

    /// The roster, and the recent uploads that this node knows of.
    pub(super) fn report(&self) -> NodeReport {
        let mut report = NodeReport { roster: self.identity.get().roster.clone(), ..NodeReport::default() };
        self.backups.report_segments(&mut report);
        for tenant in self.parts.shared.tenants.all() {
            report.add_uploads(
                &tenant.id,
                tenant.rows.handed_over().iter().map(|segment| segment.entry.clone()),
            );
        }
        report
    }
}

async fn leave_once(cluster: &Cluster) -> Result<(), StepError> {
    let own = cluster.identity.get();
    if own.roster.has_reached(own.node, RosterState::Removed) {
        return Ok(());
    }
    // Fence, drain, then record the removal. The fence is on disk first, so that no row arrives after the drain, even
    // after a crash. The removal comes last, because queries stop asking the node as soon as they see it.
    cluster.identity.advance(own.node, RosterState::Fenced).await?;
    let report = drain(cluster).await?;
    cluster.comparisons.check_readable(own.node)?;
    cluster.identity.merge(cluster.registry.write(NodeRecord::Removed(own.node), report).await?).await?;
    info!(node = %own.node, "left the ring");
    Ok(())
}

async fn take_over(cluster: &Cluster, lost: NodeId, own: NodeId) -> Result<(), StepError> {
    let registry = &cluster.registry;
    if let Some(removal) = registry.read(NodeRecord::Removed(lost)).await? {
        return Ok(cluster.identity.merge(removal.roster).await?);
    }
    let own_report = NodeRecord::Fenced { node: lost, by: own };
    if registry.read(own_report).await?.is_none() {
        stops::check_readable(cluster).await?;
        // The fence is on this node's disk already, so the drain covers every copy that can have been acknowledged. The
        // report promises that these are in the object store, and must follow the drain.
        registry.write(own_report, drain(cluster).await?).await?;
    }
    if let Some(report) = join_reports(cluster, lost).await? {
        cluster.identity.merge(registry.write(NodeRecord::Removed(lost), report).await?).await?;
        cluster.parts.metrics.forgotten.inc();
        info!(node = %lost, "all rows of a lost ingester are in the object store");
    }
    Ok(())
}

/// Returns `None` while the members without a report could still form a quorum, unless they all have stopped cleanly.
/// Reports can name further members.
async fn join_reports(cluster: &Cluster, lost: NodeId) -> Result<Option<NodeReport>, StepError> {
    let mut joined = NodeReport { roster: cluster.identity.get().roster.clone(), ..NodeReport::default() };
    let mut checked = BTreeSet::new();
    let mut without_report = BTreeSet::from([lost]);
    let next =
        |roster: &Roster, checked: &BTreeSet<NodeId>| roster.members().find(|node| !checked.contains(node));
    while let Some(by) = next(&joined.roster, &checked) {
        checked.insert(by);
        let Some(report) = cluster.registry.read(NodeRecord::Fenced { node: lost, by }).await? else {
            without_report.insert(by);
            continue;
        };
        add_report(&mut joined, report);
    }
    if !joined.roster.can_spare(&without_report) && !stops::claim_stopped(cluster, &without_report).await? {
        return Ok(None);
    }
    add_report(&mut joined, stops::final_report(cluster, lost).await?);
    Ok(Some(joined))
}

fn add_report(joined: &mut NodeReport, report: NodeReport) {
    joined.roster.merge(&report.roster);
    for (tenant, segments) in report.uploads {
        joined.add_uploads(&tenant, segments);
    }
}

/// Brings every row that the node has now, as a primary or as a backup, into the object store.
async fn drain(cluster: &Cluster) -> Result<NodeReport, StepError> {
    // During an outage, every try would adopt rows that their primaries will upload anyway.
    cluster.host.store.probe().await.map_err(RegistryError::Store)?;
    let parts = &cluster.parts;
    if parts.shared.capacity.disk.has_upload_failure() {
        parts.uploader.retry_now();
        return Err(StepError::UploadsFail);
    }
    // Primaries upload first, because their rows are then stored only once. The remaining copies become own rows before
    // the flush, so that it includes them. The report comes last, because it names the uploads.
    let copies = cluster.backups.select(|_| true);
    cluster.flush_primaries(&copies).await;
    cluster.backups.adopt(&parts.writer, copies).await?;
    let everything = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true };
    flush_on_demand(&parts.flusher, &parts.scope, everything).await?;
    cluster.deliver_settlements().await;
    Ok(cluster.report())
}
