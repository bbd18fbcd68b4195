//! Sends browsers from the pages for programs to the web interface.

use axum::response::Response;
use http::header::{ACCEPT, HeaderValue, LOCATION, VARY};
use http::{HeaderMap, StatusCode};
use larch_runtime::{ServerSettings, plain};

/// `None` if the client is no browser. `view` is appended to the address of the interface.
pub(super) fn redirect_browser(
    settings: &ServerSettings,
    view: &str,
    headers: &HeaderMap,
) -> Option<Response> {
    let accept = headers.get(ACCEPT)?.to_str().ok()?;
    if !accept.contains("text/html") || accept.contains("application/json") {
        return None;
    }
    let target = format!("{}/ui/{view}", settings.http_path_prefix.trim_end_matches('/'));
    let mut response = plain(StatusCode::FOUND, "");
    response.headers_mut().insert(LOCATION, target.try_into().ok()?);
    response.headers_mut().insert(VARY, HeaderValue::from_static("Accept"));
    Some(response)
}
