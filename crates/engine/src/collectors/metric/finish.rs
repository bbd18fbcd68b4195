//! Merges the accumulators of all threads and computes the answer of a metric query.

use larch_logql::{EvalError, Memory, MetricAnswer, Point};
use larch_types::Timestamp;

use super::accumulator::{ContestedSample, MetricAccumulator, RangeAccumulator, UniqueSample};
use super::counts::StepCounts;
use super::query::MetricQuery;
use super::range::{Accumulation, RangePlan};
use super::range_result::{Points, RangeResult, Samples};
use super::values::StepValues;
use crate::scan::streams::StreamTable;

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
            results.push(prepare(plan, parts, &ranks, Memory::of(&self.budget)));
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

fn prepare(plan: &RangePlan, parts: Vec<RangeAccumulator>, ranks: &[u32], memory: Memory) -> RangeResult {
    let RangeAccumulator { series, rows, bytes, mut points, mut values, contested, .. } = merge(parts);
    let samples = match plan.accumulation {
        Accumulation::Rows | Accumulation::LineBytes => Samples::Counts { rows, bytes },
        Accumulation::Values => {
            values.resize_with(series.len(), StepValues::default);
            for (values, contested) in values.iter_mut().zip(deduplicate(contested, ranks, series.len())) {
                for sample in contested {
                    if let Some((step, _)) = plan.windows.steps_at(sample.time).steps {
                        values.push(step, sample.value);
                    }
                }
            }
            Samples::Values(values)
        }
        Accumulation::Points => {
            points.resize_with(series.len(), Vec::new);
            let both = points.into_iter().zip(deduplicate(contested, ranks, series.len()));
            let sorted = both.map(|(unique, contested)| sort_points(unique, contested, ranks));
            Samples::Points(sorted.map(|all| Points { all, from: 0, to: 0 }).collect())
        }
    };
    RangeResult::new(plan, series, samples, memory)
}

/// Merges the accumulators of all threads. Each thread numbers its series differently, so series are
/// renumbered.
pub(crate) fn merge(mut parts: Vec<RangeAccumulator>) -> RangeAccumulator {
    parts.sort_by_key(|part| std::cmp::Reverse(part.series.len()));
    let mut parts = parts.into_iter();
    let mut all = parts.next().unwrap_or_default();
    all.flush_pending();
    for mut one in parts {
        one.flush_pending();
        let RangeAccumulator { series, rows, bytes, points, values, contested, samples, .. } = one;
        all.series.reserve(series.len());
        let numbers: Vec<u32> =
            (0..series.len() as u32).map(|one| all.series.find_or_add(series.key(one)).number).collect();
        merge_by_series(&mut all.rows, rows, &numbers, StepCounts::merge);
        merge_by_series(&mut all.bytes, bytes, &numbers, StepCounts::merge);
        merge_by_series(&mut all.points, points, &numbers, |all, one| all.extend(one));
        merge_by_series(&mut all.values, values, &numbers, StepValues::merge);
        let renumbered =
            contested.into_iter().map(|one| ContestedSample { series: numbers[one.series as usize], ..one });
        all.contested.extend(renumbered);
        all.samples += samples;
    }
    all
}

/// `numbers` maps the series numbers of `part` to those of `all`.
fn merge_by_series<T: Default>(all: &mut Vec<T>, part: Vec<T>, numbers: &[u32], add: impl Fn(&mut T, T)) {
    for (number, one) in part.into_iter().enumerate() {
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
