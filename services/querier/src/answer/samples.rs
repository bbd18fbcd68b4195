//! Sends samples of metric queries in parts.

use std::collections::BTreeMap;

use larch_logql::{EvalError, LabelSet, MetricAnswer, Steps};
use larch_proto::{ResultPart, SampleSeries};
use larch_rpc::CallError;
use larch_types::{ErrorKind, Span, Timestamp};

use super::output::{Output, to_pairs};
use crate::rows::to_call_error;

/// Sends the result of an evaluation, which has no answer if the query was cancelled.
pub(super) async fn send_answer(
    result: Result<Option<MetricAnswer>, EvalError>,
    steps: Steps,
    output: &Output,
) -> Result<(), CallError> {
    let answer = result.map_err(|error| to_call_error(&error))?;
    let answer = answer.ok_or_else(|| CallError::new(ErrorKind::Cancelled, "the query was cancelled"))?;
    send(to_series(answer, steps), output).await
}

/// Keeps the order of the answer, because a query can sort it.
fn to_series(answer: MetricAnswer, steps: Steps) -> Vec<SampleSeries> {
    let single = |labels: &LabelSet, value: f64| SampleSeries {
        labels: to_pairs(labels),
        steps: vec![0],
        values: vec![value],
        remainders: Vec::new(),
    };
    match answer {
        MetricAnswer::Scalar(value) => vec![single(&LabelSet::default(), value)],
        MetricAnswer::Vector(samples) => {
            samples.iter().map(|sample| single(&sample.labels, sample.value)).collect()
        }
        MetricAnswer::Matrix(matrix) => {
            let mut all = Vec::with_capacity(matrix.len());
            for series in matrix {
                all.extend(number_points(&series.labels, &series.points, steps.start(), steps.step()));
            }
            all
        }
    }
}

/// Replaces the times of points by the numbers of their steps.
///
/// Series that got equal labels arrive as one series with several points for a step. The second points of all
/// steps form a series of their own, the third points another one: `[(10 s, 1), (10 s, 2), (20 s, 3)]` gives
/// `[1, 3]` and `[2]`.
fn number_points(
    labels: &LabelSet,
    points: &[(Timestamp, f64)],
    start: Timestamp,
    step: Span,
) -> Vec<SampleSeries> {
    let mut layers: BTreeMap<usize, SampleSeries> = BTreeMap::new();
    let mut layer = 0;
    let mut last = None;
    for (time, value) in points {
        layer = if last == Some(*time) { layer + 1 } else { 0 };
        last = Some(*time);
        // A query has at most 100,000 steps.
        let number = (time.since(start).nanos() / step.nanos().max(1)) as u32;
        let series = layers.entry(layer).or_default();
        series.steps.push(number);
        series.values.push(*value);
    }
    let mut all: Vec<SampleSeries> = layers.into_values().collect();
    for series in &mut all {
        series.labels = to_pairs(labels);
    }
    all
}

/// Never splits a series: it has at most 100,000 points, which fit into a message.
pub(super) async fn send(series: Vec<SampleSeries>, output: &Output) -> Result<(), CallError> {
    output.send_list(series, |one| (1 + one.steps.len(), 0), ResultPart::Samples).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_points_of_a_step_make_a_series_of_their_own() {
        let at = Timestamp::from_secs;
        let points =
            [(at(10), 1.0), (at(10), 2.0), (at(30), 3.0), (at(40), 4.0), (at(40), 5.0), (at(40), 6.0)];
        let labels = LabelSet::from_pairs([("a", "1")]);
        let series = number_points(&labels, &points, at(10), Span::from_secs(10));
        let series: Vec<_> = series.iter().map(|one| (one.steps.clone(), one.values.clone())).collect();
        assert_eq!(
            series,
            [(vec![0, 2, 3], vec![1.0, 3.0, 4.0]), (vec![0, 3], vec![2.0, 5.0]), (vec![3], vec![6.0])]
        );
    }
}
