//! Sets the rows of a tenant aside if they cannot be flushed, so that they do not keep the log of all tenants.
//!
//! The tenant's log records are copied into a file of their own, which has its own disk budget, and the log lets go of
//! them. The rows stay in memory, and queries see them. The tenant takes no pushes until a flush succeeds. Then the file
//! is removed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use larch_wal::CopyError;
use tracing::{error, info, warn};

use super::Flusher;
use super::set_aside_file::{CopyRequest, remove};
use crate::tenants::Tenant;
use crate::tenants::rows::{FrozenRows, SetAsideFile};

/// Disk space of all set-aside files: `ingester.wal.set_aside_budget`.
pub(crate) struct SetAsideBudget {
    max: u64,
    used: AtomicU64,
}

impl SetAsideBudget {
    pub(super) const fn new(max: u64, used: u64) -> Self {
        Self { max, used: AtomicU64::new(used) }
    }

    pub(crate) fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    /// Two tenants that are set aside at the same moment may both get all of it.
    fn remaining(&self) -> u64 {
        self.max.saturating_sub(self.used())
    }
}

#[derive(Debug, thiserror::Error)]
enum SetAsideError {
    #[error(transparent)]
    Copy(#[from] CopyError),
    #[error("the log has {found} of {wanted} pushes")]
    Missing { found: u64, wanted: u64 },
    #[error("the process is stopping")]
    Stopped,
}

/// Copies the log records of all rows that are only in memory and in the log. Rows that cannot be copied stay in the
/// log, and the next failed flush tries again. The caller holds the tenant's flush lock.
pub(super) async fn set_aside(flusher: &Flusher, tenant: &Arc<Tenant>) {
    tenant.rows.freeze();
    for frozen in tenant.rows.frozen_only_in_log() {
        match copy_records(flusher, tenant, &frozen).await {
            Ok(copy) => {
                let rows = frozen.rows.usage().rows;
                let bytes = copy.bytes;
                let file = copy.name.clone();
                flusher.set_aside.used.fetch_add(copy.bytes, Ordering::Relaxed);
                tenant.rows.set_aside(&frozen, copy);
                error!(
                    tenant = %tenant.id, %file, rows, bytes,
                    "rows cannot be flushed and are set aside; the tenant's pushes are refused until a flush succeeds"
                );
            }
            Err(problem) => {
                let source = std::error::Error::source(&problem).map(ToString::to_string);
                error!(
                    tenant = %tenant.id, error = %problem, source,
                    "rows can neither be flushed nor set aside; they keep the log from being freed"
                );
                return;
            }
        }
    }
    flusher.release_log();
}

/// Removes set-aside files whose rows are in segment files now.
pub(super) async fn remove_obsolete(flusher: &Flusher, tenant: &Tenant) {
    let obsolete = tenant.rows.take_obsolete();
    if obsolete.is_empty() {
        return;
    }
    let bytes = obsolete.iter().map(|file| file.bytes).sum();
    let removed = flusher.shared.files.run(move |dir| remove(dir, &obsolete)).await;
    flusher.set_aside.used.fetch_sub(bytes, Ordering::Relaxed);
    let problem = match removed {
        Ok(Ok(())) => {
            info!(tenant = %tenant.id, "rows that were set aside are flushed");
            return;
        }
        Ok(Err(problem)) => problem.to_string(),
        Err(problem) => problem.to_string(),
    };
    // The next start removes them.
    warn!(tenant = %tenant.id, error = problem, "files of set-aside rows cannot be removed");
}

async fn copy_records(
    flusher: &Flusher,
    tenant: &Tenant,
    frozen: &FrozenRows,
) -> Result<Arc<SetAsideFile>, SetAsideError> {
    let files = &flusher.shared.files;
    let request = CopyRequest {
        env: flusher.shared.env.clone(),
        node: flusher.shared.node.log_id,
        tenant: tenant.id.clone(),
        log_files: flusher.shared.log.files(),
        range: frozen.log_range(),
        max_bytes: flusher.set_aside.remaining(),
    };
    let copied = files.run(move |dir| request.run(dir)).await.map_err(|_| SetAsideError::Stopped)??;
    if copied.pushes < frozen.pushes {
        // The log lists new records of its last file a moment after it has confirmed them.
        let name = copied.file.name;
        drop(files.run(move |dir| dir.remove(&name)).await);
        return Err(SetAsideError::Missing { found: copied.pushes, wanted: frozen.pushes });
    }
    Ok(Arc::new(copied.file))
}
