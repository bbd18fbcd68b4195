//! The operators of the stages behind the first line filters.

use std::collections::BTreeSet;

use larch_logql::stage::{CompiledStage, Hints, PartialRow};
use larch_logql::{EvalError, FormatValue, LabelFormat, LabelTarget, Stage, build_stage, template_uses};

use crate::plan::condition::{Condition, add_conditions, order_conditions};
use crate::plan::line_filter::LineFilter;
use crate::plan::parser::Parser;

/// Each operator takes a pass over the rows. Dashboards have up to ten.
const MAX_OPERATORS: usize = 128;

/// Operators name a label by its index in `labels`.
#[derive(Debug)]
pub(crate) struct StagePlan {
    /// All labels that can change the outcome of a row without an error, sorted.
    pub(crate) labels: Vec<String>,
    pub(crate) operators: Vec<Operator>,
    /// Whether parsers do nothing once stages have made all labels.
    pub(crate) stops_early: bool,
}

#[derive(Debug)]
pub(crate) enum Operator {
    LineFilter(LineFilter),
    /// A row must meet all conditions.
    LabelFilter(Vec<Condition>),
    Parser(Parser),
    /// `line_format "{{.x}}"`.
    LineFromLabel(usize),
    /// `to` is `None` if nothing reads the new label.
    Rename {
        from: usize,
        to: Option<usize>,
    },
    Delete(Vec<usize>),
    ClearError,
    Stage(ValueStage),
}

/// A stage that runs on each combination of the values that it reads.
#[derive(Debug)]
pub(crate) struct ValueStage {
    pub(crate) stage: CompiledStage,
    pub(crate) labels: Vec<usize>,
    pub(crate) reads_line: bool,
    pub(crate) changes_line: bool,
}

impl StagePlan {
    /// `labels` must have all that the stages read. `None` if rows must pass through the stages one by one.
    pub(crate) fn new(
        stages: &[&Stage],
        labels: BTreeSet<String>,
        hints: &Hints,
    ) -> Result<Option<Self>, EvalError> {
        // Details depend on all labels of a row, and `a_extracted_extracted` can be the field `a`.
        let is_tracked =
            |name: &String| name != "__error_details__" && !name.ends_with("_extracted_extracted");
        if labels.len() > PartialRow::MAX_LABELS || !labels.iter().all(is_tracked) {
            return Ok(None);
        }
        let stops_early = *hints != Hints::all() && *hints != Hints::all().preserving_errors();
        let mut plan = Self { labels: labels.into_iter().collect(), operators: Vec::new(), stops_early };
        for stage in stages {
            if stops_early && plan.labels.is_empty() && is_parser(stage) {
                continue;
            }
            if !has_operator(stage) || plan.operators.len() > MAX_OPERATORS {
                return Ok(None);
            }
            plan.add(stage, hints)?;
        }
        for operator in &mut plan.operators {
            if let Operator::LabelFilter(conditions) = operator {
                order_conditions(conditions);
            }
        }
        Ok(Some(plan))
    }

    pub(crate) fn position(&self, name: &str) -> Option<usize> {
        self.labels.binary_search_by(|label| label.as_str().cmp(name)).ok()
    }

    /// The label that metadata or a field gets if the row has this one already.
    pub(crate) fn extracted(&self, label: usize) -> Option<usize> {
        self.position(&format!("{}_extracted", self.labels[label]))
    }

    pub(crate) fn changes_line(&self) -> bool {
        self.operators.iter().any(|operator| match operator {
            Operator::LineFromLabel(_) => true,
            Operator::Stage(stage) => stage.changes_line,
            _ => false,
        })
    }

    fn add(&mut self, written: &Stage, hints: &Hints) -> Result<(), EvalError> {
        match written {
            Stage::LineFilter(filter) if filter.keeps_all() => {}
            Stage::LineFilter(filter) => self.operators.push(Operator::LineFilter(LineFilter::new(filter)?)),
            Stage::LabelFilter(filter) => {
                let mut all = match self.operators.pop_if(|last| matches!(last, Operator::LabelFilter(_))) {
                    Some(Operator::LabelFilter(earlier)) => earlier,
                    _ => Vec::new(),
                };
                add_conditions(&mut all, filter, &self.labels)?;
                self.operators.push(Operator::LabelFilter(all));
            }
            Stage::Drop(targets) => self.add_drop(targets, hints)?,
            Stage::Keep(targets) => self.add_keep(written, targets, hints)?,
            Stage::LabelFormat(formats) => self.add_label_format(written, formats, hints)?,
            Stage::LineFormat(template) => self.add_line_format(written, template, hints)?,
            Stage::Decolorize => {
                let stage = build_stage(written, hints)?;
                self.add_stage(ValueStage {
                    stage,
                    labels: Vec::new(),
                    reads_line: true,
                    changes_line: true,
                });
            }
            _ => self.operators.push(Operator::Parser(Parser::new(written, hints)?)),
        }
        Ok(())
    }

