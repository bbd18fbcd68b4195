//! The stages that a collector applies to log lines: Promtail's `pipeline_stages`, the framing of container runtimes, and
//! the joining of stack traces.
//!
//! A job has one [`Pipeline`], and each of its sources has a [`Runner`]. The crate does no I/O, reads no clock and draws no
//! random numbers. The same calls on a runner give the same rows, also across [`Runner::save`] and [`Runner::restore`]. The
//! agent relies on this when it replays lines after a crash.

mod counters;
mod entry;
mod fields;
mod fuzz;
mod join;
mod keys;
mod pattern;
mod pipeline;
mod runner;
mod saved;
mod stage;
mod stages;
mod stream;
mod time;
mod trace;

pub use counters::Counters;
pub use entry::{Line, Row};
pub use fuzz::fuzz_pipeline;
pub use pipeline::{Options, Pipeline};
pub use runner::Runner;
pub use saved::DamagedState;
pub use stream::Stream;
