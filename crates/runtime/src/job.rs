//! Periodic background jobs. A job implements one pass; this module implements the loop, the jitter and the stop.

use std::future::Future;
use std::time::Duration;

use larch_types::Timestamp;
use tracing::{Instrument, debug_span, trace};

use crate::{Env, Scope};

/// Maximum random delay, as a fraction of the interval. It spreads the work of processes that started together.
const JITTER: f64 = 0.1;

/// Work that is repeated at an interval. Tests call [`Job::run_once`] directly.
pub trait Job: Send + 'static {
    const NAME: &'static str;

    /// Runs one pass. It must end in bounded time, because the job can only stop between two passes.
    fn run_once(&mut self, now: Timestamp) -> impl Future<Output = Next> + Send;
}

/// The next step of a job after a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Wait for the interval.
    Wait,
    /// Run again immediately, because there is more work.
    Again,
    /// End the job.
    Stop,
}

/// Runs a job until it ends or the scope stops. The first pass starts after one interval.
pub fn spawn_job<J: Job>(scope: &Scope, env: &Env, interval: Duration, mut job: J) {
    let inner = scope.clone();
    let env = env.clone();
    scope.spawn(J::NAME, async move {
        loop {
            let wait = env.random.jitter(interval, JITTER);
            if inner.until_cancelled(env.sleep(wait)).await.is_none() {
                return;
            }
            loop {
                let next = job.run_once(env.clock.now()).instrument(debug_span!("job", job = J::NAME)).await;
                trace!(job = J::NAME, ?next, "pass done");
                match next {
                    Next::Wait => break,
                    Next::Stop => return,
                    Next::Again if inner.is_cancelled() => return,
                    // Lets other tasks run between the passes.
                    Next::Again => tokio::task::yield_now().await,
                }
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    struct Counter {
        passes: Arc<AtomicU32>,
        plan: Vec<Next>,
    }

    impl Job for Counter {
        const NAME: &'static str = "counter";

        async fn run_once(&mut self, _: Timestamp) -> Next {
            self.passes.fetch_add(1, Ordering::Relaxed);
            self.plan.pop().unwrap_or(Next::Wait)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_waits_repeats_and_stops() {
        let scope = Scope::default();
        let env = Env::system();
        let passes = Arc::new(AtomicU32::new(0));
        let job = Counter { passes: Arc::clone(&passes), plan: vec![Next::Stop, Next::Wait, Next::Again] };
        spawn_job(&scope, &env, Duration::from_secs(10), job);
        tokio::time::sleep(Duration::from_secs(9)).await;
        assert_eq!(passes.load(Ordering::Relaxed), 0);
        tokio::time::sleep(Duration::from_secs(3)).await;
        assert_eq!(passes.load(Ordering::Relaxed), 2, "one pass and one again");
        tokio::time::sleep(Duration::from_secs(100)).await;
        assert_eq!(passes.load(Ordering::Relaxed), 3, "stopped itself");
        assert!(scope.running().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_stops_with_its_scope() {
        let scope = Scope::default();
        let env = Env::system();
        let passes = Arc::new(AtomicU32::new(0));
        let job = Counter { passes: Arc::clone(&passes), plan: Vec::new() };
        spawn_job(&scope, &env, Duration::from_secs(3600), job);
        scope.close(Duration::from_secs(1)).await.unwrap();
        assert_eq!(passes.load(Ordering::Relaxed), 0);
    }
}
