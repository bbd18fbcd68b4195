//! The routes of a port, grouped by the middleware that they get.

use axum::Router;

/// Routes of a port.
#[derive(Default)]
pub struct Routes {
    /// Operational pages. They are served as long as the process runs, also while it stops or is overloaded.
    pub admin: Router,
    /// All other routes. Requests are refused while the process stops, and bounded in number.
    pub data: Router,
    /// Like `data`, but these routes bound the size of their bodies themselves, with error texts of their own.
    pub self_bounded: Router,
    /// gRPC services that only members of the cluster may call.
    pub internal: Router,
}
