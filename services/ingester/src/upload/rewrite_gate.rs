//! Limits rewrites of segments: one at a time, and none while the store refuses them.
//!
//! A rewrite keeps a core busy for a second or two, and needs memory for the file, its rows and the result. After an
//! outage of the store, thousands of files may need one, and each rewrite that the store then refuses is wasted.

use std::time::Duration;

use larch_runtime::Env;
use larch_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Even on two cores, one stays free for pushes and queries.
const PARALLEL: usize = 1;

pub(super) struct RewriteGate {
    env: Env,
    permits: Semaphore,
    /// When the store refused the last rewrite; `None` after a success.
    refused_at: Mutex<Option<Monotonic>>,
    /// How long the gate stays closed after a refusal.
    pause: Duration,
}

/// Permission for one rewrite, until the store has the result.
pub(super) struct RewritePermit<'g> {
    gate: &'g RewriteGate,
    has_succeeded: bool,
    _permit: SemaphorePermit<'g>,
}

impl RewriteGate {
    pub(super) fn new(env: Env, pause: Duration) -> Self {
        Self { env, permits: Semaphore::new(PARALLEL), refused_at: Mutex::default(), pause }
    }

    /// Waits for the current rewrite. Returns `None` if the store refused the last one a short while ago.
    ///
    /// # Cancel safety
    /// It only waits.
    pub(super) async fn enter(&self) -> Option<RewritePermit<'_>> {
        // Fails only if the semaphore is closed, which never happens.
        let permit = self.permits.acquire().await.ok()?;
        let now = self.env.clock.monotonic();
        let is_paused = self.refused_at.lock().is_some_and(|at| now.since(at) < self.pause);
        (!is_paused).then_some(RewritePermit { gate: self, has_succeeded: false, _permit: permit })
    }

    /// Ends the pause after a refusal.
    pub(super) fn open(&self) {
        *self.refused_at.lock() = None;
    }
}

impl RewritePermit<'_> {
    pub(super) fn succeed(mut self) {
        self.has_succeeded = true;
    }
}

impl Drop for RewritePermit<'_> {
    /// A rewrite that ends early, for example by its timeout, counts as a refusal.
    fn drop(&mut self) {
        let now = self.gate.env.clock.monotonic();
        *self.gate.refused_at.lock() = (!self.has_succeeded).then_some(now);
    }
}

#[cfg(test)]
mod tests {
    use larch_testkit::sim::run;

    use super::*;

    #[test]
    fn a_refusal_pauses_rewrites() {
        const PAUSE: Duration = Duration::from_secs(60);
        run(1, |world| async move {
            let gate = RewriteGate::new(world.env.clone(), PAUSE);
            let first = gate.enter().await.unwrap();
            let next = tokio::time::timeout(Duration::from_secs(1), gate.enter()).await;
            assert!(next.is_err(), "one at a time");
            drop(first);
            assert!(gate.enter().await.is_none());
            world.env.sleep(PAUSE).await;
            drop(gate.enter().await.unwrap());
            assert!(gate.enter().await.is_none(), "the second was refused too");
            gate.open();
            gate.enter().await.unwrap().succeed();
            assert!(gate.enter().await.is_some());
        });
    }
}
