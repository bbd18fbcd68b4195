//! Forwards requests to processes that run another role, so that any process of a cluster answers any request of a
//! tenant.
//!
//! ```text
//! client ── /loki/api/v1/query ── distributor ── /loki/api/v1/query ── query-frontend
//! ```
//!
//! Bodies are streamed in both directions. If a process cannot be reached, the forwarder tries another one
//! with the same role.
//!
//! ```
//! use axum::Router;
//! use larch_proxy::Forwarder;
//! use larch_role::Host;
//! use larch_runtime::Process;
//!
//! /// Routes that forward queries, rules and delete requests, for a process that runs only a distributor.
//! fn other_roles(host: &Host, process: &Process) -> Router {
//!     let forwarder = Forwarder::new(host);
//!     process.add(forwarder.clone());
//!     forwarder.routes(&["distributor"])
//! }
//! ```
//!
//! This crate never decodes a body, and never retries a write that may have arrived. It refuses a request that
//! another process has forwarded already, so requests cannot loop.

mod body;
mod connections;
mod forwarder;
mod grpc;
mod headers;
mod keepalive;
mod tunnel;

pub use forwarder::Forwarder;
