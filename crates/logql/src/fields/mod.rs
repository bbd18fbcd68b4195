//! Tells an engine how the stages of a query depend on the fields of a line, so that it can read columns instead of lines.
//!
//! In `sum by (route) (rate({…} | json | status >= 500 [5m]))`, the value of `route` is *shown*. That of `status` is only
//! tested, so its *verdict* is all that matters. Rows with the same route and verdict have the same outcome, and the pipeline
//! needs to run for only one of them.

mod label;
mod parser;
mod plan;

pub use label::{NeededLabel, Verdict};
pub use parser::{FieldParser, ParserKind};
pub use plan::FieldPlan;
