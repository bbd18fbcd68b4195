//! Access to planned chunks: their pages, the units in which they are fetched, and push stamps on demand.

mod reader;
mod received;
mod ties;
mod units;

pub(crate) use reader::{ChunkPlace, Pages, Reader, invalid_plan};
pub(crate) use received::ReceivedPages;
pub(crate) use ties::{LateStamps, LateTie};
pub(crate) use units::{PlannedUnits, ReadUnit, check_format, group_chunks, is_unit_full};
