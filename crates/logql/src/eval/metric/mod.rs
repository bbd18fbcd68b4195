//! Evaluates metric queries: makes samples from rows, series from the samples of a window, and computes with
//! the series.

mod plan;
mod program;
mod range_query;
mod sampler;
mod samples;
mod scan;
mod simplify;
mod subquery;

use std::sync::Arc;

use larch_types::Timestamp;

use crate::analysis::SplitQuery;
use crate::ast::MetricExpr;
use crate::budget::{Memory, QueryBudget};
use crate::eval::{EvalError, EvalLimits, InputRow, LabelSet, MetricAnswer, Steps};
use crate::stage::Row;
use plan::Leaf;
pub use program::MetricProgram;
pub use range_query::{RangeQuery, Summary};
pub use sampler::{Sampler, SeriesLabels};
use scan::RangeScan;
use subquery::SubquerySeries;

/// The evaluation of a metric query. Add all rows, then call `finish`.
#[derive(Debug)]
pub struct MetricEvaluation {
    program: MetricProgram,
    scans: Vec<RangeScan>,
    subqueries: Vec<SubquerySeries>,
    now: Timestamp,
    memory: Memory,
}

impl MetricEvaluation {
    /// Refuses invalid queries before any row is read. `now` is the time that templates see.
    pub fn new(
        expr: &MetricExpr,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        Self::of(MetricProgram::new(expr, steps, limits)?, Vec::new(), steps, now, limits)
    }

    /// Evaluates a split query. Takes the results of the subqueries instead of rows.
    pub fn of_split(
        split: &SplitQuery<'_>,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        let roots: Vec<&MetricExpr> = split.subqueries.iter().map(|subquery| subquery.root).collect();
        let subqueries = split.subqueries.iter().map(SubquerySeries::new).collect();
        let program = MetricProgram::with_subqueries(split.expr, steps, limits, &roots)?;
        Self::of(program, subqueries, steps, now, limits)
    }

    fn of(
        program: MetricProgram,
        subqueries: Vec<SubquerySeries>,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        let mut scans = Vec::with_capacity(program.ranges().len());
        for range in program.ranges() {
            scans.push(RangeScan::new(range, steps)?);
        }
        Ok(Self { program, scans, subqueries, now, memory: Memory::new(limits.max_memory) })
    }

    /// Also counts the memory in a shared budget.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.memory = Memory::of(budget);
        self
    }

    /// Adds points of one series of a subquery, from one of its parts and shards. Unknown subqueries are ignored.
    pub fn add_subquery_series(
        &mut self,
        subquery: usize,
        labels: LabelSet,
        points: impl IntoIterator<Item = (Timestamp, f64)>,
    ) -> Result<(), EvalError> {
        match self.subqueries.get_mut(subquery) {
            Some(subquery) => subquery.add(labels, points, &mut self.memory),
            None => Ok(()),
        }
    }

    /// Adds rows of any streams and times. Rows outside the query are skipped.
    pub fn add<'r>(&mut self, rows: impl IntoIterator<Item = InputRow<'r>>) -> Result<(), EvalError> {
        let mut work = Row::within(self.now, self.memory.budget());
        for row in rows {
            for scan in &mut self.scans {
                scan.add(&row, &mut work, &mut self.memory)?;
            }
        }
        Ok(())
    }

    pub fn finish(self) -> Result<MetricAnswer, EvalError> {
        // This call is never cancelled, so it always returns a result.
        let answer = self.finish_while(|| true)?;
        Ok(answer.unwrap_or_else(|| MetricAnswer::Matrix(Vec::new())))
    }

    /// Like `finish`, but returns `None` if `go_on` returns false. `go_on` is called before every step.
    /// There may be thousands of steps. Long steps call it too, and then fail with `BudgetError::Stopped`.
    pub fn finish_while(mut self, go_on: impl FnMut() -> bool) -> Result<Option<MetricAnswer>, EvalError> {
        for scan in &mut self.scans {
            scan.finish();
        }
        for subquery in &mut self.subqueries {
            subquery.finish();
        }
        let scans = &mut self.scans;
        let subqueries = &mut self.subqueries;
        let mut series = |leaf, time| match leaf {
            Leaf::Range(place) => scans[place].evaluate(time),
            Leaf::Subquery(place) => Ok(subqueries[place].at(time)),
        };
        self.program.finish_leaves(&mut series, &mut self.memory, go_on)
    }
}
