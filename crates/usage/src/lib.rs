//! Daily usage for billing: stores the counts of a process, and reports the sums of all processes.
//!
//! Each process writes its own totals of a day into objects that no other process writes. So a write can be repeated,
//! and a sum never has a count twice. docs/formats/usage.md describes the objects.
//!
//! This crate never delays a push or a query: roles only add to the `UsageMeter` in memory.

mod compact;
mod format;
mod http;
mod ledger;
mod maintenance;
mod module;
mod objects;
mod recorder;
mod report;
mod settings;

#[cfg(test)]
mod tests;

pub use format::{fuzz_usage, usage_examples};
pub use maintenance::{check_usage, copy_usage};
pub use module::Usage;
pub use settings::UsageSettings;
