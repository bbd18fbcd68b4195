//! The request for the current work of a process.

use larch_types::TenantId;

use crate::check::tenant;
use crate::{InvalidMessage, wire};

/// The default asks only about the process itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OverviewRequest {
    /// Asks for the activity of this tenant.
    pub tenant: Option<TenantId>,
    /// Asks for the tenants that an ingester has in memory.
    pub lists_tenants: bool,
}

// === conversions ===

impl From<OverviewRequest> for wire::overview::OverviewRequest {
    fn from(request: OverviewRequest) -> Self {
        let tenant = request.tenant.map(|tenant| tenant.to_string()).unwrap_or_default();
        Self { tenant, lists_tenants: request.lists_tenants }
    }
}

impl TryFrom<wire::overview::OverviewRequest> for OverviewRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::overview::OverviewRequest) -> Result<Self, InvalidMessage> {
        let named = (!request.tenant.is_empty()).then(|| tenant("tenant", &request.tenant));
        Ok(Self { tenant: named.transpose()?, lists_tenants: request.lists_tenants })
    }
}
