//! Refuses requests that a browser sends on behalf of another site.
//!
//! A local server needs no login, and as in Loki, a `GET` request can stop it. Without this check, any page in a
//! browser on the same machine could stop the server, push lines and read tails. Browsers add headers that name
//! the site of the page:
//!
//! ```text
//! GET /ingester/shutdown HTTP/1.1
//! Host: localhost:3100
//! Origin: https://evil.example
//! Sec-Fetch-Site: cross-site
//! ```
//!
//! Requests without these headers come from other clients and are allowed. A page cannot remove them, except
//! `Referer`. That header is only used if the browser sends no other. Browsers send `Sec-Fetch-*` only with TLS or to
//! `localhost`.

use std::borrow::Cow;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::header::{CONNECTION, HeaderValue, ORIGIN, REFERER};
use http::uri::Authority;
use http::{Method, StatusCode, Uri};

use crate::server::answers::plain;
use crate::server::host::{OwnHosts, name_of, requested_host};

/// A refusal quotes this much of a header: the longest host name.
const MAX_QUOTED_BYTES: usize = 253;

/// The state of [`allow_links`].
#[derive(Clone)]
pub(super) struct LinkRules {
    pub(super) own: Arc<OwnHosts>,
    pub(super) entrances: &'static [&'static str],
}

/// Refuses requests without a valid host, and requests for other hosts.
pub(super) async fn check_host(State(own): State<Arc<OwnHosts>>, request: Request, next: Next) -> Response {
    match requested_host(&request) {
        Ok(Some(host)) if !own.answers_to(&host) => {
            let host = shortened(host.as_str().as_bytes());
            let text = format!(
                "unknown host {host}: this server listens on loopback only; if the name is meant to lead here, add it \
                 to server.allowed_hosts\n"
            );
            plain(StatusCode::FORBIDDEN, text)
        }
        Ok(_) => next.run(request).await,
        Err(error) => {
            let mut response = plain(StatusCode::BAD_REQUEST, format!("400 Bad Request: {error}"));
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            response
        }
    }
}

/// Middleware for API routes, which links on other sites must not reach.
pub(super) async fn refuse_foreign_pages(
    State(own): State<Arc<OwnHosts>>,
    request: Request,
    next: Next,
) -> Response {
    match foreign_site(&request, &own) {
        Some(site) => refusal(site),
        None => next.run(request).await,
    }
}

/// Middleware for pages for people. Links on other sites may lead to them.
pub(super) async fn allow_links(State(rules): State<LinkRules>, request: Request, next: Next) -> Response {
    let is_allowed = is_followed_link(&request)
        || (may_be_link_without_tls(&request) && rules.entrances.contains(&request.uri().path()));
    match foreign_site(&request, &rules.own) {
        Some(site) if !is_allowed => refusal(site),
        _ => next.run(request).await,
    }
}

fn refusal(site: &HeaderValue) -> Response {
    let site = shortened(site.as_bytes());
    let text = format!(
        "requests from pages of other sites are refused ({site}); to trust the pages of a host, add it to \
         server.allowed_hosts\n"
    );
    plain(StatusCode::FORBIDDEN, text)
}

/// The page that sends the request, if it belongs to another site.
fn foreign_site<'a>(request: &'a Request<Body>, own: &OwnHosts) -> Option<&'a HeaderValue> {
    let headers = request.headers();
    let page = headers.get(ORIGIN).or_else(|| headers.get(REFERER));
    let page_url = page.and_then(|page| Uri::try_from(page.as_bytes()).ok());
    if let Some(host) = page_url.as_ref().and_then(Uri::authority)
        && own.trusts_pages_of(host)
    {
        return None;
    }
    match headers.get("sec-fetch-site") {
        // `none`: the user typed the address.
        Some(site) if site == "same-origin" || site == "none" => None,
        // `same-site`: another port of this host, or another host of the same domain.
        Some(site) => Some(page.unwrap_or(site)),
        None => {
            let host = requested_host(request).ok().flatten();
            let is_own = page_url.is_some_and(|page| host.is_some_and(|host| is_same_origin(&page, &host)));
            page.filter(|_| !is_own)
        }
    }
}

