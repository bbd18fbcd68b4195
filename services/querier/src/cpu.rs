//! Runs CPU-bound work outside the async runtime, in bounded steps that can be cancelled.

use std::num::NonZeroUsize;
use std::sync::{Arc, LazyLock};

use larch_logql::StopFlag;
use larch_rpc::CallError;
use larch_runtime::{Env, ReadThreads};
use larch_telemetry::Counter;
use larch_types::{ErrorKind, TenantId};
use tokio::runtime::Runtime;
use tokio::sync::Semaphore;
use tracing::error;

use crate::slots::Slot;

/// A longer query may take more than a millisecond to parse, and to derive its reads from.
pub(crate) const LONG_QUERY_BYTES: usize = 2 << 10;

/// Runs the steps of one answer. Dropping it sets the stop flag of the running step.
pub(crate) struct Cpu {
    env: Env,
    stop: StopFlag,
    panics: Counter,
    /// Each running step holds a clone, so the worker's slot becomes free only when the last step has ended.
    slot: Option<Arc<Slot>>,
    /// Limits the threads of work that has no slot.
    turns: Option<(ReadThreads, TenantId)>,
}

impl Cpu {
    pub(crate) fn new(env: &Env, panics: Counter, slot: Option<Slot>) -> Self {
        Self { env: env.clone(), stop: StopFlag::default(), panics, slot: slot.map(Arc::new), turns: None }
    }

    /// Makes each step wait for a turn of the tenant.
    pub(crate) fn in_turns(mut self, threads: &ReadThreads, tenant: &TenantId) -> Self {
        self.turns = Some((threads.clone(), tenant.clone()));
        self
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
        let stop = self.stop.clone();
        let slot = self.slot.clone();
        let turn = match &self.turns {
            Some((threads, tenant)) => Some(threads.turn(tenant).await),
            None => None,
        };
        let work = move || {
            let output = step(&stop);
            drop((slot, turn));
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
    // Asking the system reads several files.
    static CORES: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZeroUsize::get));
    *CORES
}
