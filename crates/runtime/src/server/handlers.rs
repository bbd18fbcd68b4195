//! Binds handlers to the routes that `larch-routes` declares.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, any, on};
use futures_util::future::BoxFuture;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue};
use larch_routes::{JsonRoute, Route};
use serde::Serialize;

use crate::server::answers::plain;

/// The router gets every handler as this one type. For each type, it would compile a stack of services of its own.
type ErasedHandler = Arc<dyn Fn(Request) -> BoxFuture<'static, Response> + Send + Sync>;

/// Builds a router from handlers that share a state.
pub struct Handlers<S> {
    state: S,
    router: Router,
}

impl<S: Clone + Send + Sync + 'static> Handlers<S> {
    pub fn new(state: S) -> Self {
        Self { state, router: Router::new() }
    }

    /// Serves all paths and methods of the route.
    #[must_use]
    pub fn add<T: 'static>(self, route: &Route, handler: impl Handler<T, S>) -> Self {
        let state = self.state.clone();
        let erased: ErasedHandler =
            Arc::new(move |request| Box::pin(handler.clone().call(request, state.clone())));
        Self { router: bind(self.router, route, erased), state: self.state }
    }

    pub fn into_router(self) -> Router {
        self.router
    }
}

/// The success of a route.
pub fn success<T: Serialize>(route: &JsonRoute<T>, body: &T) -> Response {
    json_text(route.status, serde_json::to_string(body))
}

fn json_text(status: u16, text: serde_json::Result<String>) -> Response {
    let mut response = match text {
        Ok(text) => Response::new(Body::from(text)),
        Err(error) => {
            return plain(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot write the JSON: {error}\n"));
        }
    };
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::OK);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

fn bind(mut router: Router, route: &Route, erased: ErasedHandler) -> Router {
    let handler = move |request: Request| erased(request);
    for path in route.paths() {
        if route.methods.is_empty() {
            router = router.route(path, any(handler.clone()));
        }
        for method in route.methods.iter().filter_map(|method| MethodFilter::try_from(method.clone()).ok()) {
            router = router.route(path, on(method, handler.clone()));
        }
    }
    router
}
