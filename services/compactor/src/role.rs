//! Configures and builds the compactor role.

use std::num::NonZeroUsize;
use std::sync::Arc;

use larch_role::{Host, Role, Service};
use larch_runtime::{Compute, Env, StartError};
use larch_settings::Blocks;
use larch_store::Kind;
use larch_types::ByteSize;

use crate::compact::{CompactContext, LARGE_TENANT, Lane, MergeMemory, SlowTenants};
use crate::deletes::{self, DeleteApi, Turns};
use crate::metrics::{CompactMetrics, RECEIVED_DELETES, SweepMetrics, VerifyMetrics};
use crate::module::CompactorModule;
use crate::settings::CompactorSettings;
use crate::status::{self, Status};
use crate::sweep::SweepContext;
use crate::verify::VerifyOptions;

/// Configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub compactor: CompactorSettings,
}

/// Creates the role without a configuration.
pub fn role() -> Box<dyn Role> {
    Box::new(Compactor::default())
}

#[derive(Debug, Default)]
struct Compactor {
    config: Config,
}

impl Role for Compactor {
    fn name(&self) -> &'static str {
        crate::NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config = Config { compactor: blocks.section("compactor") };
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let settings = &self.config.compactor;
        let has_limit = settings.max_stored_bytes > ByteSize::default();
        if has_limit && !matches!(host.store.kind(), Kind::Directory | Kind::Memory) {
            let text = "compactor.max_stored_bytes only works with a store in a local directory";
            return Err(StartError::new(text));
        }
        let compact = CompactContext {
            env: host.env.clone(),
            store: host.store.clone(),
            catalog: host.catalog.clone(),
            segments: host.segments.clone(),
            deletes: host.deletes.clone(),
            cancel_period: settings.delete_request_cancel_period,
            limits: host.limits.clone(),
            max_stored_bytes: settings.max_stored_bytes,
            parallelism: parallelism(settings, &host.env),
            memory: MergeMemory::new(settings.max_merge_memory),
            large_tenant: LARGE_TENANT,
            members: host.members.clone(),
            transport: Arc::clone(&host.transport),
            has_cluster: host.settings.has_cluster(),
            node: host.env.new_node_id(),
            metrics: CompactMetrics::new(&host.metrics),
            status: Status::default(),
            lane: Lane::Main,
            slow_tenants: SlowTenants::default(),
        };
        let mut http = status::routes(compact.status.clone());
        let overview = vec![compact.status.clone().overview(compact.metrics.running_merges.clone())];
        let module = CompactorModule {
            here: host.here.clone(),
            compact,
            sweep: SweepContext {
                store: host.store.clone(),
                catalog: host.catalog.clone(),
                parallel: settings.retention_delete_worker_count as usize,
            },
            metrics: SweepMetrics::new(&host.metrics),
            compaction_interval: settings.compaction_interval.to_std(),
            sweep_interval: settings.sweep_interval.to_std(),
            verify: VerifyOptions {
                bytes_per_second: settings.verify_rate.as_u64(),
                interval: settings.verify_interval.to_std(),
                metrics: VerifyMetrics::new(&host.metrics),
            },
        };
        let received = host.metrics.counter(RECEIVED_DELETES);
        // As in Loki, the API only exists with retention.
        if host.limits.is_retention_enabled() {
            http = http.merge(deletes::routes(Arc::new(DeleteApi {
                host: host.clone(),
                cancel_period: settings.delete_request_cancel_period,
                max_interval: settings.delete_max_interval,
                received,
                slow_tenants: module.compact.slow_tenants.clone(),
                turns: Turns::default(),
            })));
        }
        Ok(Service { modules: vec![Arc::new(module)], http, overview, ..Service::default() })
    }
}

/// More merges than cores would only slow each other down, and exceed the time for delete requests.
fn parallelism(settings: &CompactorSettings, env: &Env) -> usize {
    let wanted = settings.max_compaction_parallelism as usize;
    match env.compute {
        Compute::Threads => wanted.min(std::thread::available_parallelism().map_or(1, NonZeroUsize::get)),
        // A simulation must not depend on the machine.
        Compute::InPlace => wanted,
    }
}
