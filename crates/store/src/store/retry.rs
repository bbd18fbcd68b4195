//! Retries requests within a time budget.

use std::future::Future;
use std::time::Duration;

use larch_types::Monotonic;
use tokio::sync::Semaphore;
use tracing::debug;

use super::{RetryPolicy, StoreClient};
use crate::error::{Failure, Operation, StoreError};
use crate::http::SLOWEST_BYTES_PER_SECOND;

/// Timeout of one try that transfers little data. Stores respond within a second, so a longer wait means a broken
/// connection.
const TRY_TIMEOUT: Duration = Duration::from_secs(60);

/// A request with retries.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) operation: Operation,
    pub(super) key: &'a str,
    /// Maximum number of transferred bytes.
    pub(super) bytes: u64,
    /// No try starts after this time.
    pub(super) not_after: Option<Monotonic>,
}

impl<'a> Request<'a> {
    pub(super) fn new(operation: Operation, key: &'a str, bytes: u64) -> Self {
        Self { operation, key, bytes, not_after: None }
    }

    pub(super) fn fails(&self, failure: Failure) -> StoreError {
        StoreError::new(self.operation, self.key, failure)
    }

    fn is_write(&self) -> bool {
        matches!(self.operation, Operation::Put | Operation::Delete)
    }
}

impl StoreClient {
    /// Runs a request until it succeeds, fails permanently or exceeds its budget.
    pub(super) async fn with_retries<T, F>(
        &self,
        request: Request<'_>,
        mut run: impl FnMut() -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let retries = &self.options.retries;
        let start = self.env.clock.monotonic();
        let mut tries = 0;
        loop {
            let permit = self.acquire_permit(request).await?;
            let now = self.env.clock.monotonic();
            // Checked before every try, because the sweeper may delete objects that are written late.
            if request.not_after.is_some_and(|last| now > last) {
                return Err(request.fails(Failure::Expired).after(tries.max(1)));
            }
            tries += 1;
            let result = self.try_once(request, &mut run).await;
            drop(permit);
            let error = match result {
                Ok(value) => return Ok(value),
                Err(error) => error.after(tries),
            };
            let wait = self.wait_after(tries);
            let spent = self.env.clock.monotonic().since(start);
            let may_retry = tries < retries.tries && spent + wait <= retries.budget;
            if !error.failure().is_transient() || !may_retry {
                return Err(error);
            }
            debug!(operation = request.operation.as_str(), key = request.key, %error, "try the store again");
            self.metrics.retried(request.operation);
            self.env.sleep(wait).await;
        }
    }

    /// Waits for a permit, since the number of parallel reads and writes is limited.
    async fn acquire_permit(
        &self,
        request: Request<'_>,
    ) -> Result<tokio::sync::SemaphorePermit<'_>, StoreError> {
        let semaphore: &Semaphore = if request.is_write() { &self.writes } else { &self.reads };
        semaphore.acquire().await.map_err(|_| request.fails(Failure::Local))
    }

    pub(super) async fn try_once<T, F>(
        &self,
        request: Request<'_>,
        run: &mut impl FnMut() -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let limit = try_limit(&self.options.retries, request.bytes);
        let start = self.env.clock.monotonic();
        let result = match tokio::time::timeout(limit, run()).await {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) => Err(StoreError::of(request.operation, request.key, error)),
            Err(_) => Err(StoreError::late(request.operation, request.key, limit)),
        };
        let took = self.env.clock.monotonic().since(start);
        self.metrics.tried(request.operation, result.as_ref().err().map(StoreError::failure), took);
        result
    }

    /// Exponential backoff with jitter between 50 and 100 %.
    fn wait_after(&self, tries: u32) -> Duration {
        let RetryPolicy { first_wait, longest_wait, .. } = self.options.retries;
        let doubled = first_wait.saturating_mul(1 << tries.saturating_sub(1).min(20));
        self.env.random.jitter(doubled.min(longest_wait) / 2, 1.0)
    }
}

fn try_limit(retries: &RetryPolicy, bytes: u64) -> Duration {
    retries.try_timeout.unwrap_or(TRY_TIMEOUT + Duration::from_secs(bytes / SLOWEST_BYTES_PER_SECOND))
}
