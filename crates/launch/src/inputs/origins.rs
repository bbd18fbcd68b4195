//! Lets the pages of `server.push_origins` push logs (CORS). All other routes still refuse them.
//!
//! Such a request loses every credential that a browser adds by itself, so a page cannot push in the name of its
//! visitor. It must send a key.

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS, AUTHORIZATION,
    COOKIE, ORIGIN, REFERER, VARY, WWW_AUTHENTICATE,
};
use http::{HeaderValue, Method, StatusCode};
use larch_access::ForeignPage;
use larch_routes::inputs::{SEQ_CLEF, SEQ_EVENTS};
use larch_routes::pushes::{LINES, LOKI_PUSH, OTLP_LOGS};
use larch_runtime::{CertificateNames, plain};

pub(super) const ROUTES: [&str; 5] =
    [LINES.path, SEQ_EVENTS.path, SEQ_CLEF.path, OTLP_LOGS.path, LOKI_PUSH.path];

/// Time for which a browser may keep the answer to a preflight: the maximum of Chromium. Each push is checked anyway.
const PREFLIGHT_SECONDS: HeaderValue = HeaderValue::from_static("7200");

/// The configured origins, in lower case.
pub(super) struct PushOrigins(Vec<String>);

impl PushOrigins {
    pub(super) fn new(origins: &[String]) -> Self {
        Self(origins.iter().map(|origin| origin.to_ascii_lowercase()).collect())
    }

    pub(super) async fn serve(&self, mut request: Request, next: Next) -> Response {
        let Some(origin) = request.headers().get(ORIGIN).cloned() else { return next.run(request).await };
        let is_allowed = origin.to_str().is_ok_and(|origin| self.allows(origin));
        let mut response = match (is_allowed, request.method() == Method::OPTIONS) {
            (false, false) => return next.run(request).await,
            (false, true) => {
                let text = "pages of this site may not push logs; add its origin to server.push_origins\n";
                return plain(StatusCode::FORBIDDEN, text);
            }
            (true, true) => preflight(&request),
            (true, false) => {
                remove_browser(&mut request);
                next.run(request).await
            }
        };
        let headers = response.headers_mut();
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("retry-after"));
        headers.append(VARY, HeaderValue::from_static("origin"));
        // The visitor of a page must not be asked for a password.
        headers.remove(WWW_AUTHENTICATE);
        response
    }

    fn allows(&self, origin: &str) -> bool {
        self.0.iter().any(|allowed| match allowed.split_once('*') {
            Some((scheme, domain)) => origin.starts_with(scheme) && origin.ends_with(domain),
            None => allowed == origin,
        })
    }
}

fn preflight(request: &Request) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    let headers = response.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
    headers.insert(ACCESS_CONTROL_MAX_AGE, PREFLIGHT_SECONDS);
    // Libraries add headers of their own, and no header gives more than the key allows.
    if let Some(wanted) = request.headers().get(ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone());
    }
    response
}

/// Removes the headers for which the server refuses other sites, and the credentials of the visitor.
fn remove_browser(request: &mut Request) {
    let headers = request.headers_mut();
    for name in [ORIGIN.as_str(), REFERER.as_str(), "sec-fetch-site", COOKIE.as_str()] {
        headers.remove(name);
    }
    let is_basic = |value: &HeaderValue| value.as_bytes().to_ascii_lowercase().starts_with(b"basic");
    if headers.get(AUTHORIZATION).is_some_and(is_basic) {
        headers.remove(AUTHORIZATION);
    }
    request.extensions_mut().remove::<CertificateNames>();
    request.extensions_mut().insert(ForeignPage);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheme_host_and_port_must_match() {
        let origins =
            PushOrigins::new(&["https://Shop.example".to_owned(), "https://*.test.example".to_owned()]);
        for origin in ["https://shop.example", "https://a.test.example", "https://a.b.test.example"] {
            assert!(origins.allows(origin), "{origin}");
        }
        for origin in [
            "http://shop.example",
            "https://shop.example:8443",
            "https://shop.example.evil.example",
            "https://evilshop.example",
            "https://test.example",
            "https://eviltest.example",
            "http://a.test.example",
            "https://a.test.example:8443",
            "null",
        ] {
            assert!(!origins.allows(origin), "{origin}");
        }
    }
}
