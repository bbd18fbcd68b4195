//! Further ports of the HTTP server, for clients that expect their API at the root of a port of its own.

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use http::Uri;
use tower::ServiceExt;

use crate::server::answers::not_found;

/// A port that serves some routes of the HTTP port. Both share their TLS and their limits.
#[derive(Debug, Clone, Copy)]
pub struct ExtraPort {
    /// Name in log lines.
    pub name: &'static str,
    pub port: u16,
    /// Translates a path to that of the HTTP port, without its prefix. `None` if this port does not serve it.
    pub translate: fn(&str) -> Option<String>,
}

impl ExtraPort {
    /// Passes requests to `main`, which serves its routes below `prefix`.
    pub(super) fn router(self, main: Router, prefix: &str) -> Router {
        let prefix = prefix.trim_end_matches('/').to_owned();
        Router::new().fallback(async move |mut request: Request| -> Response {
            let Some(uri) = self.translated(request.uri(), &prefix) else { return not_found() };
            *request.uri_mut() = uri;
            let Ok(response) = main.oneshot(request).await;
            response
        })
    }

    fn translated(&self, uri: &Uri, prefix: &str) -> Option<Uri> {
        let path = (self.translate)(uri.path())?;
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some(format!("{prefix}{path}{query}").parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}
