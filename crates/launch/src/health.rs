//! `-health`: checks whether a running process is ready. For container health checks.

use std::time::Duration;

use larch_types::with_causes;

use crate::fetch;

/// The default of `-health.url`.
pub(crate) const DEFAULT_URL: &str = "http://localhost:3100/ready";

/// Container health checks usually time out after a few seconds.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The response is a short text.
const MAX_ANSWER_BYTES: usize = 64 << 10;

/// The error is the text to show.
pub(crate) fn check(url: &str) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| format!("health check: {error}"))?;
    match runtime.block_on(fetch::get(url, MAX_ANSWER_BYTES, TIMEOUT)) {
        Ok((status, _)) if status.is_success() => Ok(()),
        Ok((status, body)) => {
            Err(format!("not ready: {status}: {}", String::from_utf8_lossy(&body).trim_end()))
        }
        Err(error) => Err(format!("health check: {}", with_causes(&error))),
    }
}
