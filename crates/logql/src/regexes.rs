//! All regexes of a query, and the memory that they take together.
//!
//! Each regex has a limit of its own. But a query can contain thousands, and a few bytes such as `\pL{100}` can
//! need megabytes.

use larch_template::Template;
use larch_types::{MatchOp, Matcher};

use crate::ast::{
    FormatValue, LabelFilter, LabelTarget, LineFilter, LineOp, LineOperand, LogExpr, MetricExpr, Stage,
    Unwrap,
};
use crate::compile;
use crate::error::{ParseError, SemanticError};
use crate::regex::{self, MAX_SIZE};

/// The memory of the compiled regexes of matchers, without the tables of their searches.
pub fn matcher_regex_bytes<'m>(matchers: impl IntoIterator<Item = &'m Matcher>) -> u64 {
    Total::of_matchers(matchers).program_bytes
}

/// All memory that the regexes of a log query may take on one thread.
pub(crate) fn log_regex_bytes(log: &LogExpr) -> u64 {
    let mut total = Total::default();
    visit_log(log, &mut |regex, has_groups| total.add(regex, has_groups));
    total.program_bytes.saturating_add(total.search_bytes)
}

/// Refuses a query whose regexes together are too large to build.
pub(crate) fn check_log_regexes(log: &LogExpr) -> Result<(), ParseError> {
    let mut total = Total::default();
    visit_log(log, &mut |regex, has_groups| total.add(regex, has_groups));
    total.check()
}

/// Like `check_log_regexes`.
pub(crate) fn check_metric_regexes(metric: &MetricExpr) -> Result<(), ParseError> {
    let mut total = Total::default();
    visit_metric(metric, &mut |regex, has_groups| total.add(regex, has_groups));
    total.check()
}

/// Whether a matcher needs more than comparing texts. Compiling and applying it may then take long.
pub fn needs_automaton(matcher: &Matcher) -> bool {
    matcher_regex_bytes([matcher]) > 0
}

/// Refuses matchers whose regexes together are too large to build.
pub fn check_matcher_regexes<'m>(matchers: impl IntoIterator<Item = &'m Matcher>) -> Result<(), ParseError> {
    Total::of_matchers(matchers).check()
}

#[derive(Default)]
struct Total {
    size: u64,
    program_bytes: u64,
    /// For one thread.
    search_bytes: u64,
}

impl Total {
    fn of_matchers<'m>(matchers: impl IntoIterator<Item = &'m Matcher>) -> Self {
        let mut total = Self::default();
        for matcher in matchers {
            visit_matcher(matcher, &mut |regex, has_groups| total.add(regex, has_groups));
        }
        total
    }

    /// Ignores invalid regexes. Other checks report them.
    fn add(&mut self, regex: &str, has_groups: bool) {
        if let Some(size) = regex::size(regex, has_groups) {
            self.size = self.size.saturating_add(size.total());
            self.program_bytes = self.program_bytes.saturating_add(size.program_bytes());
            self.search_bytes = self.search_bytes.saturating_add(size.search_bytes());
        }
    }

    fn check(self) -> Result<(), ParseError> {
        if self.size > MAX_SIZE { Err(SemanticError::LargeRegexes.into()) } else { Ok(()) }
    }
}

/// Calls a function with each regex, and with whether the positions of its groups are needed.
type Visitor<'v> = dyn FnMut(&str, bool) + 'v;

/// The parser bounds how deep an expression is.
fn visit_metric(metric: &MetricExpr, visit: &mut Visitor<'_>) {
    match metric {
        MetricExpr::Range(aggregation) => {
            visit_log(&aggregation.range.log, visit);
            if let Some(unwrap) = &aggregation.range.unwrap {
                visit_unwrap(unwrap, visit);
            }
        }
        MetricExpr::Vector(aggregation) => visit_metric(&aggregation.expr, visit),
        MetricExpr::Binary(binary) => {
            visit_metric(&binary.left, visit);
            visit_metric(&binary.right, visit);
        }
        MetricExpr::LabelReplace(replace) => {
            visit_metric(&replace.expr, visit);
            visit(&replace.regex, true);
        }
        MetricExpr::Literal(_) | MetricExpr::VectorOf(_) => {}
    }
}

fn visit_log(log: &LogExpr, visit: &mut Visitor<'_>) {
    log.matchers.iter().for_each(|matcher| visit_matcher(matcher, visit));
    log.pipeline.iter().for_each(|stage| visit_stage(stage, visit));
}

fn visit_unwrap(unwrap: &Unwrap, visit: &mut Visitor<'_>) {
    unwrap.filters.iter().for_each(|filter| visit_label_filter(filter, visit));
}

fn visit_stage(stage: &Stage, visit: &mut Visitor<'_>) {
    match stage {
        Stage::LineFilter(filter) => visit_line_filter(filter, visit),
        Stage::Regexp(regex) => visit(regex, true),
        Stage::LabelFilter(filter) => visit_label_filter(filter, visit),
        Stage::LineFormat(template) => visit_template(template, visit),
        Stage::LabelFormat(formats) => {
            for format in formats {
                if let FormatValue::Template(template) = &format.value {
                    visit_template(template, visit);
                }
            }
        }
        Stage::Drop(targets) | Stage::Keep(targets) => {
            for target in targets {
                if let LabelTarget::Matching(matcher) = target {
                    visit_matcher(matcher, visit);
                }
            }
        }
        Stage::Json(_) | Stage::Logfmt(_) | Stage::Pattern(_) | Stage::Unpack | Stage::Decolorize => {}
    }
}

