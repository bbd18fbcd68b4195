//! Stages that cannot be built although the query parses.
//!
//! Such a query can still be formatted and analysed. Evaluations refuse it before they read any row.

use crate::analysis::range_aggregations;
use crate::ast::{
    Expr, FormatValue, LabelFilter, LabelFormat, LineFilter, LineOp, LineOperand, LogExpr, MetricExpr, Stage,
};
use crate::error::ParseError;
use crate::order::{needed_stages, run_order};
use crate::pattern::Pattern;
use crate::regexes::{check_log_regexes, check_metric_regexes};
use crate::stage::{Hints, IpPattern};
use crate::{build, compile, print};

/// Refuses a query with a stage that cannot be built, or whose regexes are too large together.
pub fn check_stages(expr: &Expr) -> Result<(), ParseError> {
    match expr {
        Expr::Log(log) => check_log_stages(log),
        Expr::Metric(metric) => check_metric_stages(metric),
    }
}

pub(crate) fn check_log_stages(log: &LogExpr) -> Result<(), ParseError> {
    check_log_regexes(log)?;
    check_ordered(&run_order(&log.pipeline), check_stage)
}

pub(crate) fn check_metric_stages(metric: &MetricExpr) -> Result<(), ParseError> {
    check_metric_regexes(metric)?;
    for (range, _) in range_aggregations(metric) {
        check_ordered(&needed_stages(range), check_stage)?;
        for filter in range.range.unwrap.iter().flat_map(|unwrap| &unwrap.filters) {
            check_label_filter(filter)
                .map_err(|reason| ParseError::Stage { stage: format!("| {filter}"), reason })?;
        }
    }
    Ok(())
}

/// Refuses a query whose `|>` and `!>` filters have invalid patterns, such as `|> "<name>"`.
pub fn check_pattern_filters(expr: &Expr) -> Result<(), ParseError> {
    let check = |stage: &Stage| match stage {
        Stage::LineFilter(filter) if matches!(filter.op, LineOp::Pattern | LineOp::NotPattern) => {
            check_line_filter(filter)
        }
        _ => Ok(()),
    };
    match expr {
        Expr::Log(log) => check_ordered(&run_order(&log.pipeline), check),
        Expr::Metric(metric) => {
            let ranges = range_aggregations(metric);
            ranges.into_iter().try_for_each(|(range, _)| check_ordered(&needed_stages(range), check))
        }
    }
}

/// Loki builds adjacent line filters as one stage, the last filter first. So its error quotes all of them and
/// gives the reason of the last invalid one:
///
/// ```text
/// |= "a" |~ "(" |~ "["    stage '|= "a" |~ "(" |~ "["' : … missing closing ]: `[`
/// ```
fn check_ordered(ordered: &[&Stage], check: impl Fn(&Stage) -> Result<(), String>) -> Result<(), ParseError> {
    let is_filter = |stage: &Stage| matches!(stage, Stage::LineFilter(_));
    for group in ordered.chunk_by(|left, right| is_filter(left) && is_filter(right)) {
        for stage in group.iter().rev() {
            check(stage).map_err(|reason| ParseError::Stage { stage: print::stages(group), reason })?;
        }
    }
    Ok(())
}

fn check_stage(stage: &Stage) -> Result<(), String> {
    match stage {
        Stage::LineFilter(filter) => check_line_filter(filter),
        Stage::Json(extractions) => {
            build::json_paths(extractions).map(|_| ()).map_err(|error| error.to_string())
        }
        Stage::Logfmt(logfmt) => {
            build::logfmt_keys(logfmt, Hints::all()).map(|_| ()).map_err(|error| error.to_string())
        }
        Stage::LabelFilter(filter) => check_label_filter(filter),
        Stage::LineFormat(template) => compile::check_line_template(template),
        Stage::LabelFormat(formats) => check_label_format(formats),
        // The parser of queries has checked their regexes and patterns.
        Stage::Regexp(_) | Stage::Pattern(_) | Stage::Drop(_) | Stage::Keep(_) => Ok(()),
        Stage::Unpack | Stage::Decolorize => Ok(()),
    }
}

fn check_line_filter(filter: &LineFilter) -> Result<(), String> {
    for operand in &filter.operands {
        match (filter.op, operand) {
            (LineOp::Contains | LineOp::NotContains, LineOperand::Text(_)) => {}
            (LineOp::Contains | LineOp::NotContains, LineOperand::Ip(pattern)) => check_ip(pattern)?,
            (_, LineOperand::Ip(_)) => return Err("ip: invalid operation".to_owned()),
            (LineOp::Regex | LineOp::NotRegex, LineOperand::Text(text)) => {
                let regex =
                    text.as_str().ok_or_else(|| format!("error parsing regexp: invalid UTF-8: `{text}`"))?;
                compile::check_regex(regex)?;
            }
            (LineOp::Pattern | LineOp::NotPattern, LineOperand::Text(text)) => {
                Pattern::for_filter(text.as_bytes()).map_err(|error| error.to_string())?;
            }
        }
    }
    Ok(())
}

fn check_ip(pattern: &str) -> Result<(), String> {
    IpPattern::parse(pattern).map(|_| ()).map_err(|error| error.to_string())
}

/// Also refuses an invalid address inside `and` and `or`, where it could never match.
fn check_label_filter(filter: &LabelFilter) -> Result<(), String> {
    let mut checked = Ok(());
    filter.for_each_leaf(&mut |leaf| {
        if let LabelFilter::Ip { pattern, .. } = leaf
            && checked.is_ok()
        {
            checked = check_ip(pattern);
        }
    });
    checked
}

fn check_label_format(formats: &[LabelFormat]) -> Result<(), String> {
    let mut names: Vec<&str> = Vec::with_capacity(formats.len());
    for format in formats {
        if format.label == "__error__" {
            return Err("__error__ cannot be formatted".to_owned());
        }
        names.push(&format.label);
    }
    names.sort_unstable();
    if let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(format!("multiple label name '{}' not allowed in a single format operation", pair[0]));
    }
    for format in formats {
        if let FormatValue::Template(text) = &format.value {
            compile::check_label_template(&format.label, text)?;
        }
    }
    Ok(())
}
