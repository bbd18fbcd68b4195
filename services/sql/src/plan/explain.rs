//! Describes a plan: first the work of the engine, then that of queriers for each scan.

use datafusion::logical_expr::LogicalPlan;
use larch_proto::sql::{
    Bound, Condition, MeasureKind, Scan, SourceKind, TableColumn, TableQuestion, TimeOrder,
};
use larch_types::{Span, Timestamp};
use larch_values::Value;

use crate::scan::measure_name;

pub(crate) fn explain(plan: &LogicalPlan, scans: &[Scan]) -> Vec<String> {
    let text = plan
        .display_indent()
        .to_string()
        .replace("IntervalMonthDayNano(\"IntervalMonthDayNano ", "interval(\"");
    // Most projections only rename columns.
    let is_shown = |line: &&str| !line.trim_start().starts_with("Projection:");
    let mut lines: Vec<String> = text.lines().filter(is_shown).map(str::to_owned).collect();
    for (index, scan) in scans.iter().enumerate() {
        lines.push(format!("scan_{}, by queriers:", index + 1));
        let steps = scan.question.iter().flat_map(|question| describe(scan, question));
        lines.extend(steps.map(|step| format!("  {step}")));
    }
    lines
}

fn describe(scan: &Scan, question: &TableQuestion) -> Vec<String> {
    let name = |column: u32| column_name(scan, question, column as usize);
    let time = |bound: Option<i64>, default: &str| {
        bound.map_or(default.to_owned(), |time| Timestamp::from_nanos(time).to_string())
    };
    let mut steps = vec![format!(
        "read from {} to {}",
        time(scan.start_ns, "the start of the request's range"),
        time(scan.end_ns, "its end")
    )];
    if !question.filter.is_empty() {
        steps.push(format!("keep rows of {}", question.filter));
    }
    for condition in &question.conditions {
        steps.push(format!("keep rows where {} {}", name(condition.column), describe_condition(condition)));
    }
    let mut outputs: Vec<String> = question.outputs.iter().map(|column| name(*column)).collect();
    let Some(grouping) = &question.grouping else {
        outputs.insert(0, "timestamp".to_owned());
        let order = match question.order() {
            TimeOrder::Unspecified => "",
            TimeOrder::OldestFirst => ", oldest first",
            TimeOrder::NewestFirst => ", newest first",
        };
        let limit = if question.limit > 0 {
            format!(", beginning with {} rows", question.limit)
        } else {
            String::new()
        };
        steps.push(format!("return rows with {}{order}{limit}", outputs.join(", ")));
        return steps;
    };
    if grouping.step_ns > 0 {
        outputs.push(format!("time({})", Span::from_nanos(grouping.step_ns.cast_signed()).to_prometheus()));
    }
    steps.push(format!("return groups by ({})", outputs.join(", ")));
    for (index, measure) in grouping.measures.iter().enumerate() {
        let kind = match measure.kind() {
            MeasureKind::Values | MeasureKind::Unspecified => "count of values",
            MeasureKind::Numbers => "count of numbers",
            MeasureKind::Sum => "sum",
            MeasureKind::Min | MeasureKind::MinValue => "minimum",
            MeasureKind::Max | MeasureKind::MaxValue => "maximum",
        };
        steps.push(format!("with {}: the {kind} of {}", measure_name(index), name(measure.column)));
    }
    steps
}

fn column_name(scan: &Scan, question: &TableQuestion, column: usize) -> String {
    let TableColumn { sources, extract } = &question.columns[column];
    let source = sources.first();
    let name = match source.map(|source| source.kind()) {
        _ if !scan.names[column].is_empty() => scan.names[column].clone(),
        Some(SourceKind::Line) => "line".to_owned(),
        Some(SourceKind::AllLabels) => "labels".to_owned(),
        Some(SourceKind::AllMetadata) => "metadata".to_owned(),
        _ => source.map(|source| source.name.clone()).unwrap_or_default(),
    };
    extract.iter().fold(name, |name, regex| format!("regexp_extract({name}, '{regex}')"))
}

fn describe_condition(condition: &Condition) -> String {
    let mut any: Vec<String> = condition.texts.iter().map(|text| format!("'{text}'")).collect();
    any.extend(condition.regexes.iter().map(|regex| format!("~ '{regex}'")));
    any.extend(condition.values.iter().map(|value| describe_value(value)));
    any.extend(condition.bounds.iter().map(describe_bound));
    any.extend((condition.passes_null || any.is_empty()).then(|| "NULL".to_owned()));
    format!("{} {}", if condition.is_negated { "is not" } else { "is" }, any.join(" or "))
}

fn describe_bound(bound: &Bound) -> String {
    let op = match [bound.less, bound.equal, bound.greater] {
        [true, true, true] => return "a number".to_owned(),
        [true, true, false] => "<= ",
        [true, false, true] => "<> ",
        [true, false, false] => "< ",
        [false, true, true] => ">= ",
        [false, false, true] => "> ",
        [false, _, false] => "",
    };
    format!("{op}{}", describe_value(&bound.value))
}

fn describe_value(bytes: &[u8]) -> String {
    match Value::decode(bytes) {
        Some(Value::Text(text)) => format!("'{text}'"),
        Some(other) => other.to_text().into_owned(),
        None => "NULL".to_owned(),
    }
}
