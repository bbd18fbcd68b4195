//! Configures and builds the query-frontend role.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use larch_membership::ServiceKind;
use larch_role::{Host, Role, Service};
use larch_runtime::{Module, Scope, StartError, StopPhase, spawn_job};
use larch_settings::Blocks;
use larch_types::NodeId;

use crate::frontend::Frontend;
use crate::http::{RuleQueries, routes};
use crate::queue::{AbsenceSweep, Queue, SWEEP_INTERVAL, WorkQueueService};
use crate::settings::Config;

/// Name in `-target` and `/services`.
const NAME: &str = "query-frontend";

/// Creates the role without a configuration.
pub fn role() -> Box<dyn Role> {
    with_config(Config::default())
}

/// Creates the role with the given configuration.
pub fn with_config(config: Config) -> Box<dyn Role> {
    Box::new(QueryFrontend { config })
}

#[derive(Debug)]
struct QueryFrontend {
    config: Config,
}

impl Role for QueryFrontend {
    fn name(&self) -> &'static str {
        NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config = Config {
            frontend: blocks.section("frontend"),
            query_range: blocks.section("query_range"),
            scheduler: blocks.section("query_scheduler"),
            sql: blocks.section("sql"),
        };
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let frontend = Frontend::new(host, &self.config);
        let queue = Arc::clone(&frontend.runner.queue);
        let rule_queries = Arc::new(RuleQueries(Arc::clone(&frontend)));
        let grpc = host
            .grpc_services()
            .work_queue(Arc::new(WorkQueueService(Arc::clone(&queue))))
            .queries(Arc::clone(&rule_queries) as _);
        let module = QueueModule { queue, rule_queries, node: host.env.new_node_id(), host: host.clone() };
        Ok(Service {
            modules: vec![Arc::new(module)],
            http: routes(frontend),
            // The server itself answers requests without a route.
            grpc: grpc.into_routes().into_axum_router().reset_fallback(),
            ..Service::default()
        })
    }
}

/// Registers the queue as a member while it accepts pieces.
struct QueueModule {
    queue: Arc<Queue>,
    rule_queries: Arc<RuleQueries>,
    /// The queue has no disk, so it gets a new id at each start.
    node: NodeId,
    host: Host,
}

impl Module for QueueModule {
    fn name(&self) -> &'static str {
        NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async move {
            spawn_job(scope, &self.host.env, SWEEP_INTERVAL, AbsenceSweep(Arc::downgrade(&self.queue)));
            self.rule_queries.0.scope.get_or_init(|| scope.clone());
            let here = self.host.here.clone();
            self.host.local.add_work_queue(here.clone(), Arc::new(WorkQueueService(Arc::clone(&self.queue))));
            self.host.local.add_queries(here.clone(), Arc::clone(&self.rule_queries) as _);
            self.host.members.join(ServiceKind::WorkQueue, self.node, here);
            Ok(())
        })
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            match phase {
                // The server first waits until running queries have finished.
                StopPhase::Withdraw | StopPhase::Refuse | StopPhase::Drain | StopPhase::Flush => {}
                StopPhase::Leave => {
                    self.host.members.leave(ServiceKind::WorkQueue, self.node);
                    self.queue.close();
                    self.rule_queries.0.engines.close();
                }
                StopPhase::Close => self.host.local.remove(&self.host.here),
            }
        })
    }
}
