//! The parts of the inputs for Seq, Elasticsearch, OTLP and browsers that every process provides.
//!
//! Distributors decode the pushes. Ports, health checks and the treatment of browsers belong to the first process that
//! a client reaches, whatever its role.

mod health;
mod origins;
mod ports;
mod setup;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use futures_util::{StreamExt, stream};
use http::header::{CONTENT_LENGTH, USER_AGENT};
use http::{Method, StatusCode};
use larch_access::route_of;
use larch_routes::inputs::ELASTICSEARCH_INFO;
use larch_runtime::{Guard, Process, ServerSettings};

use origins::PushOrigins;
pub(crate) use ports::extra_ports;

/// The calls of these clients that store nothing.
pub(crate) fn client_routes(process: &Process) -> Router {
    health::routes(process).merge(setup::routes())
}

/// Middleware in front of all others, for the habits of these clients.
pub(crate) fn front(settings: &ServerSettings) -> Guard {
    let prefix = settings.http_path_prefix.trim_end_matches('/').to_owned();
    let origins = Arc::new(PushOrigins::new(&settings.push_origins));
    Arc::new(move |request, next| {
        let route = route_of(&request, &prefix);
        let origins = Arc::clone(&origins);
        match route.as_str() {
            route if origins::ROUTES.contains(&route) => {
                Box::pin(async move { origins.serve(request, next).await })
            }
            route if route.starts_with(ELASTICSEARCH_INFO.path) => {
                Box::pin(make_rsyslog_retry(allow_head(request), next))
            }
            _ => Box::pin(next.run(request)),
        }
    })
}

/// Elasticsearch's clients ask with HEAD whether something exists. All other routes refuse it. The router removes the body.
fn allow_head(mut request: Request) -> Request {
    if request.method() == Method::HEAD {
        *request.method_mut() = Method::GET;
    }
    request
}

/// Breaks the connection during a response that asks for a retry, if the client sends no `User-Agent`.
///
/// rsyslog is such a client. It gives up its batch after any complete response, and repeats it only if the connection
/// fails. This also covers the responses of a process that stops, or that finds no distributor.
async fn make_rsyslog_retry(request: Request, next: Next) -> Response {
    let may_be_rsyslog = request.method() == Method::POST && !request.headers().contains_key(USER_AGENT);
    let mut response = next.run(request).await;
    let is_temporary =
        response.status() == StatusCode::TOO_MANY_REQUESTS || response.status().is_server_error();
    if !(may_be_rsyslog && is_temporary) {
        return response;
    }
    response.headers_mut().remove(CONTENT_LENGTH);
    let failure = stream::iter([Err(axum::Error::new("the client retries only after a broken connection"))]);
    response.map(|body| Body::from_stream(body.into_data_stream().chain(failure)))
}