    fn add_drop(&mut self, targets: &[LabelTarget], hints: &Hints) -> Result<(), EvalError> {
        let mut deleted = Vec::new();
        let mut matching = Vec::new();
        for target in targets {
            match (target, self.position(target.name())) {
                (LabelTarget::Name(name), _) if name == "__error__" => {
                    self.operators.push(Operator::ClearError)
                }
                (LabelTarget::Name(_), Some(label)) => deleted.push(label),
                (LabelTarget::Matching(_), Some(_)) => matching.push(target.clone()),
                (_, None) => {}
            }
        }
        if !matching.is_empty() {
            let labels = self.positions(matching.iter().map(LabelTarget::name));
            let stage = build_stage(&Stage::Drop(matching), hints)?;
            self.add_stage(ValueStage { stage, labels, reads_line: false, changes_line: false });
        }
        self.operators.extend((!deleted.is_empty()).then_some(Operator::Delete(deleted)));
        Ok(())
    }

    fn add_keep(&mut self, written: &Stage, targets: &[LabelTarget], hints: &Hints) -> Result<(), EvalError> {
        let matching = targets.iter().filter(|target| matches!(target, LabelTarget::Matching(_)));
        let labels = self.positions(matching.map(LabelTarget::name));
        if labels.is_empty() {
            let kept = self.positions(targets.iter().map(LabelTarget::name));
            let deleted = (0..self.labels.len()).filter(|label| !kept.contains(label)).collect();
            self.operators.push(Operator::Delete(deleted));
        } else {
            let stage = build_stage(written, hints)?;
            self.add_stage(ValueStage { stage, labels, reads_line: false, changes_line: false });
        }
        Ok(())
    }

    fn add_label_format(
        &mut self,
        written: &Stage,
        formats: &[LabelFormat],
        hints: &Hints,
    ) -> Result<(), EvalError> {
        let mut renames = Vec::new();
        let mut names = Vec::new();
        let mut reads_line = false;
        for LabelFormat { label, value } in formats {
            match value {
                FormatValue::Rename(from) => {
                    let to = self.position(label);
                    renames.extend(self.position(from).map(|from| Operator::Rename { from, to }));
                    names.push(from.clone());
                }
                FormatValue::Template(template) => {
                    let uses = template_uses(template);
                    names.extend(uses.fields);
                    reads_line |= uses.line;
                }
            }
        }
        if renames.len() == formats.len() {
            self.operators.append(&mut renames);
        } else {
            let labels = self.positions(names.iter().map(String::as_str));
            let stage = build_stage(written, hints)?;
            self.add_stage(ValueStage { stage, labels, reads_line, changes_line: false });
        }
        Ok(())
    }

    fn add_line_format(&mut self, written: &Stage, template: &str, hints: &Hints) -> Result<(), EvalError> {
        let stage = build_stage(written, hints)?;
        if let CompiledStage::LineFormat(format) = &stage
            && let Some(label) = format.single_label().and_then(|name| self.position(name))
        {
            self.operators.push(Operator::LineFromLabel(label));
            return Ok(());
        }
        let uses = template_uses(template);
        let labels = self.positions(uses.fields.iter().map(String::as_str));
        self.add_stage(ValueStage { stage, labels, reads_line: uses.line, changes_line: true });
        Ok(())
    }

    fn add_stage(&mut self, stage: ValueStage) {
        self.operators.push(Operator::Stage(stage));
    }

    fn positions<'n>(&self, names: impl Iterator<Item = &'n str>) -> Vec<usize> {
        let distinct: BTreeSet<usize> = names.filter_map(|name| self.position(name)).collect();
        distinct.into_iter().collect()
    }
}

/// Whether a stage can run on columns. Those that read the time or the error of a row cannot.
pub(crate) fn has_operator(stage: &Stage) -> bool {
    let is_plain = |template: &str| {
        let uses = template_uses(template);
        !uses.all_fields
            && !reads_time(template)
            && !uses.fields.iter().any(|name| name.starts_with("__error"))
    };
    match stage {
        Stage::Unpack => false,
        Stage::Drop(targets) | Stage::Keep(targets) => targets
            .iter()
            .all(|target| matches!(target, LabelTarget::Name(_)) || !target.name().starts_with("__error")),
        _ => templates(stage).into_iter().all(is_plain),
    }
}

/// Whether a stage needs more of a row than its labels.
pub(crate) fn reads_row(stage: &Stage) -> bool {
    match stage {
        Stage::LineFilter(filter) => !filter.keeps_all(),
        Stage::LabelFilter(_) | Stage::Drop(_) | Stage::Keep(_) => false,
        Stage::LabelFormat(_) => {
            templates(stage).into_iter().any(|text| template_uses(text).line || reads_time(text))
        }
        _ => true,
    }
}

pub(crate) const fn is_parser(stage: &Stage) -> bool {
    matches!(stage, Stage::Json(_) | Stage::Logfmt(_) | Stage::Pattern(_) | Stage::Regexp(_) | Stage::Unpack)
}

fn templates(stage: &Stage) -> Vec<&str> {
    let mut found = Vec::new();
    match stage {
        Stage::LineFormat(template) => found.push(template.as_str()),
        Stage::LabelFormat(formats) => {
            for format in formats {
                if let FormatValue::Template(template) = &format.value {
                    found.push(template.as_str());
                }
            }
        }
        _ => {}
    }
    found
}

fn reads_time(template: &str) -> bool {
    template.contains("__timestamp__")
}
