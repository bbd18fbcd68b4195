//! Timeouts that name the party that did not answer.
//!
//! ```text
//! waited 59s for the index gateway at 10.0.0.7:9095, which waited 59s for the object store
//! ```

use std::fmt::Display;
use std::time::Duration;

use larch_types::ErrorKind;
use tokio::time::{Instant, timeout_at};

use crate::{CallError, Deadline};

/// A large query runs out of time during one of its many short waits, and that wait is not to blame.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// Time for an error to reach the caller, also on a busy machine.
const REPLY_TIME: Duration = Duration::from_millis(250);

const WAITED: &str = "waited ";

/// Runs a call that has a deadline. If it times out after a long wait, the error names `party`.
pub async fn name_wait<T>(
    party: impl Display,
    call: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    let started = Instant::now();
    call.await.map_err(|error| {
        let waited = started.elapsed();
        if error.kind() != ErrorKind::Timeout || waited < LONG_WAIT {
            return error;
        }
        let cause = if error.names_wait() { format!(", which {error}") } else { String::new() };
        CallError::new(ErrorKind::Timeout, format!("{WAITED}{}s for {party}{cause}", waited.as_secs()))
    })
}

impl Deadline {
    /// Like [`name_wait`], for work that has no deadline of its own.
    pub fn wait_for<T>(
        self,
        party: impl Display,
        work: impl Future<Output = Result<T, CallError>>,
    ) -> impl Future<Output = Result<T, CallError>> {
        // Each wrapper would hold another copy of a large future.
        let work = timeout_at(self.instant(), Box::pin(work));
        name_wait(party, async { work.await.unwrap_or_else(|_| Err(CallError::deadline_exceeded())) })
    }

    /// A slightly earlier deadline, so that the caller still receives the error of a wait that times out.
    #[must_use]
    pub fn before_reply(self) -> Self {
        let left = self.time_left();
        Self::after(left - REPLY_TIME.min(left / 20))
    }
}

impl CallError {
    /// Whether this is a timeout that names a party.
    pub fn names_wait(&self) -> bool {
        self.kind() == ErrorKind::Timeout && self.text().starts_with(WAITED)
    }
}
