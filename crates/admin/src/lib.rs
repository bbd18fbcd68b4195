//! Pages and commands for operators, which every process serves.
//!
//! `pages` is HTTP and JSON. `ingesters` decides whether a zone may be stopped, and whether an ingester may be
//! declared lost. `processes` decides whether a process may be stopped.
//!
//! ```
//! use axum::Router;
//! use larch_runtime::ServerSettings;
//!
//! let routes: Router = larch_admin::home_page(&ServerSettings::default());
//! assert!(routes.has_routes());
//! ```
//!
//! This crate never shows a secret or a row, and never gives up rows unless the operator accepts their loss.

mod ingesters;
mod pages;
mod processes;

pub use pages::{ConfigPages, RingPages, home_page, tenant_page};
