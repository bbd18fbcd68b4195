//! Tests of the public API: the same requests against every type of store, and faulty stores, networks and settings.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod backends;
mod catalog;
mod conformance;
mod disk_cache;
mod faults;
mod harness;
mod requests;
mod s3;
mod versions;
