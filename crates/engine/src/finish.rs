//! Merges the accumulators of all threads and computes the answer of a metric query.

use std::sync::Arc;

use larch_logql::{
    EvalError, LabelSet, Memory, MetricAnswer, Point, RangeOp, Sample, SampleWindow, evaluate_window,
    quantile_of,
};
use larch_types::Timestamp;

use crate::accumulator::{ContestedSample, MetricAccumulator, RangeAccumulator, UniqueSample};
use crate::counts::{CountReader, StepCounts};
use crate::query::MetricQuery;
use crate::range::{Accumulation, RangePlan};
use crate::streams::StreamTable;
use crate::values::{StepValues, ValueReader};

impl MetricQuery {
    /// Computes the answer. Returns `None` once `goes_on` returns false.
    pub fn finish(
        &self,
        accumulators: Vec<MetricAccumulator>,
        streams: &StreamTable,
        goes_on: impl FnMut() -> bool,
    ) -> Result<Option<MetricAnswer>, EvalError> {
        // Only samples have an order.
        let keeps_samples = self.ranges.iter().any(|plan| plan.accumulation.keeps_samples());
        let ranks = if keeps_samples { streams.ranks() } else { Vec::new() };
        let mut by_range: Vec<Vec<RangeAccumulator>> = self.ranges.iter().map(|_| Vec::new()).collect();
        for one in accumulators {
            for (of_range, range) in by_range.iter_mut().zip(one.ranges) {
                of_range.push(range);
            }
        }
        let mut results = Vec::with_capacity(by_range.len());
        for (plan, parts) in self.ranges.iter().zip(by_range) {
            results.push(RangeResult::new(plan, parts, &ranks));
        }
        let mut memory = Memory::of(&self.budget);
        self.program.finish_while(
            &mut |range, time| results[range].evaluate(&self.ranges[range], self.step_of(time), time),
            &mut memory,
            goes_on,
        )
    }

    fn step_of(&self, time: Timestamp) -> u32 {
        // A query has at most 100 000 steps.
        (time.since(self.steps.start()).nanos() / self.steps.step().nanos().max(1)) as u32
    }
}

/// The merged samples of one range aggregation, evaluated step by step.
struct RangeResult {
    /// Sorted by labels.
    series: Vec<SeriesResult>,
}

struct SeriesResult {
    labels: Arc<LabelSet>,
    samples: Samples,
}

enum Samples {
    Counts {
        rows: CountReader,
        bytes: CountReader,
    },
    Values(ValueReader),
    /// Sorted by time. The current window is `points[from..to]`.
    Points {
        points: Vec<Point>,
        from: usize,
        to: usize,
    },
}

impl RangeResult {
    fn new(plan: &RangePlan, parts: Vec<RangeAccumulator>, ranks: &[u32]) -> Self {
        let all = merge(parts);
        let RangeAccumulator { series, rows, bytes, points, values, contested, .. } = all;
        let contested = deduplicate(contested, ranks, series.len());
        let mut values = values.into_iter();
        let mut rows = rows.into_iter();
        let mut bytes = bytes.into_iter();
        let mut points = points.into_iter();
        let mut contested = contested.into_iter();
        let mut results = Vec::with_capacity(series.len());
        for labels in series.into_labels() {
            let samples = if plan.accumulation == Accumulation::Points {
                let unique = points.next().unwrap_or_default();
                let points = sort_points(unique, contested.next().unwrap_or_default(), ranks);
                Samples::Points { points, from: 0, to: 0 }
            } else if plan.accumulation == Accumulation::Values {
                let mut values = values.next().unwrap_or_default();
                for sample in contested.next().unwrap_or_default() {
                    if let Some((step, _)) = plan.windows.steps_at(sample.time).steps {
                        values.push(step, sample.value);
                    }
                }
                Samples::Values(values.reader())
            } else {
                let rows = rows.next().unwrap_or_default().reader();
                Samples::Counts { rows, bytes: bytes.next().unwrap_or_default().reader() }
            };
            results.push(SeriesResult { labels: Arc::new(labels), samples });
        }
        results.sort_by_cached_key(|series| (sort_prefix(&series.labels), Arc::clone(&series.labels)));
        Self { series: results }
    }

    /// Steps must increase from call to call.
    fn evaluate(&mut self, plan: &RangePlan, step: u32, time: Timestamp) -> Result<Vec<Sample>, EvalError> {
        let end = time.minus(plan.offset);
        let mut out = Vec::new();
        let mut is_absent = true;
        for series in &mut self.series {
            let WindowResult { has_samples, value } = series.samples.evaluate(plan, step, end);
            if !has_samples {
                continue;
            }
            is_absent = false;
            series.labels.refuse_error()?;
            if let Some(value) = value {
                out.push(Sample { labels: Arc::clone(&series.labels), value });
            }
        }
        if plan.op == RangeOp::AbsentOverTime && is_absent {
            out.push(Sample { labels: Arc::clone(&plan.absent), value: 1.0 });
        }
        Ok(out)
    }
}

