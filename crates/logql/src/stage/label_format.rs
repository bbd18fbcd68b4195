//! `label_format`: renames labels, and sets them from templates.

use std::ops::Range;
use std::sync::Arc;

use larch_template::{ExecError, Template};

use crate::ast::{self, FormatValue};
use crate::regex::compile_for_template;
use crate::stage::labels::{DETAILS_LABEL, ERROR_LABEL};
use crate::stage::line_format::execute;
use crate::stage::{ErrorName, Row, StageError};

#[derive(Debug)]
pub struct LabelFormat {
    items: Vec<Item>,
}

#[derive(Debug)]
struct Item {
    to: Box<str>,
    source: Source,
}

#[derive(Debug)]
enum Source {
    Label(Box<str>),
    Template(Box<Template>),
}

impl LabelFormat {
    pub fn new(items: &[ast::LabelFormat]) -> Result<Self, StageError> {
        let mut built: Vec<Item> = Vec::with_capacity(items.len());
        for ast::LabelFormat { label: to, value } in items {
            if to == ERROR_LABEL || to == DETAILS_LABEL {
                return Err(StageError::FormattedError(to.clone()));
            }
            if built.iter().any(|known| *known.to == **to) {
                return Err(StageError::FormattedTwice(to.clone()));
            }
            let source = match value {
                FormatValue::Rename(from) => Source::Label(from.as_str().into()),
                FormatValue::Template(text) => {
                    let parsed = Template::parse("label", text, compile_for_template);
                    let invalid = |error| StageError::LabelTemplate { label: to.clone(), error };
                    Source::Template(Box::new(parsed.map_err(invalid)?))
                }
            };
            built.push(Item { to: to.as_str().into(), source });
        }
        Ok(Self { items: built })
    }

    /// Runs the items from left to right. All templates see the row as it is before the first template, so
    /// they run together.
    pub fn run(&self, row: &mut Row<'_>) {
        let mut outputs: Option<std::vec::IntoIter<Output>> = None;
        for item in &self.items {
            match &item.source {
                Source::Label(from) => rename(row, &item.to, from),
                Source::Template(_) => {
                    let outputs = outputs.get_or_insert_with(|| self.run_templates(row).into_iter());
                    if let Some(Some(range)) = outputs.next() {
                        row.labels.set(&item.to, &row.scratch.bytes[range]);
                    }
                }
            }
        }
    }

    /// Runs all templates. Their outputs are ranges of the scratch buffer.
    fn run_templates(&self, row: &mut Row<'_>) -> Vec<Output> {
        let timestamp = row.timestamp().nanos();
        let now = row.now().nanos();
        let budget = Arc::clone(row.budget());
        let Row { line, labels, scratch, has_hit_template_limit, .. } = row;
        let mut outputs = Vec::new();
        // Only the last error stays, because each may quote megabytes.
        let mut failure = None;
        scratch.bytes.clear();
        for item in &self.items {
            if let Source::Template(template) = &item.source {
                let start = scratch.bytes.len();
                let result =
                    execute(template, labels, line.bytes(), timestamp, now, &budget, &mut scratch.bytes);
                outputs.push(result.is_ok().then_some(start..scratch.bytes.len()));
                *has_hit_template_limit |= result.as_ref().is_err_and(ExecError::is_limit);
                failure = result.err().or(failure);
            }
        }
        if let Some(error) = failure {
            labels.set_error(ErrorName::TemplateFormat, Some(&error.to_string()));
        }
        outputs
    }
}

/// `None` if the template failed.
type Output = Option<Range<usize>>;

/// Does nothing if the label is absent. A label that is renamed to itself disappears, because the old name is
/// deleted last.
fn rename(row: &mut Row<'_>, to: &str, from: &str) {
    let Row { labels, .. } = row;
    let Some(value) = labels.get(from) else {
        return;
    };
    let value = value.to_vec();
    labels.set(to, &value);
    labels.delete(from);
}
