//! The compaction job. Tenants take turns, so that one with much work does not delay the others.
//!
//! The job has one *slot* for each merge that may run at a time. It gives each step an equal part of them, and then puts the
//! tenant at the end of the queue. With four slots:
//!
//! ```text
//! tenants with work      a          a b        a b c d e
//! slots                  a a a a    a a b b    a b c d, then e
//! ```

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use larch_membership::ServiceKind;
use larch_runtime::{Job, Next};
use larch_types::{ByteSize, Monotonic, Span, TenantId, Timestamp};
use tracing::{debug, warn};

use super::space::free_space;
use super::tenant::{ExaminedDays, TenantWork};
use super::{CompactContext, CompactError, Lane};
use crate::status::LastRound;
use crate::sweep::{StoreClock, read_store_clock};

/// How often a small tenant of another compactor is listed. If it has become large, some of its days wait so long.
const RECHECK_FOREIGN: Duration = Duration::from_hours(1);

pub(crate) struct CompactJob {
    context: Arc<CompactContext>,
    examined: Arc<ExaminedDays>,
    /// Small tenants of other compactors, with the time of their last listing.
    foreign: HashMap<TenantId, Monotonic>,
    round: Option<Round>,
}

/// One round over all tenants of this compactor.
struct Round {
    clock: StoreClock,
    started: Timestamp,
    waiting: VecDeque<TenantWork>,
    /// Dropping a step is as safe as a crash, and stops its merges.
    running: FuturesUnordered<BoxFuture<'static, FinishedStep>>,
    used_slots: usize,
    tenants: u64,
    failures: u64,
    /// Tenants that continue in the next round.
    backlogged: usize,
    pending_deletes: u64,
    oldest_delete: Span,
}

struct FinishedStep {
    work: TenantWork,
    slots: usize,
    started: Timestamp,
    /// Whether the tenant has more work in this round.
    result: Result<bool, CompactError>,
}

impl Round {
    fn new(clock: StoreClock, started: Timestamp, tenants: Vec<TenantId>, failures: u64) -> Self {
        Self {
            clock,
            started,
            tenants: tenants.len() as u64,
            waiting: tenants.into_iter().map(TenantWork::new).collect(),
            running: FuturesUnordered::new(),
            used_slots: 0,
            failures,
            backlogged: 0,
            pending_deletes: 0,
            oldest_delete: Span::ZERO,
        }
    }
}

impl CompactJob {
    pub(crate) fn new(context: CompactContext) -> Self {
        Self { context: Arc::new(context), examined: Arc::default(), foreign: HashMap::new(), round: None }
    }

    /// Fails if the local clock differs from the store's, because it decides about expired rows.
    async fn begin(&mut self) -> Result<Option<Round>, CompactError> {
        let now = self.context.env.clock.monotonic();
        self.foreign.retain(|_, listed| now.since(*listed) < RECHECK_FOREIGN);
        match self.context.lane {
            Lane::Main => self.begin_main().await,
            Lane::Slow => self.begin_slow().await,
        }
    }

    async fn begin_slow(&mut self) -> Result<Option<Round>, CompactError> {
        let CompactContext { env, store, slow_tenants, .. } = &*self.context;
        let mut tenants = slow_tenants.update(env.clock.monotonic());
        tenants.retain(|tenant| self.may_have_work(tenant));
        let Some(first) = tenants.first() else {
            slow_tenants.set_failures(0);
            return Ok(None);
        };
        let clock = read_store_clock(store, env, first).await?;
        Ok(Some(Round::new(clock, env.clock.now(), tenants, 0)))
    }

    async fn begin_main(&mut self) -> Result<Option<Round>, CompactError> {
        let CompactContext { env, store, catalog, members, node, metrics, max_stored_bytes, .. } =
            &*self.context;
        let first = members.view().active(ServiceKind::Compactor).next().map(|member| member.node);
        metrics.set_first(first.is_none_or(|first| first == *node));
        let mut tenants = catalog.tenants().await?;
        let Some(first) = tenants.first() else {
            // An empty store must not look like a stuck compactor.
            metrics.finish_round(true, env.clock.now(), Span::ZERO);
            return Ok(None);
        };
        let clock = read_store_clock(store, env, first).await?;
        let mut failures = 0;
        if *max_stored_bytes > ByteSize::default()
            && let Err(error) =
                free_space(&self.context, &tenants, *max_stored_bytes, clock.now(&*env.clock)).await
        {
            // Retention may still make room.
            failures += 1;
            metrics.failures.with([error.kind().name()]).inc();
            warn!(%error, "cannot apply compactor.max_stored_bytes");
        }
        tenants.retain(|tenant| self.may_have_work(tenant));
        let started = env.clock.now();
        self.context.status.start_round(*node, started, tenants.clone());
        Ok(Some(Round::new(clock, started, tenants, failures)))
    }

