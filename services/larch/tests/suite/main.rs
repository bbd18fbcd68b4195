//! Tests of all roles together: in the simulator, and as binaries.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails by panicking")]

mod configuration;
mod configuration_page;
mod history;
mod process;
mod replication;
mod roles;
