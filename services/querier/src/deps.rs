//! Process-wide dependencies that all parts of the role share.

use std::sync::Arc;
use std::time::Duration;

use larch_logql::MemoryPool;
use larch_membership::Members;
use larch_role::{Host, TenantLimits, UsageMeter};
use larch_rpc::Transport;
use larch_runtime::{Env, StartError};
use larch_store::{Deletes, Segments};
use larch_types::ByteSize;
use tokio::sync::Semaphore;

use crate::cpu::{Cpu, shared_threads};
use crate::ingesters::Ingesters;
use crate::metrics::Metrics;
use crate::priority::LowPriority;
use crate::settings::Config;
use crate::suspects::SuspectPeers;
use crate::untied::Untied;

pub(crate) struct Deps {
    pub(crate) env: Env,
    pub(crate) members: Members,
    pub(crate) ingesters: Ingesters,
    /// Planners that have failed a call.
    pub(crate) planner_suspects: SuspectPeers,
    pub(crate) transport: Arc<dyn Transport>,
    /// Connects to the queues of query-frontends, which have settings of their own.
    pub(crate) queues: Arc<dyn Transport>,
    pub(crate) limits: TenantLimits,
    pub(crate) segments: Segments,
    /// Only compiles and runs the requests that planners name.
    pub(crate) deletes: Deletes,
    /// How many chunks a read may prefetch.
    pub(crate) chunks_ahead: usize,
    pub(crate) shared_threads: Arc<Semaphore>,
    pub(crate) low_priority: LowPriority,
    pub(crate) untied: Untied,
    /// Memory of all queries and tails together.
    pub(crate) memory: Arc<MemoryPool>,
    pub(crate) metrics: Metrics,
    /// Counts the backlogs of tails. Query-frontends count all other reads.
    pub(crate) usage: UsageMeter,
    pub(crate) config: Config,
}

impl Deps {
    pub(crate) fn new(host: &Host, config: Config) -> Result<Self, StartError> {
        Ok(Self {
            env: host.env.clone(),
            members: host.members.clone(),
            usage: host.usage.clone(),
            ingesters: Ingesters::new(host),
            planner_suspects: planner_suspects(&host.env),
            transport: Arc::clone(&host.transport),
            queues: host.transport_with(&config.worker.grpc_client_config)?,
            limits: host.limits.clone(),
            segments: host.segments.clone(),
            deletes: host.deletes.clone(),
            chunks_ahead: host.settings.storage.max_chunk_batch_size as usize,
            shared_threads: shared_threads(),
            low_priority: LowPriority::default(),
            untied: Untied::default(),
            memory: query_memory(&config),
            metrics: Metrics::new(&host.metrics),
            config,
        })
    }

    /// Runs the steps of work that has no slot of a worker.
    pub(crate) fn cpu(&self) -> Cpu {
        Cpu::new(&self.env, self.metrics.panics.clone(), None)
    }
}

/// Gossip reports a silent planner after a minute. Until then, the others can do its work.
pub(crate) fn planner_suspects(env: &Env) -> SuspectPeers {
    SuspectPeers::new(env.clone(), Duration::from_mins(1))
}

/// Memory for all queries: twice the limit of one. A query may only take what is free, so the largest one
/// leaves half of the memory to others.
pub(crate) fn query_memory(config: &Config) -> Arc<MemoryPool> {
    let max_query = config.querier.engine.max_memory.as_u64();
    MemoryPool::new(ByteSize::bytes(max_query.saturating_mul(2)))
}
