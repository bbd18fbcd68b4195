//! The catalog: lists the segments of each tenant, one partition at a time.
//!
//! A partition consists of two sets that only grow, *added* and *removed* segments. A segment is live if it was added
//! and not removed. Facts are small objects with unique names, each written once. Their order does not matter, nor does
//! reading one late or twice, so no clock, generation or lock is needed. A snapshot is a cache that summarizes other
//! facts.
//!
//! `format` encodes facts and `sets` combines them, both without IO. `view` reads and caches partitions, and `write`
//! announces segments. `named_adds`, `last_adds` and `missing` detect deleted facts.

mod entry_format;
mod fact;
mod find;
mod format;
mod last_adds;
mod missing;
mod moment;
mod named_adds;
mod sets;
#[cfg(test)]
mod testing;
mod view;
mod wire;
mod write;

pub use fact::{Fact, FactBody};
pub(crate) use format::fact_length;
pub use format::{MAX_FACT_BYTES, fuzz_fact};
pub(crate) use named_adds::NamedAdds;
pub use sets::{CatalogSets, Input, Removal};
pub use view::{Catalog, CatalogError, DayView, MAX_UNFOLDED, MAX_VIEW_AGE, REFRESH_VIEW_AFTER};
pub use wire::DecodeError;
pub use write::{EMBED_BELOW_BYTES, LATEST_FACT, NewSegment, SegmentPlace, embedding_add};
