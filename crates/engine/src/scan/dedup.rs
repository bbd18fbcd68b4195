//! Finds copies of rows that several sources return.

use std::collections::HashSet;

use larch_logql::{EvalError, Identity, InputRow, QueryBudget};
use larch_types::Timestamp;
use parking_lot::Mutex;

/// The rows that a query has counted so far. All threads of the query share it. It contains only
/// contested rows: those that another source may have too.
#[derive(Debug, Default)]
pub struct Deduplicator(Mutex<HashSet<(u32, Timestamp, Identity)>>);

/// Approximate memory per entry. The table grows by doubling and is at most 7/8 full.
const ENTRY_BYTES: u64 = 64;

impl Deduplicator {
    /// Adds rows, and returns for each whether it is new in the range.
    pub(crate) fn enter(
        &self,
        range: u32,
        rows: &[(Timestamp, Identity)],
        budget: &QueryBudget,
    ) -> Result<Vec<bool>, EvalError> {
        let mut known = self.0.lock();
        let is_new: Vec<bool> =
            rows.iter().map(|(time, identity)| known.insert((range, *time, *identity))).collect();
        drop(known);
        budget.take(is_new.iter().filter(|is_new| **is_new).count() as u64 * ENTRY_BYTES)?;
        Ok(is_new)
    }

    /// Like [`Deduplicator::enter`], for queries without ranges.
    pub(crate) fn enter_rows(
        &self,
        rows: &[InputRow<'_>],
        budget: &QueryBudget,
    ) -> Result<Vec<bool>, EvalError> {
        let identities: Vec<_> = rows.iter().map(|row| (row.timestamp(), row.identity())).collect();
        self.enter(0, &identities, budget)
    }
}
