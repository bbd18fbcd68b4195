//! Frees the copies in backup logs. A primary settles them after their upload. A backup adopts those that nobody will
//! settle.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select};
use larch_proto::{FlushRequest, SettleRequest};
use larch_ring::{Roster, RosterState};
use larch_rpc::CallError;
use larch_types::{Monotonic, NodeId};
use larch_wal::Position;
use tracing::warn;

use super::{CALL_TIMEOUT, CHECK_EVERY, Cluster};
use crate::backup::AttemptsByOwner;

/// Settlements per call, some hundred kilobytes.
const SETTLEMENTS_AT_ONCE: usize = 500;

/// Time for a primary to flush and upload all of its tenants.
const FLUSH_TIMEOUT: Duration = Duration::from_mins(2);

impl Cluster {
    /// Sends the waiting settlements to all backups that answer.
    pub(crate) async fn deliver_settlements(&self) {
        let _delivering = self.delivering.lock().await;
        join_all(self.parts.uploader.outbox.backups().into_iter().map(|backup| self.deliver_to(backup)))
            .await;
    }

    async fn deliver_to(&self, backup: NodeId) {
        let outbox = &self.parts.uploader.outbox;
        if self.identity.get().roster.has_reached(backup, RosterState::Removed) {
            return outbox.remove_oldest(backup, usize::MAX);
        }
        let Some(address) = self.address(backup) else { return };
        let replica = self.host.transport.replica(&address);
        let mut count = SETTLEMENTS_AT_ONCE;
        while count == SETTLEMENTS_AT_ONCE {
            let settlements = outbox.oldest(backup, SETTLEMENTS_AT_ONCE);
            count = settlements.len();
            match replica.settle(self.call(CALL_TIMEOUT), SettleRequest { settlements }).await {
                Ok(receipt) if receipt.node == backup => outbox.remove_oldest(backup, count),
                _ => return,
            }
        }
    }

    /// Asks the primaries of these copies to upload and settle them. The copies of a primary that fails stay.
    pub(super) async fn flush_primaries(&self, copies: &AttemptsByOwner) {
        let flush = |primary: NodeId| async move {
            self.ask(primary, Roster::default()).await.filter(|status| !status.has_failed_uploads)?;
            let request = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true };
            self.host
                .transport
                .ingester(&self.address(primary)?)
                .flush(self.call(FLUSH_TIMEOUT), request)
                .await
                .ok()
        };
        join_all(primaries(copies).into_iter().map(flush)).await;
    }
}

pub(super) async fn settle_uploads(cluster: Arc<Cluster>) {
    // A new view may show a backup that is back.
    let mut views = cluster.host.members.watch();
    loop {
        cluster.deliver_settlements().await;
        let added = pin!(cluster.parts.uploader.outbox.added.notified());
        cluster.wait(cluster.period(), select(added, pin!(views.changed()))).await;
    }
}

/// The backup log at one moment. Whatever is left of it after `max_chunk_age` is overdue.
struct Checkpoint {
    at: Monotonic,
    copies: AttemptsByOwner,
    end: Position,
}

impl Checkpoint {
    fn take(cluster: &Cluster) -> Self {
        Self { at: cluster.now(), copies: cluster.backups.select(|_| true), end: cluster.backups.end() }
    }
}

pub(super) async fn maintain_backups(cluster: Arc<Cluster>) {
    let backups = &cluster.backups;
    let parts = &cluster.parts;
    let overdue_after = cluster.settings.max_chunk_age.to_std().saturating_add(FLUSH_TIMEOUT * 2);
    let mut checkpoint = Checkpoint::take(&cluster);
    let mut expired = Position::START;
    let mut changes = cluster.identity.watch();
    loop {
        let mut result = adopt_from_removed(&cluster).await;
        if cluster.now().since(checkpoint.at) >= overdue_after {
            let old = std::mem::replace(&mut checkpoint, Checkpoint::take(&cluster));
            result = result.and(adopt_overdue(&cluster, old.copies).await);
            expired = old.end;
        }
        if backups.is_full() || parts.shared.capacity.check_disk().is_err() {
            cluster.flush_primaries(&backups.select(|_| true)).await;
        }
        backups.forget_segments(cluster.settings.keep_handed_over.to_std());
        result = result.and(backups.compact(expired).await);
        parts.shared.capacity.disk.set_backups(backups.used_bytes());
        parts.metrics.unsettled_bytes.set(backups.unsettled_bytes() as i64);
        if let Err(error) = &result {
            warn!(%error, "cannot free the backup log");
        }
        cluster.wait(if result.is_ok() { CHECK_EVERY } else { cluster.period() }, changes.changed()).await;
    }
}

/// Adopts the copies of primaries that are removed. If an operator has accepted a loss, they may be the last ones.
async fn adopt_from_removed(cluster: &Cluster) -> Result<(), CallError> {
    let own = cluster.identity.get();
    let copies = cluster.backups.select(|primary| own.roster.has_reached(primary, RosterState::Removed));
    if !copies.is_empty() {
        cluster.backups.adopt(&cluster.parts.writer, copies).await?;
        cluster.parts.flusher.request_flush();
    }
    Ok(())
}

/// Skips primaries whose uploads fail: they settle when the object store is back.
async fn adopt_overdue(cluster: &Cluster, mut overdue: AttemptsByOwner) -> Result<(), CallError> {
    let calls = primaries(&overdue).into_iter().map(|primary| cluster.ask(primary, Roster::default()));
    for status in join_all(calls).await.into_iter().flatten() {
        overdue.retain(|owner, _| !(status.has_failed_uploads && owner.primary == status.node));
    }
    cluster.backups.adopt(&cluster.parts.writer, overdue).await
}

fn primaries(copies: &AttemptsByOwner) -> BTreeSet<NodeId> {
    copies.keys().map(|owner| owner.primary).collect()
}
