//! Runs long computations without delaying other requests.

use std::sync::Arc;
use std::time::Duration;

use larch_logql::{QueryBudget, StopFlag, StopOnDrop};
use larch_types::{TenantId, TenantSet};
use tokio::task::JoinError;
use tracing::error;

use crate::error::ReadError;
use crate::frontend::Frontend;

/// Memory of a request besides its parameters and results: its future, and the buffers of its connection.
const REQUEST_BYTES: u64 = 32 << 10;

/// Parameters take up to this many times their size once they are parsed: the matcher `a="b",` takes 90 bytes.
const PARSED_FACTOR: u64 = 16;

/// Longer parameters may take more than a millisecond to parse and check.
const LONG_PARAMETERS: u64 = 2 << 10;

/// Added to the size of parameters for requests that always compute for longer than a millisecond.
pub(crate) const COSTLY_PARAMETERS: usize = LONG_PARAMETERS as usize + 1;

/// Larger results take more than a millisecond to merge.
const LARGE_RESULTS: u64 = 1 << 20;

/// Pieces time out earlier, because their errors say what they have waited for.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(5);

/// The tenant whose memory, threads and slots a request uses. If each set had its own, `a|b`, `a|c` and `a|b|c` would
/// multiply the share of `a`.
pub(crate) fn paying_tenant(tenants: &TenantSet) -> &TenantId {
    &tenants.as_slice()[0]
}

/// Answers a request whose parameters have this size. A large one runs off the async threads, and any other moves there when
/// its results get large.
pub(crate) async fn run_request<T: Send + 'static>(
    frontend: &Frontend,
    tenants: &TenantSet,
    memory: &Arc<QueryBudget>,
    parameter_bytes: usize,
    work: impl Future<Output = Result<T, ReadError>> + Send + 'static,
) -> Result<T, ReadError> {
    let parameter_bytes = parameter_bytes as u64;
    memory.take(REQUEST_BYTES + PARSED_FACTOR * parameter_bytes)?;
    // Selecting among several tenants compiles regexes.
    let is_large = parameter_bytes > LONG_PARAMETERS || tenants.single().is_err();
    let is_costly = || is_large || memory.used() > LARGE_RESULTS;
    let running = frontend.threads.run(paying_tenant(tenants), is_costly, work);
    let timeout = frontend.limits_of(tenants).timeout.to_std().saturating_add(TIMEOUT_MARGIN);
    tokio::time::timeout(timeout, running)
        .await
        .map_err(|_| ReadError::TimedOut)?
        .map_err(|failure| panicked(&failure))?
}

/// Runs `work` on a compute thread when it is the tenant's turn. It should check the flag regularly and stop once it is set.
///
/// # Cancel safety
/// Dropping the future sets the flag.
pub(crate) async fn compute<T: Send + 'static>(
    frontend: &Frontend,
    tenants: &TenantSet,
    work: impl FnOnce(&StopFlag) -> T + Send + 'static,
) -> Result<T, ReadError> {
    let turn = frontend.threads.turn(paying_tenant(tenants)).await;
    let waiting = StopOnDrop::default();
    let stop = waiting.flag();
    let done = frontend.env.compute(move || {
        let _turn = turn;
        work(&stop)
    });
    done.await.map_err(|failure| panicked(&failure))
}

/// Counts an answer that replaces the results from which it was computed, and may be larger than they were.
pub(crate) fn hold_answer(memory: &QueryBudget, bytes: usize) -> Result<(), ReadError> {
    match (bytes as u64).saturating_sub(memory.used()) {
        0 => Ok(()),
        more => Ok(memory.take(more)?),
    }
}

fn panicked(failure: &JoinError) -> ReadError {
    error!(error = %failure, "computing an answer panicked");
    ReadError::Panicked
}
