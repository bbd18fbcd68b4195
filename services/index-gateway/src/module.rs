//! Starts and stops the index gateway. It has no state to save.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use larch_membership::ServiceKind;
use larch_role::Host;
use larch_rpc::Planner;
use larch_runtime::{Module, Scope, StartError, StopPhase};
use larch_types::NodeId;

use crate::planner::GatewayPlanner;

pub(crate) struct GatewayModule {
    pub(crate) host: Host,
    pub(crate) node: NodeId,
    pub(crate) planner: Arc<GatewayPlanner>,
}

impl Module for GatewayModule {
    fn name(&self) -> &'static str {
        crate::NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async {
            let inner = scope.clone();
            let planner = Arc::clone(&self.planner);
            scope.spawn("write catalog snapshots", async move {
                inner.until_cancelled(planner.write_snapshots()).await;
            });
            let inner = scope.clone();
            let planner = Arc::clone(&self.planner);
            scope.spawn("refresh catalog views", async move {
                inner.until_cancelled(planner.refresh_views()).await;
            });
            let here = self.host.here.clone();
            self.host.local.add_planner(here.clone(), Arc::clone(&self.planner) as Arc<dyn Planner>);
            self.host.members.join(ServiceKind::Planner, self.node, here);
            Ok(())
        })
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        if phase == StopPhase::Leave {
            self.host.members.leave(ServiceKind::Planner, self.node);
        }
        Box::pin(async {})
    }
}
