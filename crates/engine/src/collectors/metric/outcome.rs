//! Runs the pipeline for one row that stands for many.

use std::borrow::Cow;
use std::sync::Arc;

use larch_logql::stage::Row;
use larch_logql::{EvalError, QueryBudget, SeriesLabels};
use larch_types::{TENANT_LABEL, Timestamp};

use super::accumulator::RangeAccumulator;
use super::outcome_key::{RowKey, RowOutcome};
use super::range::{RangePlan, VolumeLabels};
use crate::scan::streams::{KnownStream, input_row};

/// Runs the pipeline of one range.
#[derive(Clone, Copy)]
pub(crate) struct Evaluator<'a> {
    pub(crate) plan: &'a RangePlan,
    pub(crate) now: Timestamp,
    pub(crate) budget: &'a Arc<QueryBudget>,
}

/// A row without its time and line.
#[derive(Clone, Copy)]
pub(crate) struct RowInput<'r> {
    pub(crate) stream: &'r KnownStream,
    pub(crate) metadata: &'r [(&'r str, &'r str)],
    pub(crate) level: Option<&'r str>,
}

impl Evaluator<'_> {
    /// A hash of the labels of the stream that can change the outcome of a row without an error.
    pub(crate) fn class(self, stream: &KnownStream) -> u128 {
        let omits_values = self.plan.volume.as_ref().is_some_and(|volume| volume.omits_values);
        let names = self.plan.stream_labels();
        if names.is_none() && !omits_values {
            return stream.id.as_u128();
        }
        RowKey::of_stream(stream, |name, value| {
            names.is_none_or(|names| names.contains(name)).then_some(if omits_values { "" } else { value })
        })
    }

    pub(crate) fn evaluate(
        self,
        input: RowInput<'_>,
        out: &mut RangeAccumulator,
    ) -> Result<RowOutcome, EvalError> {
        if let Some(volume) = &self.plan.volume {
            let mut series = SeriesLabels::new();
            input.stream.for_each_label(|name, value| series.push((name, value)));
            return self.volume_outcome(volume, series, out);
        }
        let may_fail = self.plan.may_fail || input.metadata.iter().any(|(name, _)| *name == "__error__");
        let row = input_row(input.stream, Timestamp::EPOCH, &[], input.metadata, input.level);
        let mut scratch = Row::within(self.now, self.budget);
        let outcome = match self.plan.sampler.sample_filtered(&row, &mut scratch)? {
            None => RowOutcome::Dropped,
            Some((_, series)) if may_fail && series.iter().any(|(name, _)| *name == "__error__") => {
                RowOutcome::Failed
            }
            Some((value, series)) => RowOutcome::Sample { series: out.find_or_add_series(&series), value },
        };
        out.check_limits(self.plan, self.budget)?;
        Ok(outcome)
    }

    /// The outcome of the rows of a stream with these labels.
    pub(crate) fn volume_outcome(
        self,
        volume: &VolumeLabels,
        mut labels: SeriesLabels<'_>,
        out: &mut RangeAccumulator,
    ) -> Result<RowOutcome, EvalError> {
        labels.retain(|(name, _)| volume.keeps(name));
        if !volume.required.iter().all(|required| labels.iter().any(|(name, _)| name == required)) {
            return Ok(RowOutcome::Dropped);
        }
        if volume.omits_values {
            labels.iter_mut().for_each(|(_, value)| *value = Cow::Borrowed(""));
        }
        // One series too many is enough for the caller to refuse the volume.
        if out.series.len() > self.plan.max_series {
            return Ok(RowOutcome::Dropped);
        }
        let series = out.find_or_add_series(&labels);
        out.charge_large(self.budget)?;
        Ok(RowOutcome::Sample { series, value: 0.0 })
    }
}

impl VolumeLabels {
    /// Volumes are never grouped by tenant.
    fn keeps(&self, name: &str) -> bool {
        name != TENANT_LABEL && self.names.as_ref().is_none_or(|names| names.contains(name))
    }
}
