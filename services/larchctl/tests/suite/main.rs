//! Runs the commands of the built `larchctl`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cluster;
mod segment;
mod store;
