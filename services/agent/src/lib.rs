//! The collector: reads the logs of files, containers, pods and the journal, and sends each line once.
//!
//! | module | does |
//! |---|---|
//! | `cli`, `settings`, `agent` | read flags and Promtail's configuration, and start the parts below |
//! | `sources`, `static_targets` | name files or deliver lines, through `intake` |
//! | `files` | follows paths through rotations |
//! | `collect` | runs the stages, and records every step in the `ledger` |
//! | `send` | pushes rows, and reacts to refusals |
//!
//! It links no role of the server, and uses only its public APIs. It must never send a row whose step is not durable, or
//! forget a step whose rows are not acknowledged.

mod agent;
mod cli;
mod collect;
mod connection;
mod convert;
mod files;
mod intake;
mod ledger;
mod metrics;
mod pages;
mod send;
mod settings;
#[cfg(test)]
mod simulation;
mod sources;
mod static_targets;

pub use cli::main;
pub use sources::{fuzz_docker_logs, fuzz_journal, fuzz_syslog};
