//! Threads for the selectors and delete requests that tenants define.

use std::num::NonZeroUsize;
use std::sync::Arc;

use larch_logql::{MemoryPool, QueryBudget, StopOnDrop};
use larch_runtime::{Env, ReadThreads};
use larch_types::{ByteSize, TenantId};

/// Memory for the rows that all threads work on. One gets half of it at most.
const MEMORY: ByteSize = ByteSize::mib(256);

/// A tenant gets one thread for each core. A slow filter keeps its thread until its query ends, so there are enough for this
/// many such tenants, and the operating system shares the cores among them.
const SLOW_TENANTS: usize = 16;

/// Half of the 512 blocking threads of a process. Files and merges need them too.
const MAX_THREADS: usize = 256;

/// [`ReadThreads`] whose work gets a budget of memory and a stop flag. Clones share the threads and the memory.
#[derive(Debug, Clone)]
pub struct FilterThreads {
    threads: ReadThreads,
    memory: Arc<MemoryPool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("applying a selector or a delete request failed because of a bug in Larch; its log has the details")]
pub struct FilterPanic;

impl FilterThreads {
    pub fn new(env: &Env) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Self {
            threads: ReadThreads::with_bounds(env, (SLOW_TENANTS * cores).min(MAX_THREADS), cores),
            memory: MemoryPool::new(MEMORY),
        }
    }

    /// Runs work when it is the tenant's turn.
    ///
    /// # Cancel safety
    /// Dropping the future stops the budget. The work keeps its turn until it has noticed that.
    pub async fn run<T: Send + 'static>(
        &self,
        tenant: &TenantId,
        work: impl FnOnce(&Arc<QueryBudget>) -> T + Send + 'static,
    ) -> Result<T, FilterPanic> {
        let stop = StopOnDrop::default();
        let memory = Arc::clone(&self.memory);
        let flag = stop.flag();
        let with_budget =
            move || work(&QueryBudget::of_pool(ByteSize::bytes(MEMORY.as_u64() / 2), &memory, flag));
        self.threads.compute(tenant, with_budget).await.map_err(|_| FilterPanic)
    }

    /// Like [`FilterThreads::run`], but other work runs in place, which saves two changes of thread.
    pub async fn run_if<T: Send + 'static>(
        &self,
        may_be_slow: bool,
        tenant: &TenantId,
        work: impl FnOnce(&Arc<QueryBudget>) -> T + Send + 'static,
    ) -> Result<T, FilterPanic> {
        if may_be_slow {
            return self.run(tenant, work).await;
        }
        tokio::task::consume_budget().await;
        Ok(work(&QueryBudget::new(MEMORY)))
    }
}
