//! Turns command line arguments into a running process.
//!
//! Every server binary calls [`main`] with the roles that it can run. `main` loads the settings, connects the
//! roles with the store, the servers and each other, and stops them in order. This crate contains no role,
//! only the trait [`Role`].

mod allocator;
mod arguments;
mod assemble;
mod blocks;
mod build_facts;
mod cli;
mod cluster;
mod common;
mod console;
mod fetch;
mod forward;
mod grpc_health;
mod health;
mod home;
mod html;
mod ignored;
mod isolation;
mod legacy;
mod load;
mod loki_flags;
mod metrics_list;
mod overrides;
mod pages;
mod program;
mod ring;
mod role;
mod run;
mod secret;
mod segment_cache;
mod settings;
mod store_change;
mod targets;
mod tool;
mod top;
mod verify;

pub use blocks::Blocks;
pub use build_facts::INTERFACE_VERSION;
pub use cli::main;
pub use common::CommonSettings;
pub use overrides::TenantLimits;
pub use program::Program;
pub use role::{Frame, OpenDir, Role, Service};
pub use settings::SharedSettings;
pub use tool::{Tool, configured_bucket, with_existing_store, with_store};
pub use top::TopSettings;
