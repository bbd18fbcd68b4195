//! Reads rows that are not stored in chunks, such as recent rows from ingesters.

use std::borrow::Cow;

use larch_logql::stage::Row;
use larch_logql::{EvalError, Identity, QueryBudget};
use larch_types::Timestamp;

use super::accumulator::{ContestedSample, MetricAccumulator, RangeAccumulator, RowCount, UniqueSample};
use super::outcome::Evaluator;
use super::outcome_key::RowOutcome;
use super::query::MetricQuery;
use super::range::{RangePlan, VolumeLabels};
use crate::scan::chunk_rows::LooseRow;
use crate::scan::dedup::Deduplicator;

impl MetricQuery {
    /// Adds rows to the accumulator, for some of the query's ranges. `rows` must not contain copies of each
    /// other.
    pub fn read_rows(
        &self,
        ranges: &[usize],
        rows: &[LooseRow<'_>],
        accumulator: &mut MetricAccumulator,
        seen: &Deduplicator,
    ) -> Result<(), EvalError> {
        for range in ranges {
            let plan = &self.ranges[*range];
            let kept = if plan.accumulation.keeps_samples() {
                rows.to_vec()
            } else {
                remove_copies(*range as u32, rows, &self.budget, seen)?
            };
            let mut scratch = Row::within(self.now, &self.budget);
            let out = &mut accumulator.ranges[*range];
            for row in &kept {
                if let Some(volume) = &plan.volume {
                    add_to_volume(self.evaluator(*range), volume, row, out)?;
                    continue;
                }
                read_row(plan, row, &mut scratch, out)?;
                out.check_limits(plan, &self.budget)?;
            }
            out.charge(&self.budget)?;
        }
        Ok(())
    }
}

fn remove_copies<'a>(
    range: u32,
    rows: &[LooseRow<'a>],
    budget: &QueryBudget,
    seen: &Deduplicator,
) -> Result<Vec<LooseRow<'a>>, EvalError> {
    let contested = rows.iter().filter(|row| row.is_contested);
    let entered: Vec<(Timestamp, Identity)> =
        contested.map(|row| (row.row.timestamp(), row.row.identity())).collect();
    let mut is_new = seen.enter(range, &entered, budget)?.into_iter();
    let mut kept = Vec::with_capacity(rows.len());
    for row in rows {
        if !row.is_contested || is_new.next().unwrap_or(true) {
            kept.push(*row);
        }
    }
    Ok(kept)
}

fn add_to_volume(
    evaluator: Evaluator<'_>,
    volume: &VolumeLabels,
    loose: &LooseRow<'_>,
    out: &mut RangeAccumulator,
) -> Result<(), EvalError> {
    let Some(steps) = evaluator.plan.windows.steps_at(loose.row.timestamp().nanos()).steps else {
        return Ok(());
    };
    let labels = loose.row.labels.iter().map(|label| (&*label.name, Cow::Borrowed(&*label.value))).collect();
    if let RowOutcome::Sample { series, .. } = evaluator.volume_outcome(volume, labels, out)? {
        let count = RowCount { rows: 1, line_bytes: loose.row.line.len() as u64 };
        out.add_count(evaluator.plan, loose.stream, series, steps, count);
    }
    Ok(())
}

fn read_row<'r>(
    plan: &RangePlan,
    loose: &LooseRow<'r>,
    scratch: &mut Row<'r>,
    out: &mut RangeAccumulator,
) -> Result<(), EvalError> {
    let row = &loose.row;
    let time = loose.row.timestamp();
    let times = plan.windows.steps_at(time.nanos());
    let steps = times.steps;
    if steps.is_none() {
        return Ok(());
    }
    let Some((value, labels)) = plan.sampler.sample(row, scratch)? else { return Ok(()) };
    let series = out.find_or_add_series(&labels);
    let stream = loose.stream;
    if !plan.accumulation.keeps_samples() {
        out.add_counted_row(plan.accumulation, series, steps, value);
    } else if loose.is_contested || loose.is_tied {
        let stamp = row.order.stamp;
        let index = row.order.index;
        let identity = row.identity();
        out.add_contested(ContestedSample { series, stream, time, value, stamp, index, identity });
    } else {
        let sample = UniqueSample { time: time.nanos(), value, stream, place: 0 };
        out.add_sample(plan, series, times, sample);
    }
    Ok(())
}
