//! Tests of pipelines through their public interface.

#![expect(clippy::unwrap_used, reason = "a helper may fail its test")]

mod configurations;
mod joining;
mod problems;
mod source;
mod stages;
mod state;
