//! The querier's role: reads its settings, and starts and stops the worker and the live tails.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use larch_role::{Host, Role, Service};
use larch_runtime::{Module, Scope, StartError, StopPhase};
use larch_settings::Blocks;

use crate::deps::Deps;
use crate::settings::Config;
use crate::tail::Tails;
use crate::worker::Worker;

/// Name for `-target` and `/services`.
const NAME: &str = "querier";

/// Returns the role with default settings.
pub fn role() -> Box<dyn Role> {
    Box::new(Querier::default())
}

#[derive(Debug, Default)]
struct Querier {
    config: Config,
}

impl Role for Querier {
    fn name(&self) -> &'static str {
        NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config =
            Config { querier: blocks.section("querier"), worker: blocks.section("frontend_worker") };
        blocks.only_ignored_keys("pattern_ingester");
    }

    fn reads_segments(&self) -> bool {
        true
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let deps = Arc::new(Deps::new(host, self.config.clone())?);
        let tails = Tails::new(Arc::clone(&deps), host.tenancy.clone());
        let http = tails.routes();
        let module = QuerierModule { worker: Worker::new(deps), tails };
        Ok(Service { modules: vec![Arc::new(module)], http, ..Service::default() })
    }
}

struct QuerierModule {
    worker: Worker,
    tails: Arc<Tails>,
}

impl Module for QuerierModule {
    fn name(&self) -> &'static str {
        NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        let worker = self.worker.clone();
        let inner = scope.clone();
        self.tails.start(scope);
        scope.spawn("querier worker", worker.run(inner));
        Box::pin(async { Ok(()) })
    }

    /// Ends live tails, which would never finish by themselves. Pieces may finish, because draining requests
    /// wait for their answers.
    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        if phase == StopPhase::Drain {
            self.tails.stop();
        }
        Box::pin(async {})
    }
}