/// Whether a page and a request have the same host and port. Schemes may differ, because a proxy may terminate
/// TLS.
fn is_same_origin(page: &Uri, host: &Authority) -> bool {
    let default_port = match page.scheme_str() {
        Some("http") => 80,
        Some("https") => 443,
        _ => return false,
    };
    let Some(page) = page.authority() else { return false };
    let port = |authority: &Authority| authority.port_u16().unwrap_or(default_port);
    name_of(page) == name_of(host) && port(page) == port(host)
}

/// Whether the user clicked a link. The page with the link cannot read the response.
fn is_followed_link(request: &Request<Body>) -> bool {
    let has = |name: &str, value: &str| request.headers().get(name).is_some_and(|found| found == value);
    request.method() == Method::GET && has("sec-fetch-mode", "navigate") && has("sec-fetch-dest", "document")
}

/// Such a link has only a `Referer`, like an image, a script or a frame.
fn may_be_link_without_tls(request: &Request<Body>) -> bool {
    let headers = request.headers();
    request.method() == Method::GET
        && !headers.contains_key(ORIGIN)
        && !headers.contains_key("sec-fetch-site")
}

fn shortened(header: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&header[..header.len().min(MAX_QUOTED_BYTES)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::ServerSettings;

    fn is_foreign(host: &str, headers: &[(&str, &str)]) -> bool {
        let allowed_hosts = vec!["logs.example.com".to_owned()];
        let settings = ServerSettings { allowed_hosts, ..ServerSettings::default() };
        let own = OwnHosts::new(&settings, "127.0.0.1:3100".parse().unwrap());
        let mut request = Request::builder().uri("/").header("host", host);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        foreign_site(&request.body(Body::empty()).unwrap(), &own).is_some()
    }

    #[test]
    fn browsers_say_whose_page_it_is() {
        for (host, headers) in [
            ("localhost:3100", &[][..]),
            ("localhost:3100", &[("origin", "http://localhost:3100")]),
            ("localhost.:3100", &[("origin", "http://LOCALHOST:3100")]),
            ("[::1]:3100", &[("origin", "http://[::1]:3100")]),
            ("localhost", &[("origin", "https://localhost")]),
            ("localhost:443", &[("origin", "https://localhost")]),
            ("localhost:3100", &[("referer", "http://localhost:3100/ring?a=b")]),
            ("localhost:3100", &[("sec-fetch-site", "none")]),
            // A proxy may change the host that the browser sent.
            ("127.0.0.1:3100", &[("sec-fetch-site", "same-origin"), ("origin", "https://logs.test")]),
            ("127.0.0.1:3100", &[("origin", "https://logs.example.com")]),
            (
                "127.0.0.1:3100",
                &[("sec-fetch-site", "cross-site"), ("referer", "https://logs.example.com/x")],
            ),
        ] {
            assert!(!is_foreign(host, headers), "{host} {headers:?}");
        }
        for headers in [
            &[("sec-fetch-site", "cross-site")][..],
            &[("sec-fetch-site", "same-site")],
            &[("sec-fetch-site", "Same-Origin?")],
            &[("sec-fetch-site", "cross-site"), ("origin", "http://localhost:3100")],
            &[("origin", "https://evil.example")],
            &[("origin", "http://localhost")],
            &[("origin", "http://localhost:8080")],
            &[("origin", "http://127.0.0.1:3100")],
            &[("origin", "http://localhost:3100.evil.example")],
            &[("origin", "chrome-extension://localhost:3100")],
            &[("origin", "null")],
            &[("origin", "")],
            &[("origin", "https://evil.example"), ("referer", "http://localhost:3100/")],
            &[("referer", "https://evil.example/page")],
        ] {
            assert!(is_foreign("localhost:3100", headers), "{headers:?}");
        }
    }
}