/// The first bytes of the first label, as numbers that sort like the labels. They decide most comparisons without
/// following a pointer.
fn sort_prefix(labels: &LabelSet) -> [u64; 4] {
    let mut prefix = [[0; 8]; 4];
    if let Some(label) = labels.iter().next() {
        let text = label.name.bytes().chain([0]).chain(label.value.bytes());
        prefix.as_flattened_mut().iter_mut().zip(text).for_each(|(to, byte)| *to = byte);
    }
    prefix.map(u64::from_be_bytes)
}

/// The result of the range function for one series and step.
struct WindowResult {
    has_samples: bool,
    value: Option<f64>,
}

impl Samples {
    fn evaluate(&mut self, plan: &RangePlan, step: u32, end: Timestamp) -> WindowResult {
        match self {
            Self::Counts { rows, bytes } => {
                let rows = rows.at(step);
                let bytes = bytes.at(step);
                // Counts are far below 2^53, so the conversion is exact.
                let value = match plan.op {
                    RangeOp::CountOverTime => Some(rows as f64),
                    RangeOp::Rate => Some(rows as f64 / plan.range.as_secs_f64()),
                    RangeOp::BytesOverTime => Some(bytes as f64),
                    RangeOp::BytesRate => Some(bytes as f64 / plan.range.as_secs_f64()),
                    _ => None,
                };
                WindowResult { has_samples: rows > 0, value }
            }
            Self::Values(values) => {
                let mut values = values.at(step);
                WindowResult {
                    has_samples: !values.is_empty(),
                    value: quantile_of(plan.quantile, &mut values),
                }
            }
            Self::Points { points, from, to } => {
                let start = end.minus(plan.range);
                while points.get(*to).is_some_and(|point| point.time <= end) {
                    *to += 1;
                }
                while *from < *to && points[*from].time <= start {
                    *from += 1;
                }
                let points = &points[*from..*to];
                let window = SampleWindow { points, sum: None, end, range: plan.range };
                WindowResult {
                    has_samples: !points.is_empty(),
                    value: evaluate_window(plan.op, plan.quantile, window),
                }
            }
        }
    }
}

/// Merges the accumulators of all threads. Each thread numbers its series differently, so series are
/// renumbered.
pub(crate) fn merge(parts: Vec<RangeAccumulator>) -> RangeAccumulator {
    let mut parts = parts.into_iter();
    let mut all = parts.next().unwrap_or_default();
    all.flush_pending();
    for mut one in parts {
        one.flush_pending();
        let RangeAccumulator { series, rows, bytes, points, values, contested, samples, .. } = one;
        let mut numbers = Vec::with_capacity(series.len());
        for labels in series.into_labels() {
            numbers.push(all.series.find_or_add_set(labels).number);
        }
        merge_by_series(&mut all.rows, rows, &numbers, StepCounts::merge);
        merge_by_series(&mut all.bytes, bytes, &numbers, StepCounts::merge);
        merge_by_series(&mut all.points, points, &numbers, |all, one| all.extend_from_slice(one));
        merge_by_series(&mut all.values, values, &numbers, StepValues::merge);
        let renumbered =
            contested.into_iter().map(|one| ContestedSample { series: numbers[one.series as usize], ..one });
        all.contested.extend(renumbered);
        all.samples += samples;
    }
    all
}

/// `numbers` maps the series numbers of `part` to those of `all`.
fn merge_by_series<T: Default>(all: &mut Vec<T>, part: Vec<T>, numbers: &[u32], add: impl Fn(&mut T, &T)) {
    for (number, one) in part.iter().enumerate() {
        let number = numbers[number] as usize;
        if all.len() <= number {
            all.resize_with(number + 1, T::default);
        }
        add(&mut all[number], one);
    }
}

/// Removes copies of rows and returns the remaining samples by series, in the order of their rows.
fn deduplicate(mut contested: Vec<ContestedSample>, ranks: &[u32], series: usize) -> Vec<Vec<UniqueSample>> {
    let mut out: Vec<Vec<UniqueSample>> = (0..series).map(|_| Vec::new()).collect();
    let rank = |sample: &ContestedSample| ranks[sample.stream as usize];
    // The copy that was pushed first remains.
    contested.sort_unstable_by_key(|sample| {
        (sample.series, sample.time, rank(sample), sample.identity, sample.stamp, sample.index)
    });
    contested.dedup_by_key(|sample| (sample.series, sample.time, sample.stream, sample.identity));
    contested.sort_unstable_by_key(|sample| {
        (sample.series, sample.time, rank(sample), sample.stamp, sample.index, sample.identity)
    });
    for sample in contested {
        let ContestedSample { series, stream, time, value, .. } = sample;
        out[series as usize].push(UniqueSample { time: time.nanos(), value, stream, place: 0 });
    }
    out
}

/// Sorts samples by time, then by stream, then by push.
///
/// The rows of one stream and time are either all contested or all unique. So a stable sort keeps the order
/// of pushes that `deduplicate` established.
fn sort_points(
    mut samples: Vec<UniqueSample>,
    mut contested: Vec<UniqueSample>,
    ranks: &[u32],
) -> Vec<Point> {
    samples.append(&mut contested);
    samples.sort_by_key(|sample| (sample.time, ranks[sample.stream as usize], sample.place));
    let point =
        |sample: &UniqueSample| Point { time: Timestamp::from_nanos(sample.time), value: sample.value };
    samples.iter().map(point).collect()
}
