//! Runs the work that tenants define: off the async threads, in turns, and within limits of time and memory.

mod crashes;
mod memory;

use std::sync::Arc;
use std::time::Duration;

use larch_logql::StopOnDrop;
use larch_runtime::{Env, Scope};
use larch_types::TenantId;

pub(crate) use crashes::CrashGuard;
pub(crate) use larch_runtime::{FairQueue, Turn};
pub(crate) use memory::TenantMemory;

/// The limit of steps ends work after about half a second. This one is for work that the steps underestimate.
const MAX_TIME: Duration = Duration::from_secs(10);

/// A tenant gets one of them. So slow work of three tenants delays nobody else, and more of them take turns.
const THREADS: usize = 4;

/// Threads for one kind of work. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Workers {
    env: Env,
    queue: Arc<FairQueue>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WorkError {
    #[error("the work was cancelled")]
    Cancelled,
    #[error("the work failed because of a bug in Larch; its log has the details")]
    Panicked,
}

/// Returns whether the work was cancelled or its time is over.
pub(crate) type IsStopped<'a> = &'a dyn Fn() -> bool;

impl Workers {
    pub(crate) fn new(env: &Env) -> Self {
        Self { env: env.clone(), queue: Arc::new(FairQueue::new(THREADS, 1)) }
    }

    /// Runs work when it is the tenant's turn.
    ///
    /// # Cancel safety
    /// Dropping the future stops the work. It keeps its turn until it has noticed that.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        tenant: &TenantId,
        work: impl FnOnce(IsStopped<'_>) -> T + Send + 'static,
    ) -> Result<T, WorkError> {
        self.compute(self.queue.turn(tenant).await, work).await
    }

    /// Like `run`, but the scope stops the work too. Once it returns, the work has no more effects.
    pub(crate) async fn run_in<T: Send + 'static>(
        &self,
        scope: &Scope,
        tenant: &TenantId,
        work: impl FnOnce(IsStopped<'_>) -> T + Send + 'static,
    ) -> Result<T, WorkError> {
        let turn = scope.until_cancelled(self.queue.turn(tenant)).await.ok_or(WorkError::Cancelled)?;
        let scope = scope.clone();
        self.compute(turn, move |is_stopped| work(&|| scope.is_cancelled() || is_stopped())).await
    }

    async fn compute<T: Send + 'static>(
        &self,
        turn: Turn,
        work: impl FnOnce(IsStopped<'_>) -> T + Send + 'static,
    ) -> Result<T, WorkError> {
        let on_drop = StopOnDrop::default();
        let stop = on_drop.flag();
        let clock = Arc::clone(&self.env.clock);
        let done = self.env.compute(move || {
            let _turn = turn;
            let begun = clock.monotonic();
            work(&|| stop.is_set() || clock.monotonic().since(begun) > MAX_TIME)
        });
        done.await.map_err(|error| if error.is_panic() { WorkError::Panicked } else { WorkError::Cancelled })
    }
}
