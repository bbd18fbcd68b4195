//! Turns the stages of a query into operators on the few labels that matter. It never sees a row.

pub(crate) mod condition;
pub(crate) mod line_filter;
pub(crate) mod parser;
pub(crate) mod stages;
