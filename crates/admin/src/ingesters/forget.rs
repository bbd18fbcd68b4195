//! An operator declares an ingester lost, instead of waiting for `takeover_after`.

use std::collections::BTreeSet;
use std::time::Duration;

use larch_proto::NodeReport;
use larch_ring::RosterState;
use larch_role::Host;
use larch_rpc::CallError;
use larch_store::{NodeRecord, RegistryError};
use larch_types::{ErrorKind, NodeId};
use tracing::warn;

use super::peers::Ingesters;

/// Fences the ingester if others have copies of its rows. Otherwise it removes the ingester, if the operator accepts
/// the loss. An unknown ingester is no error.
pub(crate) async fn forget(ingesters: &Ingesters, node: NodeId, accepts_loss: bool) -> Result<(), CallError> {
    let failed = |error: RegistryError| CallError::new(ErrorKind::Unavailable, error.to_string());
    let conflict = |text: &str| Err(CallError::new(ErrorKind::Conflict, text));
    ingesters.registry.refresh(Duration::ZERO).await.map_err(failed)?;
    let mut roster = ingesters.registry.view().roster.clone();
    let answers = ingesters.exchange(&roster).await;
    answers.iter().for_each(|status| roster.merge(&status.roster));
    let Some(entry) = roster.get(node).filter(|entry| entry.state < RosterState::Removed) else {
        return Ok(());
    };
    let is_missing = |node: &NodeId| answers.iter().all(|status| status.node != *node);
    let missing: BTreeSet<NodeId> = roster.members().filter(is_missing).collect();
    if !missing.contains(&node) {
        return conflict("the ingester is running: remove it with POST /ingester/shutdown");
    }
    if roster.can_spare(&missing) && !answers.is_empty() {
        roster.advance(node, RosterState::Fenced);
        let answers = ingesters.exchange(&roster).await;
        if !answers.iter().any(|status| status.roster.has_reached(node, RosterState::Fenced)) {
            return Err(CallError::new(ErrorKind::Unavailable, "no ingester has stored the change"));
        }
        warn!(%node, "an operator has declared an ingester lost: the others take over its rows");
        return Ok(());
    }
    // Without replicas, the node would soon be forgotten anyway.
    if !accepts_loss && entry.info.replication_factor > 1 {
        return conflict(
            "ingesters of too many zones are missing, so some rows may have no other copy: bring one zone back, or use \
             larchctl ring forget --accept-loss",
        );
    }
    if answers.iter().all(|status| !status.takes_pushes) && hears_another_secret(&ingesters.host).await {
        return conflict(
            "running processes have another secret than this one, and the ingester may be among them: correct \
             memberlist.cluster_secret, or stop them",
        );
    }
    let report = NodeReport { roster, ..NodeReport::default() };
    ingesters
        .exchange(&ingesters.registry.write(NodeRecord::Removed(node), report).await.map_err(failed)?)
        .await;
    warn!(%node, "an operator has accepted the loss of an ingester: queries go on without the rows on its disk");
    Ok(())
}

async fn hears_another_secret(host: &Host) -> bool {
    /// Each process contacts a seed or a dead member in most rounds.
    const ROUNDS: u32 = 3;
    let keyring = host.members.keyring();
    let before = keyring.unknown_keys();
    if before > 0 {
        host.env.sleep(host.settings.memberlist.gossip_interval.to_std() * ROUNDS).await;
    }
    keyring.unknown_keys() > before
}