    fn may_have_work(&self, tenant: &TenantId) -> bool {
        !self.foreign.contains_key(tenant) || self.context.owns(tenant)
    }

    /// Gives the free slots to the next tenants.
    fn start_steps(&self, round: &mut Round) {
        let tenants = round.waiting.len() + round.running.len();
        let all_slots = match self.context.lane {
            Lane::Main => {
                let backlog = tenants + round.backlogged;
                self.context.metrics.backlog.set(i64::try_from(backlog).unwrap_or(i64::MAX));
                self.context.parallelism
            }
            // Its merges are timed to find slow requests, so they must not compete with each other.
            Lane::Slow => 1,
        };
        while round.used_slots < all_slots {
            let Some(mut work) = round.waiting.pop_front() else { break };
            let slots = all_slots.div_ceil(tenants).min(all_slots - round.used_slots);
            round.used_slots += slots;
            let context = Arc::clone(&self.context);
            let examined = Arc::clone(&self.examined);
            let started = round.clock.now(&*context.env.clock).min(context.env.clock.now());
            round.running.push(Box::pin(async move {
                let result = work.step(&context, &examined, slots, started).await;
                FinishedStep { work, slots, started, result }
            }));
        }
    }

    fn finish_step(&mut self, round: &mut Round, step: FinishedStep) {
        let FinishedStep { work, slots, started: now, result } = step;
        round.used_slots -= slots;
        if work.is_foreign {
            self.foreign.insert(work.tenant.clone(), self.context.env.clock.monotonic());
        }
        match result {
            Ok(true) => round.waiting.push_back(work),
            Ok(false) => {
                round.failures += work.failures;
                round.backlogged += usize::from(work.has_backlog());
                self.context.status.finish_tenant(&work.tenant);
                work.report_set_aside(&self.context, now);
                for created in work.pending_deletes {
                    round.pending_deletes += 1;
                    round.oldest_delete = round.oldest_delete.max(now.since(created));
                }
            }
            Err(error) => {
                round.failures += work.failures + 1;
                self.context.status.finish_tenant(&work.tenant);
                self.context.status.add_failure(now, &work.tenant, None, &error);
                self.context.metrics.failures.with([error.kind().name()]).inc();
                warn!(tenant = %work.tenant, %error, "compaction failed");
            }
        }
    }

    /// The main lane reports for both.
    fn finish(&self, round: &Round) {
        if self.context.lane == Lane::Slow {
            self.context.slow_tenants.set_failures(round.failures);
            return;
        }
        let Round { started, tenants, .. } = *round;
        let failures = round.failures + self.context.slow_tenants.failures();
        let metrics = &self.context.metrics;
        let now = self.context.env.clock.now();
        metrics.backlog.set(i64::try_from(round.backlogged).unwrap_or(i64::MAX));
        metrics.set_pending_deletes(round.pending_deletes, round.oldest_delete);
        metrics.finish_round(failures == 0, now, now.since(started));
        self.context.status.finish_round(LastRound { started, finished: now, tenants, failures });
        debug!(tenants, failures, "compaction round finished");
    }
}

impl Job for CompactJob {
    const NAME: &'static str = "compact";

    /// Returns when one step has ended. The others continue in the next call.
    async fn run_once(&mut self, _: Timestamp) -> Next {
        let mut round = match self.round.take() {
            Some(round) => round,
            None => match self.begin().await {
                Ok(Some(round)) => round,
                Ok(None) => return Next::Wait,
                Err(error) => {
                    self.context.metrics.failures.with([error.kind().name()]).inc();
                    warn!(%error, "compaction cannot start");
                    return Next::Wait;
                }
            },
        };
        self.start_steps(&mut round);
        let Some(step) = round.running.next().await else {
            self.finish(&round);
            return if round.backlogged > 0 { Next::Again } else { Next::Wait };
        };
        self.finish_step(&mut round, step);
        self.round = Some(round);
        Next::Again
    }
}
