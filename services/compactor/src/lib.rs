//! Compactor: merges segments, applies retention and delete requests, deletes objects that no query can need any more, and
//! verifies the others.
//!
//! It must never lose a row that has neither expired nor been deleted, and never delete an object that a live segment,
//! an older catalog view or an archive in progress may still need.

mod compact;
mod deletes;
mod metrics;
mod module;
mod role;
mod settings;
mod status;
mod sweep;
mod verify;

pub use role::{Config, role};
pub use settings::CompactorSettings;

/// Name of the role in `-target` and `/services`.
const NAME: &str = "compactor";
