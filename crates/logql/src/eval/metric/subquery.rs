//! Series of a subquery of a split metric query that were evaluated elsewhere.

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_types::Timestamp;

use crate::analysis::{Merge, Subquery};
use crate::budget::Memory;
use crate::eval::vector::Vector;
use crate::eval::{EvalError, LabelSet, Sample};

#[derive(Debug)]
pub(super) struct SubquerySeries {
    /// Combines two values of one point. `None` if every point comes once.
    merge: Option<Merge>,
    divisor: f64,
    table: BTreeMap<LabelSet, BTreeMap<Timestamp, f64>>,
    series: Vec<FinishedSeries>,
}

/// A complete series, read from the first point to the last.
#[derive(Debug)]
struct FinishedSeries {
    labels: Arc<LabelSet>,
    points: Vec<(Timestamp, f64)>,
    next: usize,
}

/// Memory of a point in `table`.
const POINT_BYTES: usize = 32;
/// Memory of a series without its labels and points.
const SERIES_BYTES: usize = 96;

impl SubquerySeries {
    pub(super) fn new(subquery: &Subquery<'_>) -> Self {
        Self { merge: subquery.merge, divisor: subquery.divisor, table: BTreeMap::new(), series: Vec::new() }
    }

    pub(super) fn add(
        &mut self,
        labels: LabelSet,
        points: impl IntoIterator<Item = (Timestamp, f64)>,
        memory: &mut Memory,
    ) -> Result<(), EvalError> {
        if !self.table.contains_key(&labels) {
            memory.take(labels.bytes() + SERIES_BYTES)?;
        }
        let known = self.table.entry(labels).or_default();
        for (time, value) in points {
            match (known.get_mut(&time), self.merge) {
                (Some(before), Some(merge)) => *before = merge.of(*before, value),
                (Some(before), None) => *before = value,
                (None, _) => {
                    memory.take(POINT_BYTES)?;
                    known.insert(time, value);
                }
            }
        }
        Ok(())
    }

    /// Called after the last `add`, before the first `at`.
    pub(super) fn finish(&mut self) {
        for (labels, points) in std::mem::take(&mut self.table) {
            let divided = |(time, value)| (time, value / self.divisor);
            let points = points.into_iter().map(divided).collect();
            self.series.push(FinishedSeries { labels: Arc::new(labels), points, next: 0 });
        }
    }

    /// The samples at `time`, sorted by labels. Times must not decrease from call to call.
    pub(super) fn at(&mut self, time: Timestamp) -> Vector {
        let mut out = Vector::new();
        for series in &mut self.series {
            while series.points.get(series.next).is_some_and(|(known, _)| *known < time) {
                series.next += 1;
            }
            if let Some((known, value)) = series.points.get(series.next)
                && *known == time
            {
                out.push(Sample { labels: Arc::clone(&series.labels), value: *value });
            }
        }
        out
    }
}
