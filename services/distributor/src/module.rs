//! Registers the distributor as a member while it accepts pushes.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use larch_membership::ServiceKind;
use larch_role::Host;
use larch_runtime::{Module, Scope, StartError, StopPhase};
use larch_types::NodeId;

use crate::grpc::OwnPushes;

/// Name in `-target` and `/services`.
pub(crate) const NAME: &str = "distributor";

pub(crate) struct DistributorModule {
    pub(crate) host: Host,
    pub(crate) pushes: Arc<OwnPushes>,
    /// Distributors have no disk, so they get a new id at each start.
    pub(crate) node: NodeId,
}

impl Module for DistributorModule {
    fn name(&self) -> &'static str {
        NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        self.pushes.0.sender.start(scope);
        let address = self.host.here.clone();
        self.host.local.add_pushes(address.clone(), Arc::clone(&self.pushes) as _);
        self.host.members.join(ServiceKind::Distributor, self.node, address);
        Box::pin(async { Ok(()) })
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        match phase {
            StopPhase::Leave => self.host.members.leave(ServiceKind::Distributor, self.node),
            StopPhase::Close => self.host.local.remove(&self.host.here),
            StopPhase::Withdraw | StopPhase::Refuse | StopPhase::Drain | StopPhase::Flush => {}
        }
        Box::pin(async {})
    }
}
