//! Volumes: rows and bytes by labels of streams, in buckets of time. They run as metric queries with one range.

use std::collections::BTreeSet;

use larch_logql::{EvalError, EvalLimits, LabelNeed, LabelSet, Steps, parse_metric};
use larch_types::{Span, Timestamp};

use super::accumulator::{MetricAccumulator, RangeAccumulator};
use super::finish::merge;
use super::query::MetricQuery;
use super::range::VolumeLabels;
use super::windows::Windows;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volumes {
    /// In no particular order. There may be more than the limit on series, and the volumes are incomplete then.
    pub series: Vec<Volume>,
    /// Number of streams with a row in any series.
    pub streams: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    pub labels: LabelSet,
    /// The buckets with rows, ascending.
    pub buckets: Vec<Bucket>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bucket {
    /// Bucket 0 has the start of the time range.
    pub number: u32,
    pub rows: u64,
    pub line_bytes: u64,
}

impl MetricQuery {
    /// Buckets start at multiples of `width` since 1970. Zero means a single bucket. The time range excludes its end.
    pub fn of_volumes(
        labels: VolumeLabels,
        width: Span,
        range: (Timestamp, Timestamp),
        limits: &EvalLimits,
    ) -> Result<Self, EvalError> {
        // The caller selects the streams, and the windows and labels are replaced.
        let expr = parse_metric(r#"bytes_over_time({any="stream"}[1s])"#)?;
        let limits = EvalLimits { max_range: None, ..*limits };
        let mut query = Self::new(&expr, Steps::at(range.1), range.1, &limits)?;
        for plan in &mut query.ranges {
            plan.windows = Windows::of_buckets(width, range);
            plan.labels = LabelNeed::Only(BTreeSet::new());
            plan.expects_errors = false;
            plan.volume = Some(labels.clone());
        }
        Ok(query)
    }
}

impl Volumes {
    /// Merges the accumulators of a query from [`MetricQuery::of_volumes`].
    pub fn of(accumulators: Vec<MetricAccumulator>) -> Self {
        let parts: Vec<RangeAccumulator> = accumulators.into_iter().flat_map(|one| one.ranges).collect();
        let mut has_rows = vec![false; parts.iter().map(|part| part.has_rows.len()).max().unwrap_or(0)];
        for part in &parts {
            has_rows.iter_mut().zip(&part.has_rows).for_each(|(any, one)| *any |= one);
        }
        let all = merge(parts);
        let mut series = Vec::with_capacity(all.series.len());
        for ((number, rows), mut bytes) in (0..).zip(all.rows).zip(all.bytes) {
            let labels = all.series.labels(number);
            let bucket = |(number, rows)| Bucket { number, rows, line_bytes: bytes.at(number) };
            series.push(Volume { labels, buckets: rows.totals().into_iter().map(bucket).collect() });
        }
        Self { series, streams: has_rows.iter().filter(|has_rows| **has_rows).count() as u64 }
    }
}
