//! Bounds of the HTTP port, and the middleware around its routes.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use http::header::LOCATION;
use http::{StatusCode, Uri};
use larch_types::Span;

use crate::server::anonymous::mark_authenticated;
use crate::server::answers::{method_not_allowed, not_found, plain};
use crate::server::body::{BoundedBody, keep_with_body};
use crate::server::descriptors::{HTTP_SHARE, connection_bound};
use crate::server::foreign::{LinkRules, allow_links, check_host, refuse_foreign_pages};
use crate::server::gate::Gate;
use crate::server::host::OwnHosts;
use crate::server::io::ClientTimeouts;
use crate::server::leftover::read_leftover;
use crate::server::listener::Bounds;
use crate::server::observe::observe;
use crate::server::observer::Observer;
use crate::server::path::Redirect;
use crate::server::routes::{Routes, guarded};
use crate::settings::ServerSettings;

pub(super) const ALPN: &[&[u8]] = &[b"h2", b"http/1.1"];
/// Endpoints that take more bound their bodies themselves.
const MAX_BODY_BYTES: u64 = 100 << 20;
/// Connections if no bound is set. Each idle one costs some kilobytes.
const DEFAULT_CONNECTIONS: usize = 20_000;
/// Go's default, which proxies expect.
const HTTP2_STREAMS: u32 = 250;

pub(super) fn bounds(settings: &ServerSettings) -> Bounds {
    let head = if settings.http_server_read_header_timeout.is_zero() {
        settings.http_server_read_timeout
    } else {
        settings.http_server_read_header_timeout
    };
    Bounds {
        connections: connection_bound(settings.http_listen_conn_limit, DEFAULT_CONNECTIONS, HTTP_SHARE),
        timeouts: ClientTimeouts {
            head: time_or_unbounded(head),
            write: time_or_unbounded(settings.http_server_write_timeout),
        },
        idle: time_or_unbounded(settings.http_server_idle_timeout),
        unread: time_or_unbounded(settings.http_server_write_timeout),
        has_members: false,
        http2_only: false,
        http2_streams: Some(HTTP2_STREAMS),
        http2_keepalive: None,
        age: Duration::MAX,
        age_grace: Duration::MAX,
    }
}

/// In the settings, zero means no bound.
fn time_or_unbounded(span: Span) -> Duration {
    if span.is_zero() { Duration::MAX } else { span.to_std() }
}

pub(super) fn router(
    settings: &ServerSettings,
    routes: Routes,
    gate: Gate,
    observer: Arc<Observer>,
    own_hosts: OwnHosts,
) -> Router {
    let own_hosts = Arc::new(own_hosts);
    let read_timeout = settings.http_server_read_timeout.to_std();
    let bounded = |routes: Router, max_bytes: u64| {
        routes.layer(from_fn(move |request, next| bound_body(request, next, max_bytes, read_timeout)))
    };
    let data = bounded(routes.data, MAX_BODY_BYTES).merge(bounded(routes.self_bounded, u64::MAX));
    let gated = guarded(data.layer(from_fn_with_state(gate, pass_gate)), routes.guard.as_ref())
        .layer(from_fn_with_state(Arc::clone(&own_hosts), refuse_foreign_pages));
    let links = LinkRules { own: Arc::clone(&own_hosts), entrances: routes.entrances };
    let admin = guarded(bounded(routes.admin, MAX_BODY_BYTES), routes.guard.as_ref())
        .layer(from_fn_with_state(links, allow_links));
    let mut router = admin.merge(gated);
    router = router.fallback(async || not_found()).method_not_allowed_fallback(async || method_not_allowed());
    let prefix = settings.http_path_prefix.trim_end_matches('/');
    if !prefix.is_empty() {
        let home = prefix.to_owned();
        let outside = move |uri: Uri| std::future::ready(answer_outside(&home, &uri));
        router = Router::new().nest(prefix, router).fallback(outside);
    }
    let router = router
        .layer(from_fn(redirect))
        .layer(from_fn_with_state(own_hosts, check_host))
        .layer(from_fn(read_leftover))
        .layer(from_fn_with_state(observer, observe));
    guarded(router, routes.front.as_ref())
}

/// The home page is at the prefix itself, but people type a slash after it.
fn answer_outside(prefix: &str, uri: &Uri) -> Response {
    if uri.path().strip_suffix('/') != Some(prefix) {
        return not_found();
    }
    (StatusCode::FOUND, [(LOCATION, prefix)]).into_response()
}

/// Sends clients from paths such as `//ready` to the ones that are meant.
async fn redirect(request: Request, next: Next) -> Response {
    // A cleaned path consists of characters that the request's path had.
    let location = request.extensions().get::<Redirect>().and_then(|Redirect(path)| path.try_into().ok());
    let Some(location) = location else { return next.run(request).await };
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::MOVED_PERMANENTLY;
    response.headers_mut().insert(LOCATION, location);
    response
}

async fn bound_body(request: Request, next: Next, max_bytes: u64, read_timeout: Duration) -> Response {
    let announced = request.headers().get(http::header::CONTENT_LENGTH);
    let announced = announced.and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
    if announced.is_some_and(|length| length > max_bytes) {
        let text = "http: request body too large\n";
        return plain(StatusCode::PAYLOAD_TOO_LARGE, text);
    }
    let bounded = |body| Body::new(BoundedBody::new(body, max_bytes, read_timeout));
    next.run(request.map(bounded)).await
}

async fn pass_gate(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    match gate.enter(request.headers()) {
        Ok(permit) => {
            // Without access control, every request that gets this far is allowed.
            mark_authenticated(request.extensions());
            next.run(request).await.map(|body| keep_with_body(body, permit))
        }
        Err(error) => plain(StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
    }
}
