//! The rows of a tenant that queries must not return: expired and deleted ones.

use larch_engine::{DeletedRows, HiddenRows};
use larch_role::TenantLimits;
use larch_rpc::CallError;
use larch_runtime::Env;
use larch_store::Deletes;
use larch_types::{DeleteRequestId, ErrorKind, TenantId};

use super::panicked;

pub(crate) struct HiddenRowsSource {
    pub(crate) env: Env,
    pub(crate) limits: TenantLimits,
    pub(crate) deletes: Deletes,
}

impl HiddenRowsSource {
    /// Includes delete requests that the caller knows, even if this process does not know them yet.
    pub(crate) async fn of(
        &self,
        tenant: &TenantId,
        known: &[DeleteRequestId],
    ) -> Result<HiddenRows, CallError> {
        if !self.limits.is_retention_enabled() {
            return Ok(HiddenRows::default());
        }
        let requests = self.deletes.with(tenant, known).await.map_err(|error| {
            let text = format!("read the delete requests from the object store: {error}");
            CallError::new(ErrorKind::Unavailable, text)
        })?;
        let in_force = self.deletes.in_force(tenant, &requests).await.map_err(panicked)?;
        let mut deletes = Vec::with_capacity(in_force.len());
        for (request, filter) in in_force {
            deletes.push(DeletedRows::of(request.id, filter, (request.start, request.end)));
        }
        // Invalid settings expire nothing.
        let retention = self.limits.retention(tenant).unwrap_or_default();
        Ok(HiddenRows::new(retention, self.env.clock.now(), deletes))
    }
}
