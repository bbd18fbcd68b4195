//! Memory and cancellation of the operators. They copy labels, and `label_replace` and `group_left` can add megabytes
//! to each series.

use std::sync::Arc;

use crate::budget::{BudgetError, Memory, QueryBudget};
use crate::eval::{LabelSet, Sample};

/// Labels are counted only above this size. Most queries stay below it.
const UNCOUNTED_BYTES: usize = 64 << 10;

/// Work between two checks for cancellation, in copied bytes or compared names. It takes a few milliseconds.
const WORK_BETWEEN_CHECKS: usize = 1 << 20;

pub(crate) struct OperatorBudget<'a> {
    /// Keeps the peak of `held`, so that later steps need not ask the shared pool again.
    memory: Memory,
    /// Bytes of the labels that the operators of this step have made and may still hold.
    held: usize,
    unchecked_work: usize,
    go_on: &'a mut dyn FnMut() -> bool,
}

impl<'a> OperatorBudget<'a> {
    pub(crate) fn new(budget: &Arc<QueryBudget>, go_on: &'a mut dyn FnMut() -> bool) -> Self {
        Self { memory: Memory::of(budget), held: 0, unchecked_work: 0, go_on }
    }

    pub(crate) fn goes_on(&mut self) -> bool {
        (self.go_on)()
    }

    pub(crate) fn begin_step(&mut self) {
        self.held = 0;
    }

    /// Fails soon after the query was stopped.
    pub(super) fn spend(&mut self, work: usize) -> Result<(), BudgetError> {
        self.unchecked_work = self.unchecked_work.saturating_add(work);
        if self.unchecked_work < WORK_BETWEEN_CHECKS {
            return Ok(());
        }
        self.unchecked_work = 0;
        if self.goes_on() { self.memory.budget().check() } else { Err(BudgetError::Stopped) }
    }

    /// Counts labels that an operator has made.
    pub(super) fn hold(&mut self, labels: &LabelSet) -> Result<(), BudgetError> {
        let bytes = labels.bytes();
        self.held += bytes;
        let counted = self.memory.used() as usize + UNCOUNTED_BYTES;
        if self.held > counted {
            self.memory.take(self.held - counted)?;
        }
        self.spend(bytes)
    }

    /// Releases the operands and keys of an operator. `earlier` is the memory of the vectors that wait for later
    /// operators. Returns it together with that of the result.
    pub(crate) fn end_operator(&mut self, earlier: usize, result: &[Sample]) -> usize {
        if self.held > earlier + UNCOUNTED_BYTES {
            // Shared labels belong to a range or a subquery, which has counted them.
            let made = result.iter().filter(|sample| Arc::strong_count(&sample.labels) == 1);
            self.held = earlier + made.map(|sample| sample.labels.bytes()).sum::<usize>();
        }
        self.held
    }
}
