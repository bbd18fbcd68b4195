//! Evaluates groups of rules at their times.

mod prepare;
mod rule;
mod slot;
mod task;

pub(crate) use prepare::prepare;
pub(crate) use task::start;
