//! Evaluates one range aggregation: selects rows, collects their samples, and evaluates its windows.

use std::sync::Arc;

use larch_types::{Span, Timestamp};

use super::RangeQuery;
use super::sampler::Sampler;
use super::samples::{RawSample, SampledSeries, Samples};
use crate::ast::RangeOp;
use crate::budget::Memory;
use crate::eval::range::{Window, evaluate};
use crate::eval::streams::Streams;
use crate::eval::vector::Vector;
use crate::eval::{EvalError, InputRow, LabelSet, Sample, Steps};
use crate::stage::Row;

#[derive(Debug)]
pub(crate) struct RangeScan {
    op: RangeOp,
    /// Used by `quantile_over_time` only.
    quantile: f64,
    range: Span,
    offset: Span,
    steps: Steps,
    /// The labels of the result of `absent_over_time`.
    absent: Arc<LabelSet>,
    streams: Streams,
    sampler: Sampler,
    samples: Samples,
    series: Vec<SampledSeries>,
}

impl RangeScan {
    pub(crate) fn new(query: &RangeQuery, steps: Steps) -> Result<Self, EvalError> {
        let aggregation = &query.aggregation;
        let matchers = &aggregation.range.log.matchers;
        Ok(Self {
            op: aggregation.op,
            quantile: aggregation.quantile.unwrap_or(f64::NAN),
            range: aggregation.range.range,
            offset: aggregation.range.offset,
            steps,
            absent: Arc::new(query.absent_labels()),
            streams: Streams::new(matchers)?,
            sampler: Sampler::new(query)?,
            samples: Samples::default(),
            series: Vec::new(),
        })
    }

    /// Adds the sample of a row if the row is in a window and passes the pipeline.
    pub(crate) fn add<'r>(
        &mut self,
        row: &InputRow<'r>,
        work: &mut Row<'r>,
        memory: &mut Memory,
    ) -> Result<(), EvalError> {
        if !self.is_seen(row.timestamp()) {
            return Ok(());
        }
        let Some(stream) = self.streams.place(row, memory)? else { return Ok(()) };
        let Some((value, labels)) = self.sampler.sample(row, work)? else { return Ok(()) };
        let sample = RawSample {
            time: row.timestamp(),
            value,
            stream,
            index: row.order.index,
            stamp: row.order.stamp,
            identity: row.identity(),
        };
        self.samples.add(&labels, &[sample], memory)?;
        Ok(())
    }

    /// Sorts the samples. Call it after all rows were added.
    pub(crate) fn finish(&mut self) {
        self.series = std::mem::take(&mut self.samples).into_series(&self.streams.ranks());
    }

    /// Returns the series at a time. Times must not decrease.
    pub(crate) fn evaluate(&mut self, time: Timestamp) -> Result<Vector, EvalError> {
        let end = time.minus(self.offset);
        let start = end.minus(self.range);
        let mut out = Vector::new();
        let mut is_absent = true;
        for series in &mut self.series {
            series.advance(start, end);
            let points = series.in_window();
            if points.is_empty() {
                continue;
            }
            is_absent = false;
            series.labels.refuse_error()?;
            let sum = self.sampler.counts_wholes().then(|| series.whole_sum());
            let window = Window { points, sum, end, range: self.range };
            if let Some(value) = evaluate(self.op, self.quantile, window) {
                out.push(Sample { labels: series.labels.clone(), value });
            }
        }
        if self.op == RangeOp::AbsentOverTime && is_absent {
            out.push(Sample { labels: self.absent.clone(), value: 1.0 });
        }
        Ok(out)
    }

    /// Whether the time is in the window of a step. Checks the first step that is not before the time,
    /// because its window starts first.
    fn is_seen(&self, time: Timestamp) -> bool {
        let wide = |time: Timestamp| i128::from(time.nanos());
        let start = wide(self.steps.start());
        let end = wide(self.steps.end());
        let needed = wide(time) + i128::from(self.offset.nanos());
        let step = if needed <= start {
            start
        } else if self.steps.is_instant() {
            return false;
        } else {
            let step = i128::from(self.steps.step().nanos());
            start + (needed - start + step - 1) / step * step
        };
        step <= end && step - needed < i128::from(self.range.nanos())
    }
}
