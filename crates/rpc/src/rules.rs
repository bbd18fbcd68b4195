//! Calls of rulers.

use async_trait::async_trait;
use larch_proto::{GroupsResponse, InstantRequest, InstantResponse, PushRequest, SqlResponse};

use crate::{CallError, TenantContext};

/// Instant queries of rules. Query-frontends serve them like those of clients, with the tenant's limits.
///
/// # Cancel safety
/// Dropping a call cancels the query.
#[async_trait]
pub trait Queries: Send + Sync {
    async fn instant(
        &self,
        context: TenantContext,
        request: InstantRequest,
    ) -> Result<InstantResponse, CallError>;

    /// Runs an SQL statement in which `now()` is the time of the request. Each of its scans needs a lower time bound.
    async fn sql(&self, context: TenantContext, request: InstantRequest) -> Result<SqlResponse, CallError>;
}

/// Pushes of Larch's own log lines. Distributors handle them like those of clients.
///
/// # Cancel safety
/// After a dropped call, the lines may be stored or not.
#[async_trait]
pub trait Pushes: Send + Sync {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError>;
}

/// The state of the rules that a ruler evaluates.
#[async_trait]
pub trait Rules: Send + Sync {
    /// Groups of the tenant.
    async fn groups(&self, context: TenantContext) -> Result<GroupsResponse, CallError>;
}
