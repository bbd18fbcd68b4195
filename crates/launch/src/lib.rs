//! Turns command line arguments into a running process.
//!
//! Every server binary calls [`main`] with the roles that it can run. `main` loads the settings, connects the
//! roles with the store, the servers and each other, and stops them in order.
//!
//! ```no_run
//! use std::process::ExitCode;
//!
//! use larch_launch::Program;
//!
//! /// A process without roles. It serves `/ready` and `/metrics`, and forwards all requests of tenants.
//! fn main() -> ExitCode {
//!     larch_launch::main(Program::new("larch-gateway", Vec::new()))
//! }
//! ```
//!
//! Only binaries use this crate. It never contains or names the code of a role.

mod allocator;
mod arguments;
mod assemble;
mod cli;
mod cluster;
mod console;
mod demo;
mod grpc_health;
mod health;
mod inputs;
mod isolation;
mod load;
mod loaded;
mod local_state;
mod metrics_list;
mod overrides;
mod program;
mod run;
mod secret;
mod segment_cache;
mod store_change;
mod store_match;
mod targets;
mod tool;
mod verify;
mod version;

pub use cli::main;
pub use program::Program;
pub use tool::{Tool, ToolError, configured_bucket, separate_settings, with_existing_store, with_store};