fn visit_line_filter(filter: &LineFilter, visit: &mut Visitor<'_>) {
    if !matches!(filter.op, LineOp::Regex | LineOp::NotRegex) {
        return;
    }
    for operand in &filter.operands {
        if let LineOperand::Text(text) = operand
            && let Some(regex) = text.as_str()
        {
            visit(regex, false);
        }
    }
}

fn visit_label_filter(filter: &LabelFilter, visit: &mut Visitor<'_>) {
    filter.for_each_leaf(&mut |leaf| {
        if let LabelFilter::Text(matcher) = leaf {
            visit_matcher(matcher, visit);
        }
    });
}

fn visit_matcher(matcher: &Matcher, visit: &mut Visitor<'_>) {
    if matches!(matcher.op, MatchOp::Regex | MatchOp::NotRegex) {
        visit(&matcher.value, false);
    }
}

fn visit_template(text: &str, visit: &mut Visitor<'_>) {
    let Ok(template) = Template::parse("", text, compile::uncompiled) else { return };
    for regex in template.regex_literals().filter_map(|regex| str::from_utf8(regex).ok()) {
        visit(regex, true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::Expr;
    use crate::parse::{parse, parse_selector, parse_selectors};

    #[track_caller]
    fn check(query: &str, allowed: bool) {
        let checked = match parse(query).unwrap() {
            Expr::Log(log) => check_log_regexes(&log),
            Expr::Metric(metric) => check_metric_regexes(&metric),
        };
        assert_eq!(checked.is_ok(), allowed, "{query:.200}");
    }

    #[test]
    fn many_small_ones_or_few_large_ones() {
        let filters = |filter: &str, count: usize| format!(r#"{{a="b"}}{}"#, filter.repeat(count));
        check(&filters(r#" |~ "status=[45]\\d\\d""#, 4000), true);
        check(&filters(r#" |~ "(?i)error|warn(ing)?|fatal""#, 3000), true);
        check(&filters(r#" |~ "\\pL{100}""#, 5), true);
        for heavy in [
            r#" |~ "\\pL{100}""#,
            r#" !~ "\\pL{100}""#,
            r#" | x=~"\\pL{100}""#,
            r#" | a="b" or x!~"\\pL{100}""#,
            r#" | regexp "(?P<x>\\pL{100})""#,
            r#" | drop x=~"\\pL{100}""#,
            r#" | keep x!~"\\pL{100}""#,
            r#" | line_format "{{regexReplaceAll `\\pL{100}` .x `y`}}""#,
            r#" | label_format x="{{count `\\pL{100}` .x}}""#,
        ] {
            check(&filters(heavy, 50), false);
            check(&format!("rate({}[1m])", filters(heavy, 50)), false);
        }
        check(&format!(r#"{{a=~"b"{}}}"#, r#",a=~"\\pL{100}""#.repeat(50)), false);
        check(&format!(r#"rate({{a="b"}}| unwrap x{}[1m])"#, r#"| a=~"\\pL{100}""#.repeat(50)), false);
        let range = r#"rate({a="b"} |~ "\\pL{100}"[1m])"#;
        check(&format!("{range}{}", format!("+ {range}").repeat(50)), false);
        // Groups count only if their positions are needed.
        let groups = "(.?)".repeat(2000);
        check(&filters(&format!(r#" |~ "{groups}""#), 1), true);
        check(&filters(&format!(r#" | regexp "(?P<x>x){groups}""#), 1), false);
        check(&filters(&format!(r#" | line_format "{{{{regexReplaceAll `{groups}` .x `y`}}}}""#), 1), false);
        check(&format!(r#"label_replace({range}, "a", "b", "c", "{groups}")"#), false);
        let replaced = (0..50).fold("vector(1)".to_owned(), |inner, _| {
            format!(r#"label_replace({inner}, "a", "b", "c", "\\pL{{100}}")"#)
        });
        check(&replaced, false);
    }

    /// Each of them is within the limit for one regex.
    #[test]
    fn selectors_of_one_request_count_together() {
        let selector = r#"{a=~"\\pL{300}"}"#.to_owned();
        assert!(parse_selector(&selector).is_ok());
        assert!(parse_selectors(&[selector.clone(), selector.clone()]).is_ok());
        assert!(parse_selectors(&vec![selector; 10]).is_err());
    }

    #[test]
    fn only_automata_take_memory() {
        let bytes = |selector: &str| matcher_regex_bytes(&parse_selector(selector).unwrap());
        assert_eq!(bytes(r#"{a="b", c=~"x|y", d=~"checkout-.*", e=~".+"}"#), 0);
        assert!(bytes(r#"{a=~"\\pL{100}"}"#) > 1 << 20);
    }
}
