//! Tests of the query-frontend through its HTTP API and its work queue.

mod answers;
mod caching;
mod harness;
mod limits;
mod pieces;
mod policies;
mod queueing;
mod recorded;
mod requests;
mod splits;
mod streaming;
