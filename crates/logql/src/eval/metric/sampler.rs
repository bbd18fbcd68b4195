//! Makes the sample of a row: runs the pipeline, and computes the value and the labels of the series.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::RangeQuery;
use crate::ast::{Grouping, RangeOp};
use crate::budget::BudgetError;
use crate::build;
use crate::eval::{EvalError, InputRow};
use crate::order::front_filters;
use crate::stage::{LabelFilter, LabelRef, Pipeline, Row, Unwrap};

/// Makes the samples of one range.
#[derive(Debug)]
pub struct Sampler {
    /// The line filters in front of all other stages.
    filters: Pipeline,
    /// The other stages.
    pipeline: Pipeline,
    value: ValueOf,
    /// `None` keeps all labels.
    grouping: Option<Grouping>,
    /// The sorted names of a `by` grouping, if all of them are plain labels. Only these labels are then
    /// looked up.
    names: Option<Vec<String>>,
    /// See [`RangeQuery::fails_by_label`].
    fails_by_label: bool,
}

#[derive(Debug)]
enum ValueOf {
    Row,
    LineBytes,
    /// The value of a label, which is not a label of the series.
    Label {
        unwrap: Unwrap,
        filters: Vec<LabelFilter>,
    },
}

/// The labels of a series, sorted by name.
pub type SeriesLabels<'r> = Vec<(&'r str, Cow<'r, str>)>;

impl Sampler {
    pub fn new(query: &RangeQuery) -> Result<Self, EvalError> {
        let aggregation = &query.aggregation;
        let range = &aggregation.range;
        let hints = query.hints();
        let value = match (&range.unwrap, aggregation.op) {
            (Some(unwrap), _) => {
                let (unwrap, filters) = build::unwrap(unwrap)?;
                ValueOf::Label { unwrap, filters }
            }
            (None, RangeOp::BytesOverTime | RangeOp::BytesRate) => ValueOf::LineBytes,
            (None, _) => ValueOf::Row,
        };
        let mut filters = query.stages();
        let stages = filters.split_off(front_filters(&filters));
        let grouping = query.grouping().cloned();
        Ok(Self {
            filters: build::pipeline(filters, &hints)?,
            pipeline: build::pipeline(stages, &hints)?,
            value,
            names: grouping.as_ref().and_then(plain_names),
            grouping,
            fails_by_label: query.fails_by_label(),
        })
    }

    /// Whether all samples are integers, such as counts of rows and bytes.
    pub fn counts_wholes(&self) -> bool {
        !matches!(self.value, ValueOf::Label { .. })
    }

    /// Returns `None` if the row gives no sample. Fails if the query must end.
    pub fn sample<'w, 'r>(
        &self,
        row: &InputRow<'r>,
        work: &'w mut Row<'r>,
    ) -> Result<Option<(f64, SeriesLabels<'w>)>, BudgetError> {
        if !self.filters.is_empty() {
            row.load_into(work);
            if !self.filters.run(work) {
                work.check()?;
                return Ok(None);
            }
        }
        self.sample_filtered(row, work)
    }

    /// Like `sample`, for a row that passes the first [`front_filters`] stages.
    pub fn sample_filtered<'w, 'r>(
        &self,
        row: &InputRow<'r>,
        work: &'w mut Row<'r>,
    ) -> Result<Option<(f64, SeriesLabels<'w>)>, BudgetError> {
        row.load_into(work);
        if !self.pipeline.run(work) {
            work.check()?;
            return Ok(None);
        }
        let value = match &self.value {
            ValueOf::Row => 1.0,
            ValueOf::LineBytes => work.line().len() as f64,
            ValueOf::Label { unwrap, filters } => {
                let Some(value) = unwrap.run(work) else { return Ok(None) };
                if !filters.iter().all(|filter| filter.run(work)) {
                    return Ok(None);
                }
                value
            }
        };
        Ok(Some((value, self.labels(work))))
    }

    /// A row with an error keeps all labels, so that the error is not lost.
    fn labels<'w>(&self, work: &'w Row<'_>) -> SeriesLabels<'w> {
        let has_error = work.labels().error().is_some()
            || (self.fails_by_label && work.labels().get("__error__").is_some());
        if let Some(names) = self.names.as_ref().filter(|_| !has_error) {
            let found = names.iter().filter_map(|name| work.labels().named(name));
            return found.map(|label| (label.name, String::from_utf8_lossy(label.value))).collect();
        }
        let mut labels = Vec::new();
        for label in work.labels().sorted() {
            if work.labels().error().is_some() || self.keeps(&label, has_error) {
                labels.push((label.name, String::from_utf8_lossy(label.value)));
            }
        }
        labels
    }

    fn keeps(&self, label: &LabelRef<'_>, is_ungrouped: bool) -> bool {
        let is_unwrapped =
            matches!(&self.value, ValueOf::Label { unwrap, .. } if unwrap.name() == label.name);
        match self.grouping.as_ref().filter(|_| !is_ungrouped) {
            None => !is_unwrapped,
            Some(grouping) => {
                let is_named = grouping.labels.iter().any(|name| name == label.name);
                is_named != grouping.without && !(grouping.without && is_unwrapped)
            }
        }
    }
}

/// Returns `None` if a name starts with `__`: such names may be the error state, which is not a label.
fn plain_names(grouping: &Grouping) -> Option<Vec<String>> {
    if grouping.without || grouping.labels.iter().any(|name| name.starts_with("__")) {
        return None;
    }
    let names: BTreeSet<String> = grouping.labels.iter().cloned().collect();
    Some(names.into_iter().collect())
}
