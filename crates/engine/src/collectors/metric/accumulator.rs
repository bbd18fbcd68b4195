//! The partial result of one thread: counts or samples by series.

use larch_logql::{EvalError, Identity, QueryBudget, RangeOp, SeriesLabels};
use larch_types::{PushStamp, Timestamp};

use super::counts::StepCounts;
use super::outcome_key::{RowKey, RowOutcome};
use super::range::{Accumulation, RangePlan};
use super::series::{SeriesEntry, SeriesTable, push_label};
use super::values::StepValues;
use super::windows::StepRange;
use crate::operators::marked::Readings;
use crate::scan::rebuilt::RebuiltRows;

/// The partial result of one thread for a [`crate::MetricQuery`].
#[derive(Debug)]
pub struct MetricAccumulator {
    pub(crate) ranges: Vec<RangeAccumulator>,
}

/// The partial result for one range aggregation. Lists are indexed by series number.
#[derive(Debug, Default)]
pub(crate) struct RangeAccumulator {
    pub(crate) series: SeriesTable,
    /// Rows in the window of each step.
    pub(crate) rows: Vec<StepCounts>,
    /// Bytes of the lines of these rows.
    pub(crate) bytes: Vec<StepCounts>,
    pub(crate) points: Vec<Vec<UniqueSample>>,
    pub(crate) values: Vec<StepValues>,
    pending: PendingRows,
    /// Samples of rows that may have copies. Of all series.
    pub(crate) contested: Vec<ContestedSample>,
    /// Only for volumes: whether a stream has rows, by `KnownStream::place`.
    pub(crate) has_rows: Vec<bool>,
    /// Scratch buffers. All counts are 0 between chunks.
    pub(crate) run_counts: Vec<RowCount>,
    key: Vec<u8>,
    /// See [`crate::MetricQuery::has_unexpected_error`].
    pub(crate) has_unexpected_error: bool,
    /// The outcomes that earlier chunks have found. Looking one up saves a run of the pipeline.
    outcomes: foldhash::HashMap<RowKey, RowOutcome>,
    max_outcomes: usize,
    pub(crate) readings: Readings,
    pub(crate) rebuilt: RebuiltRows,
    pub(crate) samples: u64,
    /// Approximate memory in use.
    used_bytes: u64,
    /// The part of `used_bytes` that was taken from the query's budget.
    charged_bytes: u64,
}

/// For all ranges of a query. With this many, the known outcomes take about 4 MB and are forgotten.
const MAX_OUTCOMES: usize = 1 << 16;

/// Memory is taken from the shared budget in steps of this size, because threads contend for it.
const CHARGE_STEP: u64 = 64 << 10;

/// Rows that fall into the windows of the same steps and are not in `rows` yet. Adjacent rows mostly have the
/// same steps, so batching them saves updates.
#[derive(Debug, Default)]
struct PendingRows {
    /// First and last step, both inclusive.
    steps: (u32, u32),
    /// By series.
    counts: Vec<u64>,
    /// The series with a count above 0.
    counted: Vec<u32>,
}

/// Several rows, and the bytes of their lines if the range needs them.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RowCount {
    pub(crate) rows: u64,
    pub(crate) line_bytes: u64,
}

/// A sample of a row without copies.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct UniqueSample {
    pub(crate) time: i64,
    pub(crate) value: f64,
    /// `KnownStream::place` of the stream.
    pub(crate) stream: u32,
    /// [`crate::ChunkRows::place`]. It orders rows with the same stream and time.
    pub(crate) place: u32,
}

/// A sample of a row that may have copies, with the data to find them and to put them in order.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct ContestedSample {
    pub(crate) series: u32,
    pub(crate) stream: u32,
    pub(crate) time: Timestamp,
    pub(crate) value: f64,
    pub(crate) stamp: PushStamp,
    pub(crate) index: u32,
    pub(crate) identity: Identity,
}

impl MetricAccumulator {
    pub(crate) fn new(ranges: usize) -> Self {
        let new = |_| RangeAccumulator {
            max_outcomes: MAX_OUTCOMES / ranges,
            readings: Readings::new(ranges),
            ..Default::default()
        };
        Self { ranges: (0..ranges).map(new).collect() }
    }

    /// Samples of all ranges. A row counts once for each range that it is in.
    pub fn sample_count(&self) -> u64 {
        self.ranges.iter().map(|range| range.samples).sum()
    }

    /// Rows of chunks whose lines had to be rebuilt.
    pub fn rebuilt_rows(&self) -> RebuiltRows {
        let mut all = RebuiltRows::default();
        self.ranges.iter().for_each(|range| all.merge(&range.rebuilt));
        all
    }
}

impl RangeAccumulator {
    /// The outcome of all rows with this key.
    #[inline]
    pub(crate) fn outcome(
        &mut self,
        key: RowKey,
        evaluate: impl FnOnce(&mut Self) -> Result<RowOutcome, EvalError>,
    ) -> Result<RowOutcome, EvalError> {
        if let Some(known) = self.outcomes.get(&key) {
            return Ok(*known);
        }
        let outcome = evaluate(self)?;
        if self.outcomes.len() >= self.max_outcomes {
            self.outcomes.clear();
        }
        self.outcomes.insert(key, outcome);
        Ok(outcome)
    }

    /// Returns the number of the series with these labels, which is added if it is new.
    pub(crate) fn find_or_add_series(&mut self, labels: &SeriesLabels<'_>) -> u32 {
        let mut key = std::mem::take(&mut self.key);
        key.clear();
        labels.iter().for_each(|(name, value)| push_label(&mut key, name, value));
        let number = self.find_or_add_key(&key);
        self.key = key;
        number
    }

