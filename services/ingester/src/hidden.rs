//! The rows of a tenant that queries must not return: expired and deleted ones.

use larch_engine::{DeletedRows, HiddenRows};
use larch_role::TenantLimits;
use larch_rpc::CallError;
use larch_runtime::Env;
use larch_store::{DeleteState, Deletes};
use larch_types::{ErrorKind, TenantId, TombstoneId};

use crate::selection::panicked;

pub(crate) struct HiddenRules {
    pub(crate) env: Env,
    pub(crate) limits: TenantLimits,
    pub(crate) deletes: Deletes,
}

impl HiddenRules {
    /// Includes delete requests that the caller knows, even if this process does not know them yet.
    pub(crate) async fn of(&self, tenant: &TenantId, known: &[TombstoneId]) -> Result<HiddenRows, CallError> {
        if !self.limits.is_retention_enabled() {
            return Ok(HiddenRows::default());
        }
        let requests = self.deletes.with(tenant, known).await.map_err(|error| {
            let text = format!("read the delete requests from the object store: {error}");
            CallError::new(ErrorKind::Unavailable, text)
        })?;
        let in_force: Vec<_> =
            requests.iter().filter(|request| request.state != DeleteState::Cancelled).collect();
        let queries: Vec<_> = in_force.iter().map(|request| (request.id, request.query.as_str())).collect();
        let filters = self.deletes.filters(tenant, &queries).await.map_err(panicked)?;
        let mut deletes = Vec::with_capacity(filters.len());
        for (request, filter) in in_force.into_iter().zip(filters) {
            deletes.push(DeletedRows::of(request.id, filter, (request.start, request.end)));
        }
        // Invalid settings expire nothing.
        let retention = self.limits.retention(tenant).unwrap_or_default();
        Ok(HiddenRows::new(retention, self.env.clock.now(), deletes))
    }
}
