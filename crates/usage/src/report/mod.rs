//! Reports on the usage of all processes.

mod error;
mod queries;
mod read;
mod selection;
mod sums;

pub(crate) use error::ReportError;
pub(crate) use queries::CostliestQueries;
pub(crate) use read::{Reader, Report};
pub(crate) use selection::Selection;
pub(crate) use sums::Sums;
