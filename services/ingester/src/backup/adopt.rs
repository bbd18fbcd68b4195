//! Adoption: pushes copies from the backup log to the node itself.
//!
//! A copy is discarded only after its rows are in the main log and visible to queries.

use std::sync::Arc;

use futures_util::{StreamExt, stream};
use larch_proto::Settlement;
use larch_rpc::CallError;
use larch_types::{NodeId, TenantId};
use larch_wal::LogFile;
use tracing::info;

use super::index::{AttemptsByOwner, Owner};
use super::{BackupLog, unreadable};
use crate::record::BackupRecord;
use crate::write::Writer;

/// Copies that share a sync of the main log. Each takes about a megabyte of memory.
const PARALLEL_PUSHES: usize = 32;

impl BackupLog {
    /// Adopts everything that the node keeps for these primaries of a tenant.
    pub(crate) async fn adopt_tenant(
        self: &Arc<Self>,
        writer: &Writer,
        tenant: &TenantId,
        primaries: &[NodeId],
    ) -> Result<(), CallError> {
        let mut wanted = AttemptsByOwner::new();
        for primary in primaries {
            let owner = Owner { tenant: tenant.clone(), primary: *primary };
            if let Some(attempts) = self.index.lock().attempts(&owner) {
                wanted.insert(owner, attempts.clone());
            }
        }
        self.adopt(writer, wanted).await
    }

    /// Succeeds when each of the attempts is adopted or settled.
    ///
    /// # Cancel safety
    /// The next call repeats at most the work on one file.
    pub(crate) async fn adopt(
        self: &Arc<Self>,
        writer: &Writer,
        mut wanted: AttemptsByOwner,
    ) -> Result<(), CallError> {
        if self.index.lock().retain_unsettled(&mut wanted).is_none() {
            return Ok(());
        }
        // After a crash, many tenants ask at once. One pass over the log serves all that have waited.
        self.requested.lock().extend(wanted.clone());
        let released = self.released.lock().await;
        let mut all = std::mem::take(&mut *self.requested.lock());
        all.extend(wanted.clone());
        let mut failure = None;
        for file in self.log.files() {
            let Some(first) = self.index.lock().retain_unsettled(&mut all) else { break };
            if file.end > first.max(*released) {
                failure = failure.or(self.adopt_file(writer, file, all.clone()).await.err());
            }
        }
        match self.index.lock().retain_unsettled(&mut wanted) {
            None => Ok(()),
            Some(_) => Err(failure.unwrap_or_else(|| unreadable("copies are missing"))),
        }
    }

    /// A tenant that fails does not stop the others.
    async fn adopt_file(
        self: &Arc<Self>,
        writer: &Writer,
        file: LogFile,
        wanted: AttemptsByOwner,
    ) -> Result<(), CallError> {
        let is_wanted = move |record: &BackupRecord| {
            let BackupRecord::Copy { tenant, attempt } = record else { return false };
            let owner = Owner { tenant: tenant.clone(), primary: attempt.primary };
            wanted.get(&owner).is_some_and(|attempts| attempts.contains(attempt.id))
        };
        let mut pushes = Vec::new();
        for record in self.read_file(file, is_wanted).await? {
            let BackupRecord::Copy { tenant, attempt } = record else { continue };
            let id = attempt.id;
            let owner = Owner { tenant, primary: attempt.primary };
            pushes.push(async move { writer.adopt(&owner.tenant, attempt).await.map(|()| (owner, id)) });
        }
        let mut pushes = stream::iter(pushes).buffered(PARALLEL_PUSHES);
        let mut adopted = AttemptsByOwner::new();
        let mut result = Ok(());
        while let Some(pushed) = pushes.next().await {
            match pushed {
                Ok((owner, id)) => adopted.entry(owner).or_default().insert(id),
                Err(error) => result = Err(error),
            }
        }
        let mut settlements = Vec::new();
        for (Owner { tenant, primary }, attempts) in adopted {
            info!(%tenant, %primary, pushes = attempts.count(), "rows of another ingester adopted");
            settlements.push(Settlement { tenant, attempts, segments: Vec::new() });
        }
        // Discard only the copies whose rows are durable in the main log. A crash in between adopts them twice, which
        // is harmless: rows with the same identity are one row.
        self.settle(&settlements).await?;
        result
    }
}
