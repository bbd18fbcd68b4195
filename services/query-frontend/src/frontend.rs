//! State shared by all handlers.

use std::sync::{Arc, OnceLock};

use larch_api::Tenancy;
use larch_logql::{MemoryPool, QueryBudget, StopFlag};
use larch_role::{Host, TenantLimits};
use larch_runtime::{Env, ReadThreads, Scope};
use larch_types::{ByteSize, Span, TenantId, TenantSet};

use crate::engines::Engines;
use crate::limits::ReadLimits;
use crate::observe::{Metrics, QueryObserver};
use crate::queue::{Queue, QueueMetrics};
use crate::run::{Caches, Runner};
use crate::settings::Config;
use crate::sizes::RecentSizes;

/// Memory for all requests with their pieces and results, until their clients have read them. Slow clients must not fill the process.
const ALL_RESULTS: ByteSize = ByteSize::mib(256);

/// The same for one request: 5,000 rows of 25 KB.
const MAX_RESULTS: ByteSize = ByteSize::mib(128);

/// Memory for merging the samples of one query, the same as a querier's default for one piece. All merges may use twice as
/// much.
pub(crate) const MERGE_MEMORY: ByteSize = ByteSize::mib(256);

pub(crate) struct Frontend {
    pub(crate) env: Env,
    pub(crate) tenancy: Tenancy,
    pub(crate) limits: TenantLimits,
    pub(crate) config: Config,
    /// Names of the limits that tenants may read.
    pub(crate) published: Vec<String>,
    pub(crate) runner: Runner,
    pub(crate) caches: Caches,
    pub(crate) sizes: RecentSizes,
    pub(crate) observer: Arc<QueryObserver>,
    pub(crate) threads: ReadThreads,
    pub(crate) merges: Arc<MemoryPool>,
    pub(crate) engines: Engines,
    /// For the tasks of SQL statements. Set when the role starts.
    pub(crate) scope: OnceLock<Scope>,
    results: Arc<MemoryPool>,
}

impl Frontend {
    pub(crate) fn new(host: &Host, config: &Config) -> Arc<Self> {
        let metrics = Metrics::new(&host.metrics);
        let max_waiting = usize::try_from(config.frontend.max_outstanding_per_tenant).unwrap_or(usize::MAX);
        // The queue runs in the frontend here, but older configurations set the delay on the scheduler.
        let forget = config.frontend.querier_forget_delay.max(config.scheduler.querier_forget_delay);
        let queue_metrics = QueueMetrics::new(&host.metrics);
        let queue = Queue::new(host.env.clone(), queue_metrics, max_waiting, forget.to_std());
        let slow_threshold: Span = config.frontend.log_queries_longer_than;
        let reports_timing = config.frontend.query_stats_enabled;
        let observer = QueryObserver {
            env: host.env.clone(),
            metrics: metrics.clone(),
            usage: host.usage.clone(),
            slow_threshold,
            reports_timing,
        };
        Arc::new(Self {
            env: host.env.clone(),
            tenancy: host.tenancy.clone(),
            limits: host.limits.clone(),
            config: config.clone(),
            published: host.settings.top.tenant_limits_allow_publish.clone(),
            runner: Runner::new(queue, metrics, config.query_range.max_retries.max(1)),
            caches: Caches::new(&config.query_range, &host.env, &host.metrics),
            sizes: RecentSizes::default(),
            observer: Arc::new(observer),
            threads: ReadThreads::new(&host.env),
            merges: MemoryPool::new(ByteSize::bytes(2 * MERGE_MEMORY.as_u64())),
            engines: Engines::new(&config.sql),
            scope: OnceLock::new(),
            results: MemoryPool::new(ALL_RESULTS),
        })
    }

    /// Creates the memory budget of one request.
    pub(crate) fn new_budget(&self, tenant: &TenantId) -> Arc<QueryBudget> {
        QueryBudget::of_tenant(MAX_RESULTS, &self.results, tenant, StopFlag::default())
    }

    pub(crate) fn limits_of(&self, tenants: &TenantSet) -> ReadLimits {
        ReadLimits::of(&self.limits, tenants)
    }
}
