//! Forwards requests to processes that run another role, so that any process of a cluster answers any request of a
//! tenant.
//!
//! ```text
//! client ── /loki/api/v1/query ── distributor ── /loki/api/v1/query ── query-frontend
//! ```
//!
//! Bodies are streamed in both directions. A request goes to another member if the first one cannot be reached.
//!
//! ```
//! use axum::Router;
//! use larch_proxy::Forwarder;
//! use larch_role::Host;
//! use larch_runtime::Process;
//!
//! /// The routes with which a distributor answers queries, rules and delete requests.
//! fn other_roles(host: &Host, process: &Process) -> Router {
//!     let forwarder = Forwarder::new(host);
//!     process.add(forwarder.clone());
//!     forwarder.routes(&["distributor"])
//! }
//! ```
//!
//! This crate never decodes a body, forwards a request twice, or repeats a write that may have arrived.

mod body;
mod connections;
mod forwarder;
mod headers;
mod keepalive;
mod routes;
mod tunnel;

pub use forwarder::Forwarder;
