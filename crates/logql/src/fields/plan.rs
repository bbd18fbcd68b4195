//! Finds the parsers and the needed labels of a pipeline.

use std::collections::BTreeSet;

use crate::analysis::{LabelNeed, labels_read, range_scan, sample_grouping};
use crate::ast::{FormatValue, LabelFilter, LabelTarget, LogExpr, Stage, Unwrap};
use crate::build;
use crate::compile;
use crate::error::ParseError;
use crate::eval::RangeQuery;
use crate::fields::label::{MAX_TESTS, NeededLabel};
use crate::fields::parser::FieldParser;
use crate::order::{front_filters, needed_stages, run_order};
use crate::stage::{Hints, Pipeline};

/// Each parser reads each skeleton. Grafana sends two.
const MAX_PARSERS: usize = 4;

/// Describes the stages behind the first line filters.
#[derive(Debug, Default)]
pub struct FieldPlan {
    /// Empty if no stage reads the line.
    pub parsers: Vec<FieldParser>,
    /// Sorted by name. Empty if all labels are shown; there are no parsers then.
    pub labels: Vec<NeededLabel>,
    /// Whether the order of fields, or fields of other names, can change the outcome: `a_extracted` may be the field `a`, and
    /// `__error_details__` is shown only if the row has changed.
    pub depends_on_all_names: bool,
}

impl FieldPlan {
    /// `None` if the range needs more of a line than some fields: for example its text, or its time in a template.
    pub fn of_range(query: &RangeQuery) -> Result<Option<Self>, ParseError> {
        let aggregation = &query.aggregation;
        let pushed = query.pushed.as_ref();
        let stages = needed_stages(aggregation);
        let stages = &stages[front_filters(&stages)..];
        let (mut parsers, count) = parsers_in(stages)?;
        if count < stages.len() {
            return Ok(None);
        }
        let LabelNeed::Only(names) = range_scan(aggregation, pushed).labels else {
            return Ok(parsers.is_empty().then(Self::default));
        };
        // Parsers do not run if no label is needed.
        parsers.retain(|_| !names.is_empty());
        let grouped = sample_grouping(aggregation, pushed).map_or(&[][..], |grouping| &grouping.labels);
        Self::new(parsers, stages, names, grouped, aggregation.range.unwrap.as_ref())
    }

    /// For the stages of a log query up to the last label filter that needs only fields. Also returns these stages.
    pub fn of_label_filters(log: &LogExpr) -> Result<Option<(Self, Pipeline)>, ParseError> {
        let stages = run_order(&log.pipeline);
        let stages = &stages[front_filters(&stages)..];
        let is_filter = |stage: &&Stage| matches!(stage, Stage::LabelFilter(_));
        let Some(last) = stages[..parsers_in(stages)?.1].iter().rposition(is_filter) else { return Ok(None) };
        let stages = &stages[..=last];
        let LabelNeed::Only(names) = labels_read(stages) else { return Ok(None) };
        let Some(plan) = Self::new(parsers_in(stages)?.0, stages, names, &[], None)? else { return Ok(None) };
        Ok(Some((plan, build::pipeline(stages.iter().copied(), &Hints::all())?)))
    }

    fn new(
        parsers: Vec<FieldParser>,
        stages: &[&Stage],
        names: BTreeSet<String>,
        grouped: &[String],
        unwrap: Option<&Unwrap>,
    ) -> Result<Option<Self>, ParseError> {
        // Such a label can be a field whose name is not among the needed ones.
        if !parsers.is_empty() && names.iter().any(|name| name.ends_with("_extracted_extracted")) {
            return Ok(None);
        }
        let depends_on_all_names =
            names.iter().any(|name| name.ends_with("_extracted") || name == "__error_details__");
        let shows_all =
            depends_on_all_names || stages.iter().any(|stage| matches!(stage, Stage::LabelFormat(_)));
        let new_label = |name: String| {
            let is_shown = shows_all || name.starts_with("__") || grouped.contains(&name);
            NeededLabel { name, is_shown, tests: Vec::new(), unwrap: None }
        };
        let mut plan =
            Self { parsers, labels: names.into_iter().map(new_label).collect(), depends_on_all_names };
        for stage in stages {
            match stage {
                Stage::LabelFilter(filter) => plan.add_tests(filter)?,
                Stage::Drop(targets) | Stage::Keep(targets) => {
                    for target in targets.iter().filter(|target| matches!(target, LabelTarget::Matching(_))) {
                        plan.position(target.name())
                            .into_iter()
                            .for_each(|at| plan.labels[at].is_shown = true);
                    }
                }
                _ => {}
            }
        }
        if let Some(unwrap) = unwrap {
            unwrap.filters.iter().try_for_each(|filter| plan.add_tests(filter))?;
            if let Some(at) = plan.position(&unwrap.label) {
                plan.labels[at].unwrap = Some(build::unwrap(unwrap)?.0);
            }
        }
        Ok(Some(plan))
    }

    /// The index of a label in [`FieldPlan::labels`].
    pub fn position(&self, name: &str) -> Option<usize> {
        self.labels.binary_search_by(|label| label.name.as_str().cmp(name)).ok()
    }

    fn add_tests(&mut self, filter: &LabelFilter) -> Result<(), ParseError> {
        let mut result = Ok(());
        filter.for_each_leaf(&mut |leaf| {
            let Some(at) = leaf.name().and_then(|name| self.position(name)) else { return };
            let label = &mut self.labels[at];
            label.is_shown |= label.tests.len() == MAX_TESTS;
            if !label.is_shown {
                match build::filter(leaf) {
                    Ok(test) => label.tests.push(test),
                    Err(error) => result = Err(error),
                }
            }
        });
        result
    }
}

/// Also returns the number of stages before the first one that needs more than fields.
fn parsers_in(stages: &[&Stage]) -> Result<(Vec<FieldParser>, usize), ParseError> {
    let mut parsers = Vec::new();
    for (count, stage) in stages.iter().enumerate() {
        match stage {
            Stage::LabelFilter(_) | Stage::Drop(_) | Stage::Keep(_) => {}
            Stage::LineFilter(filter) if filter.keeps_all() => {}
            Stage::LabelFormat(formats) if !formats.iter().any(|format| reads_row(&format.value)) => {}
            _ => match FieldParser::new(stage)? {
                Some(parser) if parsers.len() < MAX_PARSERS => parsers.push(parser),
                _ => return Ok((parsers, count)),
            },
        }
    }
    Ok((parsers, stages.len()))
}

/// Whether a template may read the line or the time of the row.
fn reads_row(value: &FormatValue) -> bool {
    match value {
        FormatValue::Rename(_) => false,
        FormatValue::Template(text) => compile::template_uses(text).line || text.contains("timestamp"),
    }
}
