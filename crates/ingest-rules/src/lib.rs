//! Applies a tenant's `ingest_rules` to incoming rows: drops or samples them, hides values, and moves labels.
//!
//! The distributor applies the rules, and `larchctl` predicts their effect. The result depends only on the rules, the
//! key, the tenant and the row, so that a retry gives the same row. This crate reads no clock and does no I/O. It must
//! never return a row that it could not search completely, and its errors never quote a row.

mod error;
mod find;
mod fuzz;
mod gate;
mod mask;
mod meter;
mod replace;
mod rule_set;
mod rules;
mod run;
mod sample;
mod selector;
mod unescape;

#[cfg(test)]
mod tests;

pub use error::{InvalidRule, RuleError};
pub use fuzz::fuzz_redact;
pub use mask::without_tags;
pub use rule_set::RuleSet;
pub use rules::IngestRules;
pub use run::{ChangedLabels, ChangedRow, RowAction, RuleCount, RuleRun, SelectedStream};
pub use selector::IncomingRow;
