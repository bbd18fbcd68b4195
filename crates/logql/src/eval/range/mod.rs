//! Computes the value of a range aggregation from the samples of a window.

mod average;
mod counter;
mod extremes;
mod quantile;
mod spread;

use larch_types::{Span, Timestamp};

pub use quantile::quantile_of;

use crate::ast::RangeOp;

/// A sample.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Point {
    pub time: Timestamp,
    pub value: f64,
}

/// The samples of one series in (`end` − `range`, `end`], sorted by time.
#[derive(Debug, Clone, Copy)]
pub struct Window<'a> {
    pub points: &'a [Point],
    /// The sum of the values, if it is known.
    pub sum: Option<f64>,
    pub end: Timestamp,
    pub range: Span,
}

/// Returns `None` if the window is empty. Only `quantile_over_time` reads `quantile`.
pub fn evaluate(op: RangeOp, quantile: f64, window: Window<'_>) -> Option<f64> {
    let first = window.points.first()?;
    let last = window.points.last()?;
    let seconds = window.range.as_secs_f64();
    Some(match op {
        RangeOp::CountOverTime => window.points.len() as f64,
        RangeOp::BytesOverTime | RangeOp::SumOverTime => sum(window),
        // A counted row has the value 1.
        RangeOp::Rate | RangeOp::BytesRate => sum(window) / seconds,
        RangeOp::RateCounter => counter::rate(window),
        RangeOp::AvgOverTime => average::mean(window.points),
        RangeOp::MinOverTime => extremes::min(window.points),
        RangeOp::MaxOverTime => extremes::max(window.points),
        RangeOp::StdvarOverTime => spread::variance(window.points),
        RangeOp::StddevOverTime => spread::variance(window.points).sqrt(),
        RangeOp::QuantileOverTime => quantile::quantile(quantile, window.points),
        RangeOp::FirstOverTime => first.value,
        RangeOp::LastOverTime => last.value,
        // The caller evaluates it, because it depends on the windows of all series.
        RangeOp::AbsentOverTime => return None,
    })
}

fn sum(window: Window<'_>) -> f64 {
    window.sum.unwrap_or_else(|| window.points.iter().map(|point| point.value).sum())
}

#[cfg(test)]
mod tests;
