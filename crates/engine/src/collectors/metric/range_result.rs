//! Evaluates one range step by step. A step visits only the series that have samples in its window, and labels are made only
//! for the series that the operators need.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_logql::{
    EvalError, Grouping, LabelSet, Memory, Point, RangeOp, Sample, SampleWindow, Summary, evaluate_window,
    quantile_of,
};
use larch_types::Timestamp;

use super::counts::StepCounts;
use super::range::RangePlan;
use super::series::{SeriesTable, project};
use super::values::StepValues;

/// The memory of a set of labels in addition to [`LabelSet::bytes`].
const LABELS_BYTES: usize = 64;

pub(super) struct RangeResult {
    series: LabelledSeries,
    samples: Samples,
    /// The series that have no sample before some step, by that step.
    waiting: BTreeMap<u32, Vec<u32>>,
    /// For [`Summary::Count`]: the series of the result, and the one that counts each series of the range.
    counters: Option<(LabelledSeries, Vec<u32>)>,
    memory: Memory,
}

/// Lists are by series. They may be shorter if the last series have no samples.
pub(super) enum Samples {
    Counts { rows: Vec<StepCounts>, bytes: Vec<StepCounts> },
    Values(Vec<StepValues>),
    Points(Vec<Points>),
}

/// Sorted by time. The current window is `all[from..to]`.
pub(super) struct Points {
    pub(super) all: Vec<Point>,
    pub(super) from: usize,
    pub(super) to: usize,
}

struct LabelledSeries {
    table: SeriesTable,
    /// By series. Both are filled on demand.
    labels: Vec<Option<Arc<LabelSet>>>,
    ranks: Vec<u32>,
}

/// A series with samples in the window of the current step.
#[derive(Clone, Copy)]
struct Active {
    series: u32,
    value: f64,
}

impl RangeResult {
    pub(super) fn new(plan: &RangePlan, table: SeriesTable, samples: Samples, memory: Memory) -> Self {
        let counters = match &plan.summary {
            Some(Summary::Count { by }) => Some(find_counters(&table, by)),
            _ => None,
        };
        let waiting = BTreeMap::from([(0, (0..samples.len() as u32).collect())]);
        Self { series: LabelledSeries::new(table), samples, waiting, counters, memory }
    }

    /// Steps must increase from call to call.
    pub(super) fn evaluate(
        &mut self,
        plan: &RangePlan,
        step: u32,
        time: Timestamp,
    ) -> Result<Vec<Sample>, EvalError> {
        let mut active = self.find_active(plan, step, time.minus(plan.offset));
        let has_errors = self.refuse_errors(&active)?;
        if plan.op == RangeOp::AbsentOverTime {
            return Ok(Vec::from_iter(
                active.is_empty().then(|| Sample { labels: Arc::clone(&plan.absent), value: 1.0 }),
            ));
        }
        if let Some((counters, of_series)) = &mut self.counters {
            if let Some(grouping) = plan.grouping.as_ref().filter(|_| has_errors) {
                keep_one_of_each_group(&mut active, &self.series.table, grouping);
            }
            return counters.samples(count(&active, of_series), &mut self.memory);
        }
        if let Some(Summary::Top { count, is_descending }) = plan.summary
            && !has_errors
            && count < active.len()
        {
            let table = &self.series.table;
            let signed = |one: &Active| if is_descending { -one.value } else { one.value };
            active.select_nth_unstable_by(count, |left, right| {
                let by_value = signed(left).partial_cmp(&signed(right));
                let by_value = by_value.unwrap_or_else(|| left.value.is_nan().cmp(&right.value.is_nan()));
                by_value.then_with(|| table.key(left.series).cmp(table.key(right.series)))
            });
            active.truncate(count);
        }
        self.series.samples(active, &mut self.memory)
    }

    fn find_active(&mut self, plan: &RangePlan, step: u32, end: Timestamp) -> Vec<Active> {
        let mut active = Vec::new();
        let mut at_next_step = Vec::new();
        while let Some(due) = self.waiting.first_entry().filter(|due| *due.key() <= step) {
            for series in due.remove() {
                let (value, next) = self.samples.evaluate(series as usize, plan, step, end);
                active.extend(value.map(|value| Active { series, value }));
                match next {
                    Some(next) if next > step + 1 => self.waiting.entry(next).or_default().push(series),
                    Some(_) => at_next_step.push(series),
                    None => {}
                }
            }
        }
        self.waiting.entry(step + 1).or_default().append(&mut at_next_step);
        active
    }

    /// Fails for the first series with an error that the query does not expect. Returns whether there are others.
    fn refuse_errors(&mut self, active: &[Active]) -> Result<bool, EvalError> {
        let table = &self.series.table;
        if table.with_errors.is_empty() {
            return Ok(false);
        }
        let mut failed: Vec<u32> = active.iter().map(|one| one.series).collect();
        failed.retain(|series| table.with_errors.binary_search(series).is_ok());
        failed.sort_by_key(|series| table.key(*series));
        for series in &failed {
            self.series.labels(*series, &mut self.memory)?.refuse_error()?;
        }
        Ok(!failed.is_empty())
    }
}

