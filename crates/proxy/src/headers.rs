//! Headers of forwarded requests and responses.

use std::net::SocketAddr;

use axum::extract::ConnectInfo;
use http::header::{CONNECTION, EXPECT, HOST, HeaderName, HeaderValue, UPGRADE};
use http::{Extensions, HeaderMap, StatusCode};
use larch_telemetry::outgoing_trace;
use larch_types::{Address, RequestId, TraceContext};
use tracing::Span;

/// Marks forwarded requests. One hop is always enough, so a process does not forward them again.
pub(crate) const FORWARDED: HeaderName = HeaderName::from_static("x-larch-forwarded");

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// Headers that are about one connection only.
const OF_CONNECTION: [&str; 8] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "transfer-encoding",
    "upgrade",
];

/// Headers from which the receiver would conclude that the page of another site sent the request. This process has
/// checked them already.
const OF_BROWSER: [&str; 6] =
    ["origin", "referer", "sec-fetch-site", "sec-fetch-mode", "sec-fetch-dest", "sec-fetch-user"];

/// Headers that this process has checked. The receiver must see the same, whatever `Connection` names.
const OF_ACCESS: [&str; 2] = ["x-scope-orgid", "x-prom-label-policy"];

/// Whether the client asks for a websocket.
pub(crate) fn is_upgrade(headers: &HeaderMap) -> bool {
    headers.get(UPGRADE).is_some_and(|protocol| protocol.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Prepares the headers of a request, except `Host`, which names the receiver.
pub(crate) fn prepare_request(headers: &mut HeaderMap, extensions: &Extensions) {
    let upgrades = is_upgrade(headers);
    remove_of_connection(headers);
    for name in OF_BROWSER {
        headers.remove(name);
    }
    // This process has sent `100 Continue` itself when it reads the body.
    headers.remove(EXPECT);
    if upgrades {
        allow_upgrade(headers);
    }
    headers.insert(FORWARDED, HeaderValue::from_static("1"));
    if let Some(ConnectInfo(client)) = extensions.get::<ConnectInfo<SocketAddr>>() {
        let before = headers.get(&FORWARDED_FOR).and_then(|before| before.to_str().ok());
        let before = before.map(|before| format!("{before}, ")).unwrap_or_default();
        set(headers, FORWARDED_FOR, &format!("{before}{}", client.ip()));
    }
    if let Some(id) = extensions.get::<RequestId>() {
        set(headers, HeaderName::from_static(RequestId::HEADER), id.as_str());
    }
    if let Some(trace) = outgoing_trace(&Span::current()) {
        set(headers, HeaderName::from_static(TraceContext::HEADER), &trace.to_string());
    }
}

pub(crate) fn set_host(headers: &mut HeaderMap, address: &Address) {
    set(headers, HOST, address.as_str());
}

pub(crate) fn prepare_response(status: StatusCode, headers: &mut HeaderMap) {
    remove_of_connection(headers);
    if status == StatusCode::SWITCHING_PROTOCOLS {
        allow_upgrade(headers);
    }
}

fn allow_upgrade(headers: &mut HeaderMap) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
}

/// Removes the headers that are about one connection, and those that `Connection` names.
fn remove_of_connection(headers: &mut HeaderMap) {
    let mut named = Vec::new();
    for value in headers.get_all(CONNECTION) {
        named.extend(value.to_str().unwrap_or_default().split(',').map(|name| name.trim().to_owned()));
    }
    named.retain(|name| !OF_ACCESS.iter().any(|kept| kept.eq_ignore_ascii_case(name)));
    for name in OF_CONNECTION.into_iter().chain(named.iter().map(String::as_str)) {
        headers.remove(name);
    }
}

/// All callers pass visible ASCII; anything else is left out.
fn set(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        headers.insert(name, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let pair = |(name, value): &(&'static str, &'static str)| {
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn requests_lose_what_is_about_the_connection_or_the_browser() {
        let mut found = headers(&[
            ("connection", "close, X-Secret"),
            ("x-secret", "1"),
            ("te", "trailers"),
            ("expect", "100-continue"),
            ("origin", "http://logs.example.com"),
            ("x-scope-orgid", "acme"),
            ("x-forwarded-for", "1.1.1.1"),
        ]);
        let mut extensions = Extensions::new();
        extensions.insert(ConnectInfo::<SocketAddr>("10.0.0.1:5".parse().unwrap()));
        extensions.insert("id-1".parse::<RequestId>().unwrap());
        prepare_request(&mut found, &extensions);
        let wanted = headers(&[
            ("x-scope-orgid", "acme"),
            ("x-forwarded-for", "1.1.1.1, 10.0.0.1"),
            ("x-larch-forwarded", "1"),
            ("x-request-id", "id-1"),
        ]);
        assert_eq!(found, wanted);
    }

    #[test]
    fn websockets_stay_websockets() {
        let pairs =
            [("connection", "keep-alive, Upgrade"), ("upgrade", "WebSocket"), ("sec-websocket-key", "k")];
        let mut found = headers(&pairs);
        prepare_request(&mut found, &Extensions::new());
        assert_eq!(
            (found["connection"].as_bytes(), found["upgrade"].as_bytes()),
            (&b"upgrade"[..], &b"websocket"[..])
        );
        assert_eq!(found["sec-websocket-key"], "k");
        for (status, upgrades) in [(StatusCode::SWITCHING_PROTOCOLS, true), (StatusCode::BAD_REQUEST, false)]
        {
            let mut found = headers(&pairs);
            prepare_response(status, &mut found);
            assert_eq!(is_upgrade(&found), upgrades);
        }
    }
}
