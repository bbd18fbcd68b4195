//! A row of which only a few labels are known. An engine that keeps labels in columns runs a single stage on it, and reads
//! back what has changed.

use std::sync::Arc;

use larch_types::Timestamp;

use crate::budget::{BudgetError, QueryBudget};
use crate::stage::error::ErrorName;
use crate::stage::labels::{LabelState, SCAN_MAX};
use crate::stage::pipeline::CompiledStage;
use crate::stage::row::Row;
use crate::watch::record_evaluation;

/// Methods name a label by its index among the names.
#[derive(Debug)]
pub struct PartialRow {
    row: Row<'static>,
    labels: usize,
    /// Values from this offset on were written by the last stage.
    written_from: usize,
}

impl PartialRow {
    pub const MAX_LABELS: usize = SCAN_MAX;

    /// The names must differ, and be at most [`PartialRow::MAX_LABELS`].
    pub fn new(names: &[String], now: Timestamp, budget: &Arc<QueryBudget>) -> Self {
        let mut row = Row::within(now, budget);
        row.labels.declare(names);
        Self { row, labels: names.len(), written_from: 0 }
    }

    /// Starts a row without an error. Its labels have empty values.
    pub fn load(&mut self, states: &[LabelState], line: &[u8]) {
        self.row.labels.restore(&states[..self.labels]);
        self.row.line.replace(|_, out| {
            out.extend_from_slice(line);
            true
        });
    }

    pub fn set_value(&mut self, label: usize, value: &[u8]) {
        self.row.labels.restore_value(label, value);
    }

    /// The stage must be no filter, and must not read the time of the row.
    pub fn run(&mut self, stage: &CompiledStage) -> Result<(), BudgetError> {
        record_evaluation(self.row.line());
        self.written_from = self.row.labels.end_restoring();
        stage.run(&mut self.row);
        self.row.may_continue();
        self.row.check()
    }

    pub fn state(&self, label: usize) -> LabelState {
        self.row.labels.state(label)
    }

    /// The value of a label, if the stage has set it.
    pub fn written(&self, label: usize) -> Option<&[u8]> {
        self.row.labels.value_from(label, self.written_from)
    }

    pub fn line(&self) -> &[u8] {
        self.row.line()
    }

    pub fn error(&self) -> Option<ErrorName> {
        let error = self.row.labels.error()?;
        ErrorName::ALL.into_iter().find(|name| name.as_str().as_bytes() == error)
    }
}
