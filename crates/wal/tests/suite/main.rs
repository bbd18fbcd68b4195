//! Tests of the log and its directory through their public interface.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod dir;
mod log;
