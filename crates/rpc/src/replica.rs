//! Calls that keep copies of rows on several ingesters.

use async_trait::async_trait;
use larch_proto::{
    AdoptRequest, Attempt, CompareRequest, CompareResponse, NodeStatus, Receipt, ReplicateResponse,
    SettleRequest,
};
use larch_ring::Roster;

use crate::{CallContext, CallError, TenantContext};

/// An ingester as a member of a cluster.
///
/// # Cancel safety
/// A caller may drop any call at any time. The call may still take effect.
#[async_trait]
pub trait Replica: Send + Sync {
    /// Stores an attempt durably. The primary applies its rows; a backup only logs it.
    async fn replicate(
        &self,
        context: TenantContext,
        request: Attempt,
    ) -> Result<ReplicateResponse, CallError>;

    /// Lets a backup discard attempts.
    async fn settle(&self, context: CallContext, request: SettleRequest) -> Result<Receipt, CallError>;

    /// Makes later reads include all rows that the node now keeps for the missing primaries.
    async fn adopt(&self, context: TenantContext, request: AdoptRequest) -> Result<Receipt, CallError>;

    /// Merges the caller's roster into that of the node. With an empty roster, this is a cheap probe.
    async fn exchange(&self, context: CallContext, request: Roster) -> Result<NodeStatus, CallError>;

    /// Tells an ingester that has restarted whether it has lost writes. Otherwise adopts its attempts that it lacks.
    async fn compare(
        &self,
        context: CallContext,
        request: CompareRequest,
    ) -> Result<CompareResponse, CallError>;
}
