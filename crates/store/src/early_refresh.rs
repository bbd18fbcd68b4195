//! Refreshes a cached value that is still usable, without letting a silent store hold up its readers.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use larch_runtime::Env;
use larch_types::Monotonic;

/// A healthy store answers a few small requests within this time.
const PATIENCE: Duration = Duration::from_secs(1);

/// After a failure, readers use the old value at once for this long.
const PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct EarlyRefresh {
    failed: Mutex<Option<Monotonic>>,
}

impl EarlyRefresh {
    /// Gives `refresh` a second, unless it has just failed. It must be safe to drop at any await.
    pub(crate) async fn run<E>(&self, env: &Env, refresh: impl Future<Output = Result<(), E>>) {
        if self.failed().is_some_and(|failed| env.clock.monotonic().since(failed) < PAUSE) {
            return;
        }
        if !matches!(tokio::time::timeout(PATIENCE, refresh).await, Ok(Ok(()))) {
            *self.failed() = Some(env.clock.monotonic());
        }
    }

    fn failed(&self) -> MutexGuard<'_, Option<Monotonic>> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
