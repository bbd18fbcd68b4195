//! Finds, reads and merges the rows of a query.
//!
//! Ingesters are asked first, then a planner for the stored segments. In this order a row that is flushed
//! meanwhile is found at least once. Copies of a row are merged into one.

mod budget;
mod chunks;
mod context;
mod hide;
mod merge;
mod open;
mod planner;
mod reads;
mod row;
mod source;
mod statistics;
mod stored;
mod stream;
mod tenants;
mod warnings;

pub(crate) use budget::{Budget, to_call_error};
pub(crate) use chunks::{ChunkPlace, Pages, Reader, check_format, invalid_plan, is_unit_full};
pub(crate) use context::{OPEN_AT_ONCE, QueryContext};
pub(crate) use hide::Expiry;
pub(crate) use merge::{MergedRows, refuse_bytes};
pub(crate) use open::{AnswerHead, OpenRows, OpenSources, ReadAnswer, ReadSources, TenantSegments};
pub(crate) use planner::{ask_planner, explain_missing_segment, fetch_plan, needs_new_plan, plan_scope};
pub(crate) use reads::{RangeRead, Read, log_needles, log_read, metric_reads};
pub(crate) use row::{InputRows, QueryRow};
pub(crate) use source::rows_of_batch;
pub(crate) use statistics::{RowTotals, SegmentTotals, nanos};
pub(crate) use stream::{Stream, Streams, identify, invalid_stream};
pub(crate) use tenants::{is_visible, rename_tenant_label};
pub(crate) use warnings::Warnings;
