//! Answers planner calls from segment footers, reading timestamps only where footers are not precise enough.

pub(crate) mod estimate;
mod first_rows;
mod hidden_streams;
pub(crate) mod histogram;
pub(crate) mod labels;
mod open;
pub(crate) mod plan;
