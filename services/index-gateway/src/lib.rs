//! Index gateway: finds the segments and chunks that queriers must read.
//!
//! It reads the catalog, footers, filters and timestamps. It reads lines only to tell whether a delete request hides all
//! rows of a stream. It must never omit a chunk that could contain a matching row, and never plan from a catalog view
//! that is older than allowed: it refreshes the view or fails.

mod day_index;
mod deletes;
mod failure;
mod live;
mod metrics;
mod module;
mod partition_queue;
mod planner;
mod read;
mod reader;
mod refresh;
mod role;
mod selection;
mod snapshots;

#[cfg(test)]
mod tests;

pub use role::role;

/// Name of the role in `-target` and `/services`.
const NAME: &str = "index-gateway";
