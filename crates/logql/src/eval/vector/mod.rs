//! Operators on the series at one time.

mod aggregate;
mod budget;
mod matching;
mod order;
mod replace;
mod scalar;

pub(crate) use aggregate::aggregate;
pub(crate) use budget::OperatorBudget;
pub(crate) use matching::combine;
pub(crate) use order::{SortDirection, sort, top};
pub(crate) use replace::Replace;
pub(crate) use scalar::with_literal;

use crate::eval::Sample;

/// The series at one time.
pub(crate) type Vector = Vec<Sample>;
