//! Runs LogQL over chunks of stored rows, column by column.
//!
//! [`MetricQuery`] runs metric queries, [`LogQuery`] runs log queries. The caller builds the query once, then
//! any number of threads read chunks in parallel, each into an accumulator of its own. `finish` merges the
//! accumulators into the answer.
//!
//! A chunk is read in three steps: timestamps select the rows in the time range, line filters search whole
//! pages of lines, and only the remaining rows are decoded and pass through the other stages. Results equal
//! those of the reference evaluator in `larch-logql`, whose stages and arithmetic also run here.
//!
//! This crate does no I/O and reads no clock. Callers fetch the pages.

mod accumulator;
mod by_form;
mod chunk;
mod chunk_rows;
mod counts;
mod dedup;
mod error;
mod filter;
mod finish;
mod form_cache;
mod form_page;
mod form_value;
mod hidden;
mod logs;
mod loose;
mod metadata;
mod outcome_cache;
mod overlap;
mod query;
mod range;
mod series;
mod span;
mod streams;
mod values;
mod windows;

pub use accumulator::MetricAccumulator;
pub use chunk_rows::{ChunkRows, StreamRows};
pub use dedup::Deduplicator;
pub use error::ReadFailure;
pub use hidden::{DeletedRows, HiddenRows, InvalidDelete, RowHider, StreamRules, request_id};
pub use logs::{ChunkPages, LogEntries, LogQuery, Survivors};
pub use loose::LooseRow;
pub use overlap::{ContestedTimes, Coverage, Overlaps};
pub use query::MetricQuery;
pub use range::ColumnSet;
pub use streams::{KnownStream, StreamTable};
