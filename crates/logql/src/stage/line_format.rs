//! `line_format`: replaces the line by the output of a template.

use std::sync::Arc;

use larch_template::{ExecError, Input, Template};

use crate::budget::QueryBudget;
use crate::regex::compile_for_template;
use crate::stage::{ErrorName, Row, RowLabels, StageError};

#[derive(Debug)]
pub struct LineFormat {
    template: Template,
    /// The label, if the template is a single field such as `{{.msg}}`.
    field: Option<Box<str>>,
}

impl LineFormat {
    pub fn new(text: &str) -> Result<Self, StageError> {
        let template =
            Template::parse("line", text, compile_for_template).map_err(StageError::LineTemplate)?;
        let field = template.single_field().map(Into::into);
        Ok(Self { template, field })
    }

    /// The label, if the line becomes its value.
    pub fn single_label(&self) -> Option<&str> {
        self.field.as_deref()
    }

    /// If the template fails, the line stays as it is and the row gets an error.
    pub fn run(&self, row: &mut Row<'_>) {
        let timestamp = row.timestamp().nanos();
        let now = row.now().nanos();
        let budget = Arc::clone(row.budget());
        let Row { line, labels, has_hit_template_limit, .. } = row;
        if let Some(name) = &self.field {
            line.replace(|_, out| {
                // As in Loki, a single field does not see the labels of errors.
                out.extend_from_slice(labels.get(name).unwrap_or(b""));
                true
            });
            return;
        }
        let mut failure = None;
        line.replace(|old, out| match execute(&self.template, labels, old, timestamp, now, &budget, out) {
            Ok(()) => true,
            Err(error) => {
                failure = Some(error);
                false
            }
        });
        if let Some(error) = failure {
            *has_hit_template_limit |= error.is_limit();
            labels.set_error(ErrorName::TemplateFormat, Some(&error.to_string()));
        }
    }
}

/// Runs a template on the labels and the line of a row.
pub(super) fn execute(
    template: &Template,
    labels: &RowLabels<'_>,
    line: &[u8],
    timestamp: i64,
    now: i64,
    budget: &QueryBudget,
    out: &mut Vec<u8>,
) -> Result<(), ExecError> {
    let get = |name: &str| labels.get_with_errors(name);
    let all = || labels.sorted().into_iter().map(|label| (label.name, label.value)).collect();
    let is_stopped = || budget.is_stopped();
    template.execute(&Input { get: &get, all: &all, line, timestamp, now, is_stopped: &is_stopped }, out)
}
