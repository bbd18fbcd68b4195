//! Runs CPU-bound work outside the async runtime, in bounded steps that can be cancelled.

use std::num::NonZeroUsize;
use std::sync::Arc;

use larch_logql::StopFlag;
use larch_rpc::CallError;
use larch_runtime::Env;
use larch_telemetry::Counter;
use larch_types::ErrorKind;
use tokio::runtime::Runtime;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tracing::error;

/// Runs the steps of one answer. Dropping it sets the stop flag of the running step.
pub(crate) struct Cpu {
    env: Env,
    stop: StopFlag,
    panics: Counter,
    /// Each running step holds a clone, so the worker's slot becomes free only when the last step has ended.
    slot: Option<Arc<OwnedSemaphorePermit>>,
}

impl Cpu {
    pub(crate) fn new(env: &Env, panics: Counter, slot: Option<OwnedSemaphorePermit>) -> Self {
        Self { env: env.clone(), stop: StopFlag::default(), panics, slot: slot.map(Arc::new) }
    }

    /// Set when the answer is no longer needed.
    pub(crate) fn stop_flag(&self) -> StopFlag {
        self.stop.clone()
    }

    /// Runs one step, which must be short or check the stop flag. A panic fails only this query: if it ended
    /// the process, a client could stop one querier after the other by repeating the query.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        step: impl FnOnce(&StopFlag) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.run_in(None, step).await
    }

    /// Like [`Cpu::run`], on the blocking threads of `pool` if there is one.
    pub(crate) async fn run_in<T: Send + 'static>(
        &self,
        pool: Option<&Runtime>,
        step: impl FnOnce(&StopFlag) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let (stop, slot) = (self.stop.clone(), self.slot.clone());
        let work = move || {
            let output = step(&stop);
            drop(slot);
            output
        };
        let done = match pool {
            Some(pool) => pool.spawn_blocking(work).await,
            None => self.env.compute(work).await,
        };
        done.map_err(|failure| {
            self.panics.inc();
            error!(error = %failure, "evaluating a query panicked");
            CallError::new(ErrorKind::Internal, "evaluating the query failed")
        })
    }
}

impl Drop for Cpu {
    fn drop(&mut self) {
        self.stop.set();
    }
}

/// Threads that all queries share. Each query has one more thread of its own: a single query can use all
/// cores, but long queries cannot take all cores from a short one.
pub(crate) fn shared_threads() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(cores() - 1))
}

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}
