//! The compaction job. Tenants take turns, so that one with much work does not delay the others.

use std::collections::VecDeque;

use larch_membership::ServiceKind;
use larch_runtime::{Job, Next};
use larch_types::{ByteSize, Span, TenantId, Timestamp};
use tracing::{debug, warn};

use super::space::free_space;
use super::tenant::{ExaminedDays, TenantWork};
use super::{CompactContext, CompactError, Lane};
use crate::status::LastRound;
use crate::sweep::{StoreClock, read_store_clock};

pub(crate) struct CompactJob {
    context: CompactContext,
    examined: ExaminedDays,
    round: Option<Round>,
}

/// One round over all tenants of this compactor.
struct Round {
    clock: StoreClock,
    started: Timestamp,
    waiting: VecDeque<TenantWork>,
    tenants: u64,
    failures: u64,
    /// Tenants that continue in the next round.
    backlogged: usize,
    pending_deletes: u64,
    oldest_delete: Span,
}

impl Round {
    fn new(clock: StoreClock, started: Timestamp, tenants: Vec<TenantId>, failures: u64) -> Self {
        Self {
            clock,
            started,
            tenants: tenants.len() as u64,
            waiting: tenants.into_iter().map(TenantWork::new).collect(),
            failures,
            backlogged: 0,
            pending_deletes: 0,
            oldest_delete: Span::ZERO,
        }
    }
}

impl CompactJob {
    pub(crate) fn new(context: CompactContext) -> Self {
        Self { context, examined: ExaminedDays::default(), round: None }
    }

    /// Fails if the local clock differs from the store's, because it decides about expired rows.
    async fn begin(&self) -> Result<Option<Round>, CompactError> {
        match self.context.lane {
            Lane::Main => self.begin_main().await,
            Lane::Slow => self.begin_slow().await,
        }
    }

    async fn begin_slow(&self) -> Result<Option<Round>, CompactError> {
        let CompactContext { env, store, slow_tenants, .. } = &self.context;
        let mut tenants = slow_tenants.update(env.clock.monotonic());
        tenants.retain(|tenant| self.context.owns(tenant));
        let Some(first) = tenants.first() else {
            slow_tenants.set_failures(0);
            return Ok(None);
        };
        let clock = read_store_clock(store, env, first).await?;
        Ok(Some(Round::new(clock, env.clock.now(), tenants, 0)))
    }

    async fn begin_main(&self) -> Result<Option<Round>, CompactError> {
        let CompactContext { env, store, catalog, members, node, metrics, max_stored_bytes, .. } =
            &self.context;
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
        tenants.retain(|tenant| self.context.owns(tenant));
        let started = env.clock.now();
        self.context.status.start_round(*node, started, tenants.clone());
        Ok(Some(Round::new(clock, started, tenants, failures)))
    }

    async fn step(&mut self, round: &mut Round, mut work: TenantWork) {
        let backlog = round.waiting.len() + round.backlogged + 1;
        if self.context.lane == Lane::Main {
            self.context.metrics.backlog.set(i64::try_from(backlog).unwrap_or(i64::MAX));
        }
        let now = round.clock.now(&*self.context.env.clock).min(self.context.env.clock.now());
        match work.step(&self.context, &mut self.examined, now).await {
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
        let Some(work) = round.waiting.pop_front() else {
            self.finish(&round);
            return if round.backlogged > 0 { Next::Again } else { Next::Wait };
        };
        self.step(&mut round, work).await;
        self.round = Some(round);
        Next::Again
    }
}
