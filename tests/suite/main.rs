//! The end-to-end tests. They form one program, because each one more would have to be linked.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

mod access;
mod agent;
mod alerts;
mod attacks;
mod client_calls;
mod clients;
mod cluster;
mod conformance;
mod crash;
mod deletes;
mod demo;
mod endpoints;
mod explain;
mod first_minutes;
mod garbage;
mod grpc_push;
mod inputs;
mod larchctl;
mod losses;
mod metrics;
mod needles;
mod outage;
mod outbound;
mod push_conformance;
mod push_log;
mod roles;
mod shutdown;
#[cfg(feature = "sql")]
mod sql;
mod write_limits;
