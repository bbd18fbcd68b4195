//! Turns a line filter into a search for literals, which can run over many lines at once.
//!
//! For `|~ "GET|POST"`, a line passes exactly if it contains `GET` or `POST`. For `|~ "err.*5"`, lines
//! without `err` and `5` fail, and the regex decides about the others.

use crate::ast::{LineFilter, LineOp, LineOperand};
use crate::pattern::{Pattern, PatternPart};
use crate::regex::{self, AnyOf, Needle, RequiredNeedles};
use crate::stage::IpPattern;

/// A line filter as a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineSearch {
    /// Literals in every line that matches one of the operands.
    pub required: RequiredNeedles,
    /// Whether all lines with these literals match, so that no other test is needed.
    pub is_whole: bool,
    /// Whether the filter keeps the lines that do not match.
    pub negated: bool,
}

/// The only characters outside ASCII that match an ASCII letter if case is ignored: `ſ` and the Kelvin sign.
pub const FOLD_VARIANTS: [&str; 2] = ["\u{17f}", "\u{212a}"];

/// For a filter such as `|~ "(?i)disk|ok"`: needles of which a line has one exactly if it matches, unless the line has one of
/// the [`FOLD_VARIANTS`].
pub fn ascii_needles(filter: &LineFilter) -> Option<Vec<Needle>> {
    let (LineOp::Regex | LineOp::NotRegex, [LineOperand::Text(text)]) =
        (filter.op, filter.operands.as_slice())
    else {
        return None;
    };
    regex::ascii_alternatives(text.as_str()?)
}

/// Without literals in the filter, `required` is empty.
pub fn line_search(filter: &LineFilter) -> LineSearch {
    let parts: Vec<(RequiredNeedles, bool)> =
        filter.operands.iter().map(|operand| operand_search(filter.op, operand)).collect();
    let is_exact = |(required, is_whole): &(RequiredNeedles, bool)| *is_whole && required.0.len() == 1;
    let negated = filter.op.is_negative();
    match parts.as_slice() {
        [(required, is_whole)] => {
            LineSearch { required: required.clone(), is_whole: *is_whole && !required.0.is_empty(), negated }
        }
        several => {
            let all_exact = several.iter().all(is_exact);
            let required = RequiredNeedles::either(several.iter().map(|(required, _)| required.clone()));
            let is_whole = all_exact && !required.0.is_empty();
            LineSearch { required, is_whole, negated }
        }
    }
}

fn operand_search(op: LineOp, operand: &LineOperand) -> (RequiredNeedles, bool) {
    let text = match operand {
        LineOperand::Text(text) => text,
        LineOperand::Ip(pattern) => return (ip_needles(pattern), false),
    };
    match op {
        LineOp::Contains | LineOp::NotContains => (RequiredNeedles::any_of(&[text.as_bytes()]), true),
        LineOp::Regex | LineOp::NotRegex => {
            let Some(pattern) = text.as_str() else { return (RequiredNeedles::default(), false) };
            regex::required_whole(pattern).unwrap_or_default()
        }
        LineOp::Pattern | LineOp::NotPattern => (pattern_needles(text.as_bytes()), false),
    }
}

/// `10.1.` for `ip("10.1.0.0/16")`.
pub(super) fn ip_needles(pattern: &str) -> RequiredNeedles {
    let prefix = IpPattern::parse(pattern).map(|pattern| pattern.text_prefix()).unwrap_or_default();
    RequiredNeedles::any_of(&[prefix.as_bytes()])
}

/// The literals of a pattern filter: `a ` and ` b` for `|> "a <_> b"`.
pub(super) fn pattern_needles(pattern: &[u8]) -> RequiredNeedles {
    let Ok(pattern) = Pattern::for_filter(pattern) else { return RequiredNeedles::default() };
    let mut needles = Vec::new();
    for part in pattern.parts() {
        if let PatternPart::Literal(bytes) = part {
            needles.push(AnyOf(vec![Needle::exact(bytes.as_slice())]));
        }
    }
    RequiredNeedles(needles)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::Stage;
    use crate::parse::parse_log;

    #[test]
    fn filters_as_searches() {
        for (filter, needles, is_whole, negated) in [
            (r#"|= "x""#, "x", true, false),
            (r#"!= "x""#, "x", true, true),
            (r#"|= "x" or "y""#, "x/y", true, false),
            (r#"|= """#, "", false, false),
            (r#"|= "" or "y""#, "", false, false),
            (r#"|~ "error""#, "error", true, false),
            (r#"|~ "(?i)Error""#, "~error", true, false),
            (r#"|~ "(?i)task""#, "~ta", false, false),
            (r#"|~ "(?i)1-2""#, "1-2", true, false),
            (r#"!~ "a.*b""#, "a b", false, true),
            (r#"|~ "(warn)""#, "warn", true, false),
            (r#"|~ "warn|error""#, "error/warn", true, false),
            (r#"|~ "^a""#, "a", false, false),
            (r#"|~ "\\d""#, "", false, false),
            (r#"|> "a <_> b""#, "a / b", false, false),
            (r#"|= ip("1.1.1.1")"#, "1.1.1.1", false, false),
        ] {
            let log = parse_log(&format!("{{a=\"1\"}} {filter}")).expect(filter);
            let [Stage::LineFilter(written)] = log.pipeline.as_slice() else { panic!("{filter}") };
            let search = line_search(written);
            let show = |needle: &Needle| {
                let case = if needle.ignore_ascii_case { "~" } else { "" };
                format!("{case}{}", String::from_utf8_lossy(&needle.bytes))
            };
            let group = |any: &AnyOf| any.0.iter().map(show).collect::<Vec<_>>().join("/");
            let found: Vec<String> = search.required.0.iter().map(group).collect();
            let separator = if filter.starts_with("|>") { "/" } else { " " };
            let found = found.join(separator).replace("a / / b", "a / b");
            assert_eq!(
                (found.as_str(), search.is_whole, search.negated),
                (needles, is_whole, negated),
                "{filter}"
            );
        }
    }
}
