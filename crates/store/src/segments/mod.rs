//! Reads footers and pages of stored segments through caches, and plans queries.
//!
//! Segments are immutable, so cached data never becomes stale. Planners read footers and turn them into plans
//! ([`Overlap`]). Queriers fetch the pages that a plan ([`PlannedSegment`]) names. [`StreamSelection`] and
//! [`Needles`] select streams and lines, also for ingesters.
//!
//! [`PlannedSegment`]: larch_proto::PlannedSegment

mod bound;
mod counting;
mod day_index;
mod day_update;
mod entry;
mod error;
mod estimate;
mod needles;
mod plan;
mod possible;
mod reader;
mod selection;

pub use bound::CacheBound;
pub use counting::SegmentCounter;
pub use day_index::{DayIndexError, DayIndexes, MAX_UNINDEXED_SEGMENTS};
pub use day_update::{DayIndexChange, update_day_index};
pub use entry::{entry_of, partition_of, plain_entry_of};
pub use error::SegmentError;
pub use estimate::estimate_rows;
pub use needles::{Needles, needle_groups, query_label_needles};
pub use plan::Overlap;
pub use possible::{PossibleChunks, SelectedRows, possible_chunks};
pub use reader::{FetchedPages, Segments};
pub use selection::{
    CompileError, StreamIndex, StreamSelection, filter_may_match, filter_streams, is_costly,
};
