//! Tests of LogQL through its public interface.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

mod conformance;
mod evaluation;
mod language;