    pub(crate) fn find_or_add_key(&mut self, key: &[u8]) -> u32 {
        let SeriesEntry { number, new_bytes } = self.series.find_or_add(key);
        self.used_bytes += new_bytes as u64;
        number
    }

    /// Enforces the limits on series and memory. Call it after each row that may have added a series.
    pub(crate) fn check_limits(&mut self, plan: &RangePlan, budget: &QueryBudget) -> Result<(), EvalError> {
        // Series with an error do not count: they fail the query or are dropped.
        if self.series.len() - self.series.with_errors.len() > plan.max_series {
            return Err(EvalError::TooManySeries(plan.max_series));
        }
        self.charge_large(budget)
    }

    /// Like `charge`, once enough memory has been allocated.
    pub(crate) fn charge_large(&mut self, budget: &QueryBudget) -> Result<(), EvalError> {
        if self.used_bytes - self.charged_bytes >= CHARGE_STEP { self.charge(budget) } else { Ok(()) }
    }

    /// Takes the memory allocated since the last call from the budget.
    pub(crate) fn charge(&mut self, budget: &QueryBudget) -> Result<(), EvalError> {
        budget.take(self.used_bytes - self.charged_bytes)?;
        self.charged_bytes = self.used_bytes;
        Ok(())
    }

    /// Counts rows of one stream in the windows of these steps, both inclusive.
    pub(crate) fn add_count(
        &mut self,
        plan: &RangePlan,
        stream: u32,
        series: u32,
        steps: (u32, u32),
        count: RowCount,
    ) {
        self.add_rows(series, Some(steps), count.rows);
        if plan.accumulation == Accumulation::LineBytes {
            self.add_bytes(series, Some(steps), count.line_bytes);
        }
        if plan.volume.is_some() {
            *entry(&mut self.has_rows, stream) = true;
        }
    }

    /// Counts rows in the windows of these steps, both inclusive.
    pub(crate) fn add_rows(&mut self, series: u32, steps: Option<(u32, u32)>, rows: u64) {
        let Some(steps) = steps else { return };
        self.samples += rows;
        let allocated = entry(&mut self.rows, series).add(steps, rows);
        self.used_bytes += allocated as u64;
    }

    fn add_bytes(&mut self, series: u32, steps: Option<(u32, u32)>, bytes: u64) {
        let Some(steps) = steps else { return };
        let allocated = entry(&mut self.bytes, series).add(steps, bytes);
        self.used_bytes += allocated as u64;
    }

    /// Like `add_rows` for one row, but batched in `pending`.
    fn add_row(&mut self, series: u32, steps: Option<(u32, u32)>) {
        let Some(steps) = steps else { return };
        if self.pending.steps != steps {
            self.flush_pending();
            self.pending.steps = steps;
        }
        self.samples += 1;
        let count = entry(&mut self.pending.counts, series);
        if *count == 0 {
            self.pending.counted.push(series);
        }
        *count += 1;
    }

    /// Must run before `rows` is read.
    pub(crate) fn flush_pending(&mut self) {
        let mut counted = std::mem::take(&mut self.pending.counted);
        for series in counted.drain(..) {
            let rows = std::mem::take(&mut self.pending.counts[series as usize]);
            let allocated = entry(&mut self.rows, series).add(self.pending.steps, rows);
            self.used_bytes += allocated as u64;
        }
        self.pending.counted = counted;
    }

    /// `times` is that of the sample.
    #[inline]
    pub(crate) fn add_sample(
        &mut self,
        plan: &RangePlan,
        series: u32,
        times: StepRange,
        sample: UniqueSample,
    ) {
        self.samples += 1;
        if plan.accumulation == Accumulation::Values {
            if let Some((step, _)) = times.steps {
                self.used_bytes += size_of::<f64>() as u64;
                entry(&mut self.values, series).push(step, sample.value);
            }
            return;
        }
        let points = entry(&mut self.points, series);
        // Of two samples in the same windows, only one can be their maximum or minimum.
        if matches!(plan.op, RangeOp::MaxOverTime | RangeOp::MinOverTime)
            && let Some(last) = points.last_mut().filter(|last| times.is_valid_at(last.time))
            // The order of rows decides between 0 and -0.
            && (last.value != 0.0 || sample.value != 0.0 || last.value.to_bits() == sample.value.to_bits())
        {
            let is_better = if plan.op == RangeOp::MaxOverTime {
                sample.value > last.value
            } else {
                sample.value < last.value
            };
            if is_better || last.value.is_nan() || (sample.value == last.value && sample.time < last.time) {
                *last = sample;
            }
            return;
        }
        self.used_bytes += size_of::<UniqueSample>() as u64;
        points.push(sample);
    }

    pub(crate) fn add_contested(&mut self, sample: ContestedSample) {
        self.samples += 1;
        self.used_bytes += size_of::<ContestedSample>() as u64;
        self.contested.push(sample);
    }

    /// Counts one row, and the bytes of its line if the range needs them.
    pub(crate) fn add_counted_row(
        &mut self,
        accumulation: Accumulation,
        series: u32,
        steps: Option<(u32, u32)>,
        value: f64,
    ) {
        self.add_row(series, steps);
        if accumulation == Accumulation::LineBytes {
            // The value is the length of the line, a whole number.
            self.add_bytes(series, steps, value as u64);
        }
    }
}

/// Returns the entry of a series. Grows the list if necessary.
fn entry<T: Default>(list: &mut Vec<T>, series: u32) -> &mut T {
    let series = series as usize;
    if list.len() <= series {
        list.resize_with(series + 1, T::default);
    }
    &mut list[series]
}
