//! Commands that read lines and facts about them. They work against a Loki too.

mod around;
mod chart;
pub(crate) mod explain;
pub(crate) mod fields;
pub(crate) mod format;
pub(crate) mod labels;
mod metrics;
mod printer;
pub(crate) mod query;
pub(crate) mod sizes;
pub(crate) mod tail;
