//! Counts the rows whose lines a query had to rebuild from their columns, which takes most of the time of a slow query.

use std::collections::BTreeMap;

/// Users read these texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum RebuildReason {
    #[error("the series keep all labels of a parser; aggregate them with `by`")]
    AllLabels,
    #[error(
        "a stage needs whole rows: `unpack`, or a template or filter that reads the time, the error or all labels"
    )]
    Stage,
    #[error("a parser or template reads lines that are not stored in its format")]
    Parser,
    #[error("they have an error, and so keep all their labels; drop them with `| __error__=\"\"`")]
    Error,
    #[error("their chunk has too many kinds of rows, or too large values")]
    Chunk,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RebuiltRows(BTreeMap<RebuildReason, u64>);

impl RebuiltRows {
    pub fn total(&self) -> u64 {
        self.0.values().sum()
    }

    pub fn by_reason(&self) -> impl Iterator<Item = (RebuildReason, u64)> {
        self.0.iter().map(|(reason, rows)| (*reason, *rows))
    }

    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(reason, rows)| self.add(*reason, *rows as usize));
    }

    pub(crate) fn add(&mut self, reason: RebuildReason, rows: usize) {
        if rows > 0 {
            *self.0.entry(reason).or_default() += rows as u64;
        }
    }
}
