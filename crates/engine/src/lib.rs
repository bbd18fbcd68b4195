//! Runs LogQL over chunks of stored rows, column by column.
//!
//! [`MetricQuery`] runs metric queries, [`LogQuery`] runs log queries. The caller builds the query once, then
//! any number of threads read chunks in parallel, each into an accumulator of its own. The query then merges
//! the accumulators into the answer.
//!
//! | folder | does |
//! |---|---|
//! | `plan` | turns the stages into operators on the labels that the query needs |
//! | `scan` | finds the rows of a chunk in the time range, and the pages to fetch |
//! | `operators` | filters and parses these rows in their columns |
//! | `collectors` | makes the answer from the rows that are left |
//!
//! Results equal those of the reference evaluator in `larch-logql`, whose stages and arithmetic also run here. It is also the
//! last resort: rows that the operators cannot decide are rebuilt, and pass through its pipeline one by one.
//!
//! A metric query that needs no lines takes the cheapest exact source: counts of histograms
//! ([`MetricQuery::add_counted`]), sizes in the index ([`MetricQuery::read_index`]), or the columns of times, lengths,
//! levels and metadata ([`MetricQuery::read_chunk`]). [`Volumes`] are the result of such a query. Where sources overlap,
//! [`TieFinder`] compares their times, so that only rows with equal times need their lines to find copies.
//!
//! [`FieldQuery`] counts the fields of the rows that a log query selects, and their most frequent values.
//!
//! [`TableQuery`] returns the columns that an SQL statement names, of rows or of groups.
//!
//! [`PatternQuery`] mines the patterns of lines.
//!
//! This crate does no I/O and reads no clock. Callers fetch the pages.
//!
//! The example reads rows that are not in a chunk yet. [`LogQuery::survivors`] and
//! [`LogQuery::read_survivors`] read a chunk into the same partial result.
//!
//! ```
//! use larch_engine::LogQuery;
//! use larch_logql::{Direction, EvalLimits, InputRow, LogParams, parse_log};
//! use larch_types::{ByteSize, Labels, PushStamp, RowOrder, Span, StreamId, Timestamp};
//!
//! let start = Timestamp::EPOCH;
//! let end = Timestamp::from_secs(60);
//! let direction = Direction::Backward;
//! let params = LogParams { start, end, direction, limit: 1, interval: Span::ZERO, now: end };
//! let limits = EvalLimits { max_series: 0, max_range: None, max_memory: ByteSize::mib(1) };
//! let query = LogQuery::new(&parse_log(r#"{app="shop"} |= "error""#)?, params, &limits)?;
//!
//! let labels = Labels::from_pairs([("app", "shop")])?;
//! let mut entries = query.entries();
//! for (second, line) in [(10, "old error"), (20, "new error"), (30, "fine")] {
//!     let order = RowOrder { timestamp: Timestamp::from_secs(second), stamp: PushStamp(0), index: 0 };
//!     let stream = StreamId::of(&labels);
//!     let line = line.as_bytes();
//!     let row = InputRow { stream, labels: &labels, order, line, metadata: &[], level: None };
//!     query.read_rows([row], &mut entries)?;
//! }
//!
//! let rows = query.merge(vec![entries])?.finish();
//! assert_eq!(&*rows[0].line, b"new error");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod collectors;
mod operators;
mod plan;
mod scan;

pub use collectors::fields::{CountedField, FieldCounter, FieldCounts, FieldQuery};
pub use collectors::logs::{ChunkPages, LogEntries, LogQuery, Survivors};
pub use collectors::metric::accumulator::MetricAccumulator;
pub use collectors::metric::counted::CountedRows;
pub use collectors::metric::query::MetricQuery;
pub use collectors::metric::range::VolumeLabels;
pub use collectors::metric::volume::{Bucket, Volume, Volumes};
pub use collectors::patterns::{Pattern, PatternCounts, PatternQuery};
pub use collectors::table::{PartialTable, TableQuery, parse_filter, table_selection};
pub use operators::label_needles::{LabelNeedles, NeedlePages};
pub use scan::chunk_rows::{ChunkRows, LooseRow, StreamRows};
pub use scan::column_set::ColumnSet;
pub use scan::dedup::Deduplicator;
pub use scan::error::ReadFailure;
pub use scan::hidden::{DeletedRows, HiddenRows, InvalidDelete, RowHider, StreamVisibility, request_id};
pub use scan::overlap::{ContestedTimes, Coverage, Overlaps};
pub use scan::rebuilt::{RebuildReason, RebuiltRows};
pub use scan::streams::{KnownStream, StreamLabels, StreamTable};
pub use scan::ties::TieFinder;
