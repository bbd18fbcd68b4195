//! State of one piece while it is answered.

use std::sync::Arc;

use larch_engine::MetricQuery;
use larch_logql::{EvalError, EvalLimits, MetricExpr, QueryBudget, Steps, StopFlag};
use larch_proto::Piece;
use larch_rpc::{CallContext, CallError};
use larch_store::MAX_VIEW_AGE;
use larch_types::{ErrorKind, Span, TenantId, Timestamp};

use crate::cpu::Cpu;
use crate::deps::Deps;
use crate::rows::{QueryContext, Warnings, rename_tenant_label};

pub(crate) struct Task {
    pub(crate) context: QueryContext,
    pub(crate) cpu: Cpu,
    /// Time range of the piece: the start is included, the end is not.
    pub(crate) range: (Timestamp, Timestamp),
    /// `usize::MAX` means no limit.
    pub(crate) max_series: usize,
    pub(crate) limits: EvalLimits,
    /// For templates that use the current time.
    pub(crate) now: Timestamp,
    /// Whether the frontend can cache the answer.
    pub(crate) is_cacheable: bool,
    /// Key of the answer that the frontend has in its cache.
    pub(crate) cached_key: Option<u128>,
}

impl Task {
    pub(crate) fn new(
        deps: &Arc<Deps>,
        piece: &Piece,
        call: CallContext,
        cpu: Cpu,
    ) -> Result<Self, CallError> {
        let tenant = paying_tenant(piece)?;
        deps.low_priority.note_query(tenant, deps.env.clock.monotonic());
        let max_memory = deps.config.querier.engine.max_memory;
        let max_series = match piece.max_series {
            0 => usize::MAX,
            limit => usize::try_from(limit).unwrap_or(usize::MAX),
        };
        let context = QueryContext {
            deps: Arc::clone(deps),
            call,
            tenants: piece.tenants.clone(),
            shard: piece.shard,
            memory: QueryBudget::of_tenant(max_memory, &deps.memory, tenant, cpu.stop_flag()),
            max_bytes: piece.max_bytes,
            max_view_age: MAX_VIEW_AGE,
            warnings: Warnings::default(),
        };
        Ok(Self {
            context,
            cpu,
            range: (piece.start, piece.end),
            max_series,
            limits: EvalLimits { max_series, max_range: max_range(deps, piece), max_memory },
            now: deps.env.clock.now(),
            is_cacheable: piece.is_cacheable && !piece.no_cache,
            cached_key: piece.cached_key,
        })
    }

    /// Compiles a metric query for the streams as they appear in the result. Regexes may take half a second.
    pub(crate) async fn build_metric(
        &self,
        metric: &MetricExpr,
        steps: Steps,
    ) -> Result<Result<MetricQuery, EvalError>, CallError> {
        let mut metric = metric.clone();
        if self.context.has_several_tenants() {
            metric.selectors_mut().into_iter().for_each(|matchers| rename_tenant_label(matchers));
        }
        let now = self.now;
        let limits = self.limits;
        self.cpu.run(move |_| MetricQuery::new(&metric, steps, now, &limits)).await
    }

    /// Runs a step that reads chunks of this size, or merges their results.
    pub(crate) async fn scan<T: Send + 'static>(
        &self,
        raw_bytes: u64,
        step: impl FnOnce(&StopFlag) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let deps = &self.context.deps;
        self.cpu.run_in(deps.low_priority.pool_for(&deps.env, raw_bytes), step).await
    }
}

/// The tenant whose slots, threads and memory a piece uses.
pub(crate) fn paying_tenant(piece: &Piece) -> Result<&TenantId, CallError> {
    let first = piece.tenants.first().map(|first| &first.tenant);
    first.ok_or_else(|| CallError::new(ErrorKind::Invalid, "the piece has no tenant"))
}

/// The smallest limit of the tenants. Zero means no limit.
fn max_range(deps: &Deps, piece: &Piece) -> Option<Span> {
    let ranges = piece.tenants.iter().map(|tenant| deps.limits.limits(&tenant.tenant).max_query_range);
    ranges.filter(|range| *range > Span::ZERO).min()
}
