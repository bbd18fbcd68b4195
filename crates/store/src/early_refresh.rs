//! Refreshes a cached value that is still usable, without letting a silent store hold up its readers.

use std::time::Duration;

use larch_runtime::Env;
use larch_types::Monotonic;
use parking_lot::Mutex;

/// A healthy store answers a few small requests within this time.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After a failure, readers use the old value at once for this long.
const PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct EarlyRefresh {
    failed: Mutex<Option<Monotonic>>,
}

impl EarlyRefresh {
    /// Gives `refresh` a second, unless it has just failed. It must be safe to drop at any await.
    pub(crate) async fn run<E>(&self, env: &Env, refresh: impl Future<Output = Result<(), E>>) {
        if self.failed.lock().is_some_and(|failed| env.clock.monotonic().since(failed) < PAUSE) {
            return;
        }
        if !matches!(tokio::time::timeout(TIMEOUT, refresh).await, Ok(Ok(()))) {
            *self.failed.lock() = Some(env.clock.monotonic());
        }
    }
}
