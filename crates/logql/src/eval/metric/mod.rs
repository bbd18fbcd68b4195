//! Evaluates metric queries: makes samples from rows, series from the samples of a window, and computes with
//! the series.

mod leg;
mod plan;
mod program;
mod range_query;
mod sampler;
mod samples;
mod scan;

use std::sync::Arc;

use larch_types::Timestamp;

use crate::ast::MetricExpr;
use crate::budget::{Memory, QueryBudget};
use crate::eval::{CountedRows, EvalError, EvalLimits, InputRow, LabelSet, MetricAnswer, Steps};
use crate::facts::Division;
use crate::stage::Row;
use leg::LegSeries;
use plan::Leaf;
pub use program::MetricProgram;
pub use range_query::RangeQuery;
pub use sampler::{Sampler, SeriesLabels};
use scan::RangeScan;

/// The evaluation of a metric query. Add all rows, then call `finish`.
#[derive(Debug)]
pub struct MetricEvaluation {
    program: MetricProgram,
    scans: Vec<RangeScan>,
    legs: Vec<LegSeries>,
    now: Timestamp,
    memory: Memory,
    passed: u64,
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

    /// Evaluates a divided query. Takes the results of the legs instead of rows.
    pub fn of_division(
        division: &Division<'_>,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        let roots: Vec<&MetricExpr> = division.legs.iter().map(|leg| leg.root).collect();
        let legs = division.legs.iter().map(LegSeries::new).collect();
        let program = MetricProgram::with_legs(division.expr, steps, limits, &roots)?;
        Self::of(program, legs, steps, now, limits)
    }

    fn of(
        program: MetricProgram,
        legs: Vec<LegSeries>,
        steps: Steps,
        now: Timestamp,
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        let mut scans = Vec::with_capacity(program.ranges().len());
        for range in program.ranges() {
            scans.push(RangeScan::new(range, steps)?);
        }
        Ok(Self { program, scans, legs, now, memory: Memory::new(limits.max_memory), passed: 0 })
    }

    /// Also counts the memory in a shared budget.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.memory = Memory::of(budget);
        self
    }

    /// Adds points of one series of a leg, from one of its parts and shards. Unknown legs are ignored.
    pub fn add_leg_series(
        &mut self,
        leg: usize,
        labels: LabelSet,
        points: impl IntoIterator<Item = (Timestamp, f64)>,
    ) -> Result<(), EvalError> {
        match self.legs.get_mut(leg) {
            Some(leg) => leg.add(labels, points, &mut self.memory),
            None => Ok(()),
        }
    }

    /// Adds rows of any streams and times. Rows outside the query are skipped.
    pub fn add<'r>(&mut self, rows: impl IntoIterator<Item = InputRow<'r>>) -> Result<(), EvalError> {
        let mut work = Row::within(self.now, self.memory.budget());
        for row in rows {
            for scan in &mut self.scans {
                let has_passed = scan.add(&row, &mut work, &mut self.memory)?;
                self.passed += u64::from(has_passed);
            }
        }
        Ok(())
    }

    /// Adds rows that were only counted. Call it only for queries that [`countable`](crate::countable)
    /// accepts. Rows that are counted with one timestamp must all be in the same windows as that timestamp.
    pub fn add_counted(&mut self, rows: &CountedRows<'_>) -> Result<(), EvalError> {
        let mut work = Row::within(self.now, self.memory.budget());
        for scan in &mut self.scans {
            self.passed += scan.add_counted(rows, &mut work, &mut self.memory)?;
        }
        Ok(())
    }

    /// The number of samples, over all ranges.
    pub fn passed(&self) -> u64 {
        self.passed
    }

    pub fn finish(self) -> Result<MetricAnswer, EvalError> {
        // This call is never cancelled, so it always returns a result.
        let answer = self.finish_while(|| true)?;
        Ok(answer.unwrap_or_else(|| MetricAnswer::Matrix(Vec::new())))
    }

    /// Like `finish`, but returns `None` if `go_on` returns false. `go_on` is called before every step.
    /// There may be thousands of steps.
    pub fn finish_while(mut self, go_on: impl FnMut() -> bool) -> Result<Option<MetricAnswer>, EvalError> {
        for scan in &mut self.scans {
            scan.seal();
        }
        for leg in &mut self.legs {
            leg.finish();
        }
        let (scans, legs) = (&mut self.scans, &mut self.legs);
        let mut series = |leaf, time| match leaf {
            Leaf::Range(place) => scans[place].evaluate(time),
            Leaf::Leg(place) => Ok(legs[place].at(time)),
        };
        self.program.finish_leaves(&mut series, &mut self.memory, go_on)
    }
}
