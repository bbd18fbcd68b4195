//! `-health`: checks whether a running process is ready. For container health checks.

use std::time::Duration;

use larch_http::{HttpClient, HttpOptions};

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
    let client = HttpClient::new(&HttpOptions::default());
    let response = runtime.block_on(client.get(url, TIMEOUT, MAX_ANSWER_BYTES));
    let response = response.map_err(|error| format!("health check: {}", error.with_causes()))?;
    if response.status().is_success() {
        return Ok(());
    }
    Err(format!("not ready: {}: {}", response.status(), String::from_utf8_lossy(response.body()).trim_end()))
}
