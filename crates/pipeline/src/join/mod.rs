//! Stages that join several lines into one entry.

mod framing;
mod multiline;
mod stack_trace;

pub(crate) use framing::{Framing, Runtime};
pub(crate) use multiline::Multiline;
pub(crate) use stack_trace::StackTraces;

/// Entries that a stage holds for one source. It is the default of Promtail's `max_partial_lines`.
const MAX_HELD: usize = 100;
