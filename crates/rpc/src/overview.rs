//! The call that asks a process about its work.

use async_trait::async_trait;
use larch_proto::{OverviewRequest, OverviewResponse};

use crate::{CallContext, CallError};

/// The current work of a process, for people who watch the cluster or a tenant. Every process serves it, from memory.
#[async_trait]
pub trait Overviews: Send + Sync {
    async fn overview(
        &self,
        context: CallContext,
        request: OverviewRequest,
    ) -> Result<OverviewResponse, CallError>;
}
