//! Decides whether a failed request is sent again, and when.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use http::header::RETRY_AFTER;
use http::{Response, StatusCode};

use crate::error::ClientError;

/// Statuses of a server or proxy that is overloaded or restarts. 504 is not one: the query would time out again.
const TRANSIENT: [StatusCode; 3] =
    [StatusCode::TOO_MANY_REQUESTS, StatusCode::BAD_GATEWAY, StatusCode::SERVICE_UNAVAILABLE];

/// Retries with exponential backoff.
///
/// Every request is retried if the connection is refused. A request that does no harm when it arrives twice is also retried
/// after 429, 502 and 503, and if the connection breaks before the response begins. `Retry-After` in seconds lengthens the
/// pause. If a pause would end after the call's timeout, the call returns its last failure at once.
#[derive(Debug, Clone, Copy)]
pub struct Retries {
    /// Number of requests after the first one.
    pub max: u32,
    /// Backoff before the first retry. It doubles with each further one.
    pub min_backoff: Duration,
    pub max_backoff: Duration,
}

/// Whether a request may arrive twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repetition {
    Harmless,
    Harmful,
}

impl Default for Retries {
    /// Outlasts the restart of a process: 8 to 16 s in all.
    fn default() -> Self {
        Self { max: 5, min_backoff: Duration::from_millis(500), max_backoff: Duration::from_secs(30) }
    }
}

impl Retries {
    /// Sends each request once.
    pub const NONE: Self = Self { max: 0, min_backoff: Duration::ZERO, max_backoff: Duration::ZERO };

    /// The pause before the next request, or `None` if the outcome is final. `done` counts the retries so far.
    pub(crate) fn pause<B>(
        &self,
        done: u32,
        repetition: Repetition,
        outcome: &Result<Response<B>, ClientError>,
    ) -> Option<Duration> {
        if done >= self.max {
            return None;
        }
        let is_harmless = repetition == Repetition::Harmless;
        match outcome {
            Err(ClientError::Connect { .. }) => Some(self.backoff(done)),
            Err(ClientError::Broken { .. }) if is_harmless => Some(self.backoff(done)),
            Ok(response) if is_harmless && TRANSIENT.contains(&response.status()) => {
                Some(self.backoff(done).max(retry_after(response).unwrap_or_default()))
            }
            _ => None,
        }
    }

    /// A random time between half of the backoff and all of it, so that clients that failed together return apart.
    fn backoff(&self, done: u32) -> Duration {
        let backoff = self.min_backoff.saturating_mul(2_u32.saturating_pow(done)).min(self.max_backoff);
        // Each hasher has new random keys.
        let percent = 50 + RandomState::new().hash_one(done) % 51;
        backoff / 100 * percent as u32
    }
}

fn retry_after<B>(response: &Response<B>) -> Option<Duration> {
    let seconds = response.headers().get(RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_doubles_up_to_its_limit() {
        for (done, longest) in [(0, 500), (1, 1000), (5, 16_000), (6, 30_000), (1000, 30_000)] {
            let pauses: Vec<u128> = (0..100).map(|_| Retries::default().backoff(done).as_millis()).collect();
            assert!(pauses.iter().all(|pause| (longest / 2..=longest).contains(pause)), "{done}: {pauses:?}");
            assert!(pauses.iter().any(|pause| *pause != pauses[0]), "{done}: {pauses:?}");
        }
    }
}
