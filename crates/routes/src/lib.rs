//! The declaration of the public HTTP API: each route with its paths, methods, service, role, parameters and bodies.
//!
//! Routers, the guard, the forwarder and `larch-client` read these declarations. The tests of this crate turn them into the
//! OpenAPI document, the types of the web interface and `docs/api-reference.md`; `UPDATE_EXPECT=1` rewrites those files.
//! Doc comments of the types end up there, so they speak to users.
//!
//! This crate never handles a request, and links no code of the server.
//!
//! ```
//! use larch_routes::{AccessRole, Need, find};
//!
//! let route = find("/loki/api/v1/label", &http::Method::GET).expect("an alias of `labels`");
//! assert_eq!((route.name, route.need), ("labels", Need::Tenant(AccessRole::Read)));
//! ```

mod content;
mod parameter;
mod route;
mod scalars;
mod table;

pub mod answer;
pub mod cluster;
pub mod deletes;
pub mod explore;
pub mod inputs;
pub mod keys;
pub mod labels;
pub mod login;
pub mod operations;
pub mod pushes;
pub mod queries;
pub mod rows;
pub mod rules;
pub mod sql;
pub mod usage;

#[cfg(test)]
mod tests;

pub use content::{Content, Reply, Schema};
pub use parameter::{Count, Parameter, ParameterKind, Place};
pub use route::{AccessRole, Effect, JsonRoute, Need, Protocol, Route, Served, Service};
pub use scalars::{LabelSet, Nanos, Seconds};
pub use table::{SECTIONS, Section, all_routes, find};
