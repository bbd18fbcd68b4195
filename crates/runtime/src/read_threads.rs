//! Moves costly reads off the async threads.
//!
//! A read alternates between waiting and computing: it parses, compiles, matches, sorts and serializes. Most reads compute
//! for microseconds, so a change of thread would only slow them down. The others are polled on a blocking thread, each time
//! when it is their tenant's turn. They hold no thread while they wait.

use std::future::poll_fn;
use std::num::NonZeroUsize;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::FutureExt;
use larch_types::TenantId;
use tokio::sync::Notify;
use tokio::task::JoinError;
use tracing::Instrument;

use crate::env::{Compute, Env};
use crate::fair::{FairQueue, Turn};

/// A tenant gets one thread for each core. On two cores, fifteen tenants with slow work still leave some free.
const MIN_THREADS: usize = 32;

/// A future that only yields keeps its thread for this long. A change of thread takes less than a hundredth of it.
const TIME_SLICE: Duration = Duration::from_millis(10);

/// Threads that tenants use in turns. Clones share them.
#[derive(Debug, Clone)]
pub struct ReadThreads {
    env: Env,
    polls: Arc<FairQueue>,
    /// A queue of its own: a future that waited in `polls` would keep the place that its next poll needs.
    computations: Arc<FairQueue>,
}

/// Remembers that a future wants to be polled.
#[derive(Default)]
struct Wakeup(Notify);

impl ReadThreads {
    pub fn new(env: &Env) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get).max(2);
        Self::with_bounds(env, MIN_THREADS.max(2 * cores), cores)
    }

    /// A tenant gets `per_tenant` of the `threads` at most.
    pub fn with_bounds(env: &Env, threads: usize, per_tenant: usize) -> Self {
        let [polls, computations] = [(); 2].map(|()| Arc::new(FairQueue::new(threads, per_tenant)));
        Self { env: env.clone(), polls, computations }
    }

    /// Waits until the tenant may use a thread for a computation.
    ///
    /// # Cancel safety
    /// Dropping the future leaves the queue.
    pub async fn turn(&self, tenant: &TenantId) -> Turn {
        self.computations.turn(tenant).await
    }

    /// Runs a computation on a thread when it is the tenant's turn. Fails if it panics.
    ///
    /// # Cancel safety
    /// Dropping the future leaves the queue. Work that has begun keeps its turn until it ends.
    pub async fn compute<T: Send + 'static>(
        &self,
        tenant: &TenantId,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let turn = self.turn(tenant).await;
        let in_turn = move || {
            let _turn = turn;
            work()
        };
        self.env.compute(in_turn).await
    }

    /// Runs a future on the calling thread until `is_costly`, and from then on in the tenant's turns. Fails if it panics
    /// there.
    ///
    /// # Cancel safety
    /// Dropping the future drops `work` as soon as its running poll has ended.
    pub async fn run<T: Send + 'static>(
        &self,
        tenant: &TenantId,
        is_costly: impl Fn() -> bool,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, JoinError> {
        let mut work: Pin<Box<dyn Future<Output = T> + Send>> = Box::pin(work.in_current_span());
        let has_threads = self.env.compute == Compute::Threads;
        let polled = &mut work;
        let cheap = poll_fn(move |context| match has_threads && is_costly() {
            true => Poll::Ready(None),
            false => polled.as_mut().poll(context).map(Some),
        });
        if let Some(output) = cheap.await {
            return Ok(output);
        }
        let wakeup = Arc::new(Wakeup::default());
        loop {
            let turn = self.polls.turn(tenant).await;
            let clock = Arc::clone(&self.env.clock);
            let woken = Arc::clone(&wakeup);
            let slice = self.env.compute(move || {
                let _turn = turn;
                let begun = clock.monotonic();
                let waker = Waker::from(Arc::clone(&woken));
                loop {
                    let polled = work.as_mut().poll(&mut Context::from_waker(&waker));
                    if polled.is_ready()
                        || clock.monotonic().since(begun) >= TIME_SLICE
                        || woken.0.notified().now_or_never().is_none()
                    {
                        return (work, polled);
                    }
                }
            });
            match slice.await? {
                (_, Poll::Ready(output)) => return Ok(output),
                (unfinished, Poll::Pending) => work = unfinished,
            }
            wakeup.0.notified().await;
        }
    }
}

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::thread::current;

    use futures_util::future::{join, join_all};
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn work_changes_its_thread_once_it_is_costly() {
        let threads = ReadThreads::new(&Env::system());
        let is_costly = Arc::new(AtomicBool::new(false));
        let set = Arc::clone(&is_costly);
        let work = async move {
            let first = current().id();
            set.store(true, Ordering::SeqCst);
            for _ in 0..100 {
                tokio::task::yield_now().await;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
            (first, current().id())
        };
        let tenant = "a".parse().unwrap();
        let (first, last) = threads.run(&tenant, || is_costly.load(Ordering::SeqCst), work).await.unwrap();
        assert_eq!(first, current().id());
        assert_ne!(last, first);
    }

    #[tokio::test]
    async fn costly_work_can_wait_for_a_turn_itself() {
        let threads = ReadThreads::with_bounds(&Env::system(), 1, 1);
        let tenant = "a".parse::<TenantId>().unwrap();
        let all = join_all((0..50).map(|_| {
            let inner = threads.clone();
            let own = tenant.clone();
            threads.run(&tenant, || true, async move { drop(inner.turn(&own).await) })
        }));
        assert!(tokio::time::timeout(Duration::from_mins(1), all).await.is_ok());
    }

    #[tokio::test]
    async fn waiting_work_holds_no_turn() {
        let threads = ReadThreads::with_bounds(&Env::system(), 1, 1);
        let tenant = "a".parse().unwrap();
        let (senders, receivers): (Vec<_>, Vec<_>) = (0..3).map(|_| oneshot::channel::<()>()).unzip();
        let waiting = join_all(receivers.into_iter().map(|receiver| threads.run(&tenant, || true, receiver)));
        let (waited, last) = join(waiting, threads.run(&tenant, || true, async { drop(senders) })).await;
        assert!(last.is_ok() && waited.iter().all(Result::is_ok));
    }
}
