//! Limits of the gRPC port, and the middleware around its routes.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use http::HeaderValue;
use larch_types::{ErrorKind, Span};

use crate::server::anonymous::mark_authenticated;
use crate::server::body::{BoundedBody, keep_with_body};
use crate::server::connections::Connection;
use crate::server::descriptors::{GRPC_SHARE, connection_bound};
use crate::server::gate::{Gate, MAX_IN_FLIGHT};
use crate::server::io::ClientTimeouts;
use crate::server::listener::Bounds;
use crate::server::observe::observe;
use crate::server::observer::Observer;
use crate::server::routes::{Routes, guarded};
use crate::settings::ServerSettings;

pub(super) const ALPN: &[&[u8]] = &[b"h2"];
pub(super) const ALPN_WITH_MEMBERS: &[&[u8]] = &[crate::tls::MEMBER_PROTOCOL, b"h2"];
/// Default maximum of connections. Each process of the cluster needs a few.
const DEFAULT_CONNECTIONS: usize = 4_096;
/// Default time without a call after which a connection is closed. Clients reconnect when necessary.
const DEFAULT_IDLE: Duration = Duration::from_secs(5 * 60);
/// Time for a handshake, a health check, and for a write to make progress. The keepalive notices a silent peer earlier.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(20);
/// A health check has only the name of a service.
const MAX_ADMIN_BODY_BYTES: u64 = 4 << 10;

pub(super) fn bounds(settings: &ServerSettings) -> Bounds {
    let idle = settings.grpc_server_max_connection_idle;
    let answer_within = settings.grpc_server_keepalive_timeout.to_std();
    Bounds {
        connections: connection_bound(settings.grpc_listen_conn_limit, DEFAULT_CONNECTIONS, GRPC_SHARE),
        timeouts: ClientTimeouts { head: CLIENT_TIMEOUT, write: CLIENT_TIMEOUT },
        idle: if idle == Span::MAX { DEFAULT_IDLE } else { idle.to_std() },
        unread: CLIENT_TIMEOUT,
        has_members: true,
        http2_only: true,
        http2_streams: Some(settings.grpc_server_max_concurrent_streams).filter(|streams| *streams > 0),
        http2_keepalive: Some((settings.grpc_server_keepalive_time.to_std(), answer_within)),
        age: settings.grpc_server_max_connection_age.to_std(),
        age_grace: settings.grpc_server_max_connection_age_grace.to_std(),
    }
}

/// The gRPC status for an unknown service. Callers treat it as a server error, so their clients retry.
const UNIMPLEMENTED: i32 = 12;

pub(super) fn router(routes: Routes, gate: Gate, observer: Arc<Observer>) -> Router {
    let public = guarded(routes.data.layer(from_fn_with_state(gate, pass_gate)), routes.guard.as_ref());
    // Members have a gate of their own, which clients cannot fill.
    let internal = routes.internal.layer(from_fn_with_state(Gate::new(MAX_IN_FLIGHT), pass_gate));
    routes
        .admin
        .layer(from_fn(bound_admin_body))
        .merge(public)
        .merge(internal.layer(from_fn(refuse_strangers)))
        .fallback(async || status(UNIMPLEMENTED, "no such service"))
        .layer(from_fn_with_state(observer, observe))
}

/// A gRPC response without a message.
fn status(code: i32, text: &'static str) -> Response {
    let mut response = Response::new(Body::empty());
    let headers = response.headers_mut();
    headers.insert(http::header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    headers.insert("grpc-status", HeaderValue::from(code));
    headers.insert("grpc-message", HeaderValue::from_static(text));
    response
}

/// A member is a stranger here if it has connected without a key, before it got one. So the status asks for a retry, and
/// the connection is closed, so that the next one is judged again.
async fn refuse_strangers(request: Request, next: Next) -> Response {
    match request.extensions().get::<Connection>() {
        Some(member) if !member.is_stranger() => return next.run(request).await,
        Some(stranger) => stranger.close(),
        None => {}
    }
    status(ErrorKind::Unavailable.grpc(), "this service is only for members of the cluster")
}

async fn bound_admin_body(request: Request, next: Next) -> Response {
    next.run(request.map(|body| Body::new(BoundedBody::new(body, MAX_ADMIN_BODY_BYTES, CLIENT_TIMEOUT))))
        .await
}

async fn pass_gate(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    match gate.enter(request.headers()) {
        Ok(permit) => {
            // Without access control, every call that gets this far is allowed.
            mark_authenticated(request.extensions());
            next.run(request).await.map(|body| keep_with_body(body, permit))
        }
        Err(_) => status(ErrorKind::Unavailable.grpc(), "too many calls in flight"),
    }
}
