//! The interface between a role, such as the ingester, and the process that runs it.
//!
//! A role implements [`Role`]. The process hands it a [`Host`] with the store, the cluster and the limits, and gets
//! back a [`Service`]: modules to start, and routes to serve.
//!
//! A real role binds declared routes with `Handlers`, because the guard refuses all others.
//!
//! ```
//! use axum::{Router, routing::get};
//! use larch_role::{Host, Role, Service};
//! use larch_runtime::StartError;
//! use larch_settings::Blocks;
//!
//! struct Greeter;
//!
//! impl Role for Greeter {
//!     fn name(&self) -> &'static str {
//!         "greeter"
//!     }
//!
//!     fn configure(&mut self, _: &mut Blocks<'_, '_>) {}
//!
//!     fn build(&self, host: &Host) -> Result<Service, StartError> {
//!         let text = format!("hello from {}", host.here);
//!         Ok(Service { http: Router::new().route("/hello", get(text)), ..Service::listed(self.name()) })
//!     }
//! }
//!
//! assert!(!Greeter.reads_segments());
//! ```
//!
//! Every service waits for this crate to compile, so it stays small. It never starts anything and knows no role.

mod host;
mod overview;
mod role;
mod tenant_limits;
mod usage;

pub use host::{Host, OpenDir};
pub use overview::{MemberOverview, OverviewPart, ProcessOverview};
pub use role::{Role, Service};
pub use tenant_limits::TenantLimits;
pub use usage::{
    Amount, DayUsage, OTHER_TENANTS, OTHERS, QueryCost, QueryName, TenantUsage, UsageItem, UsageMeter,
    selected_service,
};
