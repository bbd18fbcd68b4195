//! Starts the background jobs of the compactor.

use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_membership::ServiceKind;
use larch_runtime::{Job, Module, Next, Scope, StartError, StopPhase, spawn_job};
use larch_types::{Address, Timestamp};

use crate::compact::{CompactContext, CompactJob, DayIndexJob, Lane};
use crate::metrics::SweepMetrics;
use crate::sweep::{SweepContext, SweepJob};
use crate::verify::{Verifier, VerifyOptions};

pub(crate) struct CompactorModule {
    pub(crate) here: Address,
    pub(crate) compact: CompactContext,
    pub(crate) sweep: SweepContext,
    pub(crate) metrics: SweepMetrics,
    pub(crate) compaction_interval: Duration,
    pub(crate) sweep_interval: Duration,
    pub(crate) verify: VerifyOptions,
}

/// The job of a lane. A step can take many minutes, so a shutdown interrupts it. That is as safe as a crash.
struct LaneJob<J> {
    job: J,
    scope: Scope,
}

impl<J: Job> Job for LaneJob<J> {
    const NAME: &'static str = J::NAME;

    async fn run_once(&mut self, now: Timestamp) -> Next {
        self.scope.until_cancelled(Box::pin(self.job.run_once(now))).await.unwrap_or(Next::Stop)
    }
}

impl Module for CompactorModule {
    fn name(&self) -> &'static str {
        crate::NAME
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async {
            let CompactContext { env, members, node, .. } = &self.compact;
            let sweep = SweepJob::new(self.sweep.clone(), env.clone(), self.metrics.clone());
            spawn_job(scope, env, self.sweep_interval, sweep);
            let job = CompactJob::new(self.compact.clone());
            spawn_job(scope, env, self.compaction_interval, LaneJob { job, scope: scope.clone() });
            let job = CompactJob::new(CompactContext { lane: Lane::Slow, ..self.compact.clone() });
            spawn_job(scope, env, self.compaction_interval, LaneJob { job, scope: scope.clone() });
            let job = DayIndexJob::new(self.compact.clone());
            spawn_job(scope, env, self.sweep_interval, LaneJob { job, scope: scope.clone() });
            if self.verify.bytes_per_second > 0 {
                let verifier = Verifier::new(self.compact.clone(), self.verify.clone());
                let inner = scope.clone();
                scope.spawn("verify", async move {
                    inner.until_cancelled(Box::pin(verifier.run())).await;
                });
            }
            members.join(ServiceKind::Compactor, *node, self.here.clone());
            Ok(())
        })
    }

    fn stop(&self, phase: StopPhase) -> BoxFuture<'_, ()> {
        if phase == StopPhase::Leave {
            self.compact.members.leave(ServiceKind::Compactor, self.compact.node);
        }
        Box::pin(async {})
    }
}
