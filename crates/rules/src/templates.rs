//! Texts of labels and annotations, which may be templates.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use larch_logql::{Sample, compile_for_template};
use larch_template::{AlertInput, AlertSample, AlertWork, Template};
use larch_types::Timestamp;

/// Parsing cannot be interrupted. Long templates of real rules have a few kilobytes.
const MAX_TEMPLATE_BYTES: usize = 64 << 10;

/// Queries in the templates of one rule. Each is executed once per evaluation.
const MAX_QUERIES: usize = 20;

/// The size of the variables that each template starts with.
const PREFIX_BYTES: usize = 128;

/// `{{1}}` takes about 600 bytes when it is parsed.
const TREE_BYTES_PER_BYTE: usize = 128;

/// A text of a rule. Most have no template in them.
#[derive(Debug)]
pub(crate) enum Text<'t> {
    Plain(&'t str),
    Template { name: String, template: Box<Template> },
}

/// Values that are the same for all alerts of an evaluation.
#[derive(Debug, Clone, Copy)]
pub struct TemplateContext<'a> {
    pub external_labels: &'a BTreeMap<String, String>,
    pub external_url: &'a str,
    /// Time of the evaluation.
    pub now: Timestamp,
}

/// Results of the queries that templates run, by query. Templates cannot wait for a result, so they are executed again
/// when it is there.
pub(crate) type QueryAnswers = BTreeMap<String, Result<Vec<Sample>, Arc<dyn Error + Send + Sync>>>;

/// The reason why the function `query` of a template has no result.
#[derive(Debug, thiserror::Error)]
enum AnswerError {
    #[error(transparent)]
    Failed(Arc<dyn Error + Send + Sync>),
    #[error("more than {MAX_QUERIES} queries in the templates of a rule")]
    TooManyQueries,
    #[error("no result yet")]
    Missing,
}

/// The input of all templates of a rule.
pub(crate) struct TemplateInput<'a> {
    pub(crate) context: &'a TemplateContext<'a>,
    pub(crate) answers: &'a QueryAnswers,
    pub(crate) work: &'a AlertWork,
    pub(crate) is_stopped: &'a dyn Fn() -> bool,
}

/// The text cannot be made without the result of this query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MissingAnswer(pub(crate) String);

/// The steps that [`Text::parse`] takes.
pub(crate) fn parse_steps(text: &str) -> usize {
    if is_template(text) { (PREFIX_BYTES + text.len().min(MAX_TEMPLATE_BYTES)) / 2 } else { 1 }
}

/// The most memory that the result of [`Text::parse`] takes.
pub(crate) fn parsed_bytes(text: &str) -> usize {
    if is_template(text) { (PREFIX_BYTES + text.len()) * TREE_BYTES_PER_BYTE } else { 0 }
}

fn is_template(text: &str) -> bool {
    text.contains("{{")
}

impl<'t> Text<'t> {
    /// Errors name the alert.
    pub(crate) fn parse(alert: &str, text: &'t str) -> Result<Self, String> {
        if !is_template(text) {
            return Ok(Self::Plain(text));
        }
        let name = format!("__alert_{alert}");
        if text.len() > MAX_TEMPLATE_BYTES {
            return Err(format!("template: {name}: template is longer than {MAX_TEMPLATE_BYTES} bytes"));
        }
        let template = Template::parse_alert(&name, text, compile_for_template);
        Ok(Self::Template { name, template: Box::new(template.map_err(|error| error.to_string())?) })
    }

    /// The text for one sample. A template that fails gives its error as text, as in Prometheus.
    pub(crate) fn expand(&self, sample: &Sample, input: &TemplateInput<'_>) -> Result<String, MissingAnswer> {
        let (name, template) = match self {
            Self::Plain(text) => return Ok((*text).to_owned()),
            Self::Template { name, template } => (name, template),
        };
        let TemplateInput { context, answers, work, is_stopped } = *input;
        let missing = RefCell::new(None);
        let query = |query: &str| match answers.get(query) {
            Some(Ok(samples)) => Ok(samples.iter().map(alert_sample).collect()),
            Some(Err(error)) => Err(AnswerError::Failed(Arc::clone(error)).into()),
            None if answers.len() >= MAX_QUERIES => Err(AnswerError::TooManyQueries.into()),
            None => {
                missing.replace(Some(query.to_owned()));
                Err(AnswerError::Missing.into())
            }
        };
        let mut out = Vec::new();
        let result = {
            let input = AlertInput {
                labels: sample.labels.iter().map(|label| (&*label.name, &*label.value)).collect(),
                external_labels: context
                    .external_labels
                    .iter()
                    .map(|(name, value)| (name.as_str(), value.as_str()))
                    .collect(),
                external_url: context.external_url,
                value: sample.value,
                now: context.now.nanos(),
                query: &query,
                is_stopped,
                work,
            };
            template.execute_alert(&input, &mut out)
        };
        if let Some(query) = missing.into_inner() {
            return Err(MissingAnswer(query));
        }
        Ok(match result {
            Ok(()) => String::from_utf8_lossy(&out).into_owned(),
            Err(error) => format!("<error expanding template: error executing template {name}: {error}>"),
        })
    }
}

fn alert_sample(sample: &Sample) -> AlertSample {
    let labels = sample.labels.iter().map(|label| (label.name.to_string(), label.value.to_string()));
    AlertSample { labels: labels.collect(), value: sample.value }
}