fn find_counters(series: &SeriesTable, by: &Grouping) -> (LabelledSeries, Vec<u32>) {
    let mut counters = SeriesTable::default();
    let mut of_series = vec![0; series.len()];
    let mut key = Vec::new();
    if by.labels.is_empty() {
        counters.find_or_add(&key);
    } else {
        for (number, counter) in (0..).zip(&mut of_series) {
            project(series.key(number), &by.labels, &mut key);
            *counter = counters.find_or_add(&key).number;
        }
    }
    (LabelledSeries::new(counters), of_series)
}

/// A series with an error has all labels of its rows, so several can be in one group.
fn keep_one_of_each_group(active: &mut Vec<Active>, series: &SeriesTable, grouping: &Grouping) {
    let mut groups = SeriesTable::default();
    let mut key = Vec::new();
    active.retain(|one| {
        project(series.key(one.series), &grouping.labels, &mut key);
        groups.find_or_add(&key).new_bytes > 0
    });
}

fn count(active: &[Active], counter_of: &[u32]) -> Vec<Active> {
    let mut counters: Vec<u32> = active.iter().map(|one| counter_of[one.series as usize]).collect();
    counters.sort_unstable();
    counters.chunk_by(u32::eq).map(|same| Active { series: same[0], value: same.len() as f64 }).collect()
}

impl LabelledSeries {
    const fn new(table: SeriesTable) -> Self {
        Self { table, labels: Vec::new(), ranks: Vec::new() }
    }

    /// Sorted by labels.
    fn samples(&mut self, mut active: Vec<Active>, memory: &mut Memory) -> Result<Vec<Sample>, EvalError> {
        // Sorting all series once pays if a step has a good part of them.
        const SERIES_PER_ACTIVE: usize = 16;
        if self.ranks.is_empty() && active.len() * SERIES_PER_ACTIVE >= self.table.len() {
            let mut order: Vec<u32> = (0..self.table.len() as u32).collect();
            order.sort_unstable_by_key(|series| self.table.key(*series));
            self.ranks = vec![0; order.len()];
            (0..).zip(order).for_each(|(rank, series)| self.ranks[series as usize] = rank);
        }
        if self.ranks.is_empty() {
            active.sort_unstable_by_key(|one| self.table.key(one.series));
        } else {
            active.sort_unstable_by_key(|one| self.ranks[one.series as usize]);
        }
        let mut samples = Vec::with_capacity(active.len());
        for Active { series, value } in active {
            samples.push(Sample { labels: self.labels(series, memory)?, value });
        }
        Ok(samples)
    }

    fn labels(&mut self, series: u32, memory: &mut Memory) -> Result<Arc<LabelSet>, EvalError> {
        self.labels.resize(self.table.len(), None);
        if let Some(known) = &self.labels[series as usize] {
            return Ok(Arc::clone(known));
        }
        let labels = self.table.labels(series);
        memory.take(labels.bytes() + LABELS_BYTES)?;
        Ok(Arc::clone(self.labels[series as usize].insert(Arc::new(labels))))
    }
}

impl Samples {
    fn len(&self) -> usize {
        match self {
            Self::Counts { rows, .. } => rows.len(),
            Self::Values(values) => values.len(),
            Self::Points(points) => points.len(),
        }
    }

    /// The value of a series, if its window has samples, and a step before which it has no more.
    #[inline]
    fn evaluate(
        &mut self,
        series: usize,
        plan: &RangePlan,
        step: u32,
        end: Timestamp,
    ) -> (Option<f64>, Option<u32>) {
        match self {
            Self::Counts { rows, bytes } => {
                let count = rows[series].at(step);
                // Counts are far below 2^53, so the conversion is exact.
                let total = match plan.op {
                    RangeOp::BytesOverTime | RangeOp::BytesRate => bytes[series].at(step) as f64,
                    _ => count as f64,
                };
                let is_rate = matches!(plan.op, RangeOp::Rate | RangeOp::BytesRate);
                let value = if is_rate { total / plan.range.as_secs_f64() } else { total };
                ((count > 0).then_some(value), rows[series].next_step(step))
            }
            Self::Values(values) => {
                let value = quantile_of(plan.quantile, &mut values[series].take(step));
                (value, values[series].next_step(step))
            }
            Self::Points(points) => {
                let Points { all, from, to } = &mut points[series];
                let start = end.minus(plan.range);
                while all.get(*to).is_some_and(|point| point.time <= end) {
                    *to += 1;
                }
                while *from < *to && all[*from].time <= start {
                    *from += 1;
                }
                let window = SampleWindow { points: &all[*from..*to], sum: None, end, range: plan.range };
                let first_step = |point: &Point| {
                    plan.windows.steps_at(point.time.nanos()).steps.map_or(0, |steps| steps.0)
                };
                let next = if from < to { Some(step + 1) } else { all.get(*to).map(first_step) };
                let value = match plan.op {
                    RangeOp::AbsentOverTime => (from < to).then_some(1.0),
                    op => evaluate_window(op, plan.quantile, window),
                };
                (value, next)
            }
        }
    }
}
