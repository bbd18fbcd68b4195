//! Turns a scan into a log query that selects at least its rows, so that it can use the selectors and needles of LogQL.
//!
//! ```text
//! app = 'shop' AND line ~ 'paid'    {app=~"shop|"} |~ "paid" | json | app="shop"
//! ```
//!
//! Streams without the label are selected too, because their rows may have it as metadata or as a field.

use larch_logql::{
    LabelFilter, LineFilter, LineOp, LineOperand, LogExpr, ParseError, Stage, normalized_name, parse_any_log,
};
use larch_proto::sql::{Condition, Source, SourceKind, TableColumn, TableQuestion};
use larch_types::{MatchOp, Matcher, ORIGINAL_TENANT_LABEL};
use larch_values::{Time, spellings};

/// Longer lists would make costly regexes, and needles leave them out anyway.
const MAX_LIST_BYTES: usize = 2 << 10;

/// Parses the filter of a question.
pub fn parse_filter(filter: &str) -> Result<LogExpr, ParseError> {
    parse_any_log(if filter.is_empty() { "{}" } else { filter })
}

/// Only its selector, its needles and its first line filters hold for the scan. Its other stages must not run.
pub fn table_selection(question: &TableQuestion, filter: &LogExpr) -> LogExpr {
    let mut matchers = filter.matchers.clone();
    let mut pipeline = Vec::new();
    let mut by_value = Vec::new();
    for condition in &question.conditions {
        let column = question.columns.get(condition.column as usize);
        let Some(column) = column.filter(|column| column.extract.is_none()) else { continue };
        pipeline.extend(line_filter(condition, column).map(Stage::LineFilter));
        if let Some(texts) = required_texts(condition) {
            matchers.extend(stream_matcher(&column.sources, texts));
            by_value.extend(label_stages(&column.sources, texts).into_iter().flatten());
        }
    }
    pipeline.extend(filter.pipeline.iter().cloned());
    pipeline.extend(by_value);
    LogExpr { matchers, pipeline }
}

/// The line filter that does exactly what the condition does, if there is one.
pub(super) fn line_filter(condition: &Condition, column: &TableColumn) -> Option<LineFilter> {
    let is_line = matches!(column.sources.as_slice(), [source] if source.kind() == SourceKind::Line)
        && column.extract.is_none();
    if !is_line || condition.regexes.is_empty() || !condition.texts.is_empty() || has_typed_values(condition)
    {
        return None;
    }
    let op = if condition.is_negated { LineOp::NotRegex } else { LineOp::Regex };
    let operands = condition.regexes.iter().map(|regex| LineOperand::Text(regex.as_str().into())).collect();
    Some(LineFilter { op, operands })
}

/// The texts of which a value must be one.
fn required_texts(condition: &Condition) -> Option<&[String]> {
    let Condition { texts, regexes, is_negated, passes_null, .. } = condition;
    let is_list = !texts.is_empty()
        && regexes.is_empty()
        && !has_typed_values(condition)
        && !is_negated
        && !passes_null;
    // A time has many spellings.
    let has_times = texts.iter().any(|text| Time::parse(text).is_some());
    let bytes: usize = texts.iter().map(|text| text.len() + 1).sum();
    (is_list && !has_times && bytes <= MAX_LIST_BYTES).then_some(texts)
}

fn has_typed_values(condition: &Condition) -> bool {
    !condition.values.is_empty() || !condition.bounds.is_empty()
}

fn stream_matcher(sources: &[Source], texts: &[String]) -> Option<Matcher> {
    let (label, others) = sources.split_first()?;
    // Queriers add the labels of tenants to the streams that they have selected.
    if label.kind() != SourceKind::Label
        || label.name.starts_with("__")
        || label.name == ORIGINAL_TENANT_LABEL
    {
        return None;
    }
    let mut matcher = any_of(&label.name, texts);
    if !others.is_empty() {
        matcher.op = MatchOp::Regex;
        matcher.value = alternatives(texts) + "|";
    }
    Some(matcher)
}

/// Parsers and a label filter whose needles hold for all sources.
fn label_stages(sources: &[Source], texts: &[String]) -> Option<Vec<Stage>> {
    // The index has the values of fields, but not the text of objects.
    if texts.iter().any(|text| text.starts_with(['{', '['])) {
        return None;
    }
    let mut stages = Vec::new();
    let mut names = Vec::new();
    for source in sources {
        match source.kind() {
            SourceKind::Label | SourceKind::Metadata => names.push(source.name.as_str()),
            SourceKind::Field => stages.push(Stage::Json(Vec::new())),
            SourceKind::Line => stages.push(Stage::Pattern("<line>".to_owned())),
            _ => return None,
        }
    }
    names.dedup();
    // Needles in lines do not depend on the name.
    let name = match names.as_slice() {
        [] => "line",
        [name] if normalized_name(name).is_ok_and(|normal| normal == *name) => name,
        _ => return None,
    };
    let mut needles = texts.to_vec();
    if sources.iter().any(|source| source.kind() == SourceKind::Field) {
        needles = texts.iter().map(|text| spellings(text)).collect::<Option<Vec<_>>>()?.concat();
    }
    stages.push(Stage::LabelFilter(LabelFilter::Text(any_of(name, &needles))));
    Some(stages)
}

fn any_of(name: &str, texts: &[String]) -> Matcher {
    match texts {
        [only] => Matcher { name: name.to_owned(), op: MatchOp::Equal, value: only.clone() },
        _ => Matcher { name: name.to_owned(), op: MatchOp::Regex, value: alternatives(texts) },
    }
}

fn alternatives(texts: &[String]) -> String {
    texts.iter().map(|text| escape_regex(text)).collect::<Vec<_>>().join("|")
}

fn escape_regex(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        escaped.extend(r"\.+*?()|[]{}^$".contains(character).then_some('\\'));
        escaped.push(character);
    }
    escaped
}
