//! The routes of a port, grouped by the middleware that they get.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use futures_util::future::BoxFuture;

/// Routes of a port.
#[derive(Default)]
pub struct Routes {
    /// Operational pages. They are served as long as the process runs, also while it stops or is overloaded.
    pub admin: Router,
    /// The paths in `admin` that links may lead to even if the browser does not tell a link from an image or a script.
    /// They must return no data, and be safe to call from any site.
    pub entrances: &'static [&'static str],
    /// All other routes. Requests are refused while the process stops, and bounded in number.
    pub data: Router,
    /// Like `data`, but these routes bound the size of their bodies themselves, with error texts of their own.
    pub self_bounded: Router,
    /// gRPC services that only members of the cluster may call.
    pub internal: Router,
    /// Runs in front of all HTTP routes, and of the gRPC services in `data`.
    pub guard: Option<Guard>,
    /// Runs after routing and before all other middleware of the HTTP port, so it also sees their responses.
    pub front: Option<Guard>,
}

/// Middleware that decides who may call a route. It runs after routing, and before the request takes a place among
/// those in flight.
pub type Guard = Arc<dyn Fn(Request, Next) -> BoxFuture<'static, Response> + Send + Sync>;

impl Routes {
    /// The paths that clients can call, sorted.
    ///
    /// A router tells its paths only in its debug text, as `RouteId(3): "/ready"`.
    pub fn paths(&self) -> Vec<String> {
        let text = format!("{:?}", [&self.admin, &self.data, &self.self_bounded]);
        let mut paths = Vec::new();
        for entry in text.split("): \"").skip(1) {
            let path = entry.split('"').next().unwrap_or_default();
            if !path.contains("__private__axum") {
                paths.push(path.to_owned());
            }
        }
        // Each router lists `/` for its fallback, too.
        paths.sort();
        paths.dedup();
        paths
    }
}

pub(super) fn guarded(router: Router, guard: Option<&Guard>) -> Router {
    match guard.cloned() {
        Some(guard) => router.layer(from_fn(move |request: Request, next: Next| guard(request, next))),
        None => router,
    }
}
