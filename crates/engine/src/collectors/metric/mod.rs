//! Metric queries and volumes: counts or samples by series and step.

pub(crate) mod accumulator;
mod chunk;
mod chunk_reader;
pub(crate) mod counted;
mod counts;
mod finish;
mod loose;
mod outcome;
mod outcome_key;
pub(crate) mod query;
pub(crate) mod range;
mod range_result;
mod runs;
mod samples;
mod series;
mod values;
pub(crate) mod volume;
mod windows;
