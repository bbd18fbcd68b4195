//! Writes the totals of this process to the store.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::Env;
use larch_store::{Store, StoreError};
use larch_telemetry::{Counter, Registry, Spec};
use larch_types::with_causes;
use tokio::sync::Mutex;
use tokio::task::JoinError;
use tracing::warn;

use crate::ledger::Ledger;

/// A crash loses the counts since the last write. With the time for the write itself, that is at most a minute.
const WRITE_EVERY: Duration = Duration::from_secs(50);
/// A write that hangs must not keep the meter from being collected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// The whole stop must fit into the 30 s that Kubernetes allows by default.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_secs(5);

const FAILURES: Spec<0> = Spec {
    name: "larch_usage_write_failures_total",
    help: "Failed tries to write the daily usage to the object store.",
    labels: [],
};

#[derive(Clone)]
pub(crate) struct Recorder {
    env: Env,
    store: Store,
    ledger: Arc<Mutex<Ledger>>,
    failures: Counter,
}

#[derive(Debug, thiserror::Error)]
enum WriteError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("compress the usage")]
    Encode(#[from] io::Error),
    #[error(transparent)]
    Thread(#[from] JoinError),
    #[error("the object store has not answered in time")]
    TimedOut,
}

impl Recorder {
    pub(crate) fn new(env: Env, store: Store, ledger: Ledger, metrics: &Registry) -> Self {
        let ledger = Arc::new(Mutex::new(ledger));
        Self { env, store, ledger, failures: metrics.counter(FAILURES).with([]) }
    }

    pub(crate) async fn write_forever(&self) {
        loop {
            self.env.sleep(WRITE_EVERY).await;
            if let Err(error) = self.write_within(WRITE_TIMEOUT, false).await {
                warn!(error = %with_causes(&error), "cannot store the usage; it is kept in memory");
            }
        }
    }

    /// Writes the final totals when the process stops.
    pub(crate) async fn write_last(&self) {
        if let Err(error) = self.write_within(LAST_WRITE_TIMEOUT, true).await {
            warn!(error = %with_causes(&error), "cannot store the usage; the counts since the last write are lost");
        }
    }

    /// Runs work on the ledger off the async threads, because it takes time in proportion to the number of tenants.
    pub(crate) async fn with_ledger<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Ledger) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let mut ledger = Arc::clone(&self.ledger).lock_owned().await;
        self.env.compute(move || work(&mut ledger)).await
    }

    async fn write_within(&self, limit: Duration, is_stopping: bool) -> Result<(), WriteError> {
        let written = tokio::time::timeout(limit, self.write(is_stopping)).await;
        written.unwrap_or(Err(WriteError::TimedOut)).inspect_err(|_| self.failures.inc())
    }

    async fn write(&self, is_stopping: bool) -> Result<(), WriteError> {
        for object in self.with_ledger(move |ledger| ledger.unsaved(is_stopping)).await?? {
            self.store.put(&object.key, object.bytes.clone()).await?;
            self.with_ledger(move |ledger| ledger.mark_saved(&object)).await?;
        }
        Ok(())
    }
}
