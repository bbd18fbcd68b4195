//! Checks regexes and templates and finds the labels that they read, without compiling them. A query may
//! contain thousands.

use larch_template::{InputUsage, Template};
use larch_types::MatchOp;

use crate::regex;
use crate::stage::{self, StageError};

/// Checks that a regex is valid. The error has Go's text.
pub(crate) fn check_regex(pattern: &str) -> Result<(), String> {
    regex::check(pattern).map_err(|error| error.to_string())
}

/// Whether a matcher matches an absent label.
pub(crate) fn matches_empty(op: MatchOp, value: &str) -> Result<bool, String> {
    let regex_matches = || regex::matches_empty(value).map_err(|error| error.to_string());
    Ok(match op {
        MatchOp::Equal => value.is_empty(),
        MatchOp::NotEqual => !value.is_empty(),
        MatchOp::Regex => regex_matches()?,
        MatchOp::NotRegex => !regex_matches()?,
    })
}

/// Checks the regex of a `regexp` parser, whose captures become labels.
pub(crate) fn check_regexp_parser(pattern: &str) -> Result<(), String> {
    let names = regex::group_names(pattern).map_err(|error| error.to_string())?;
    stage::labels_of(&names).map(|_| ()).map_err(|error| error.to_string())
}

pub(crate) fn check_line_template(text: &str) -> Result<(), String> {
    let parsed = Template::parse("line", text, uncompiled);
    parsed.map(|_| ()).map_err(|error| StageError::LineTemplate(error).to_string())
}

pub(crate) fn check_label_template(label: &str, text: &str) -> Result<(), String> {
    let parsed = Template::parse("label", text, uncompiled);
    let refused = |error| StageError::LabelTemplate { label: label.to_owned(), error }.to_string();
    parsed.map(|_| ()).map_err(refused)
}

/// The labels that a template reads. An invalid template may read everything.
pub fn template_uses(text: &str) -> InputUsage {
    match Template::parse("", text, uncompiled) {
        Ok(template) => template.input_usage(),
        Err(_) => InputUsage { fields: Vec::new(), all_fields: true, line: true },
    }
}

/// The label, if the template is nothing but its value.
pub(crate) fn single_label(text: &str) -> Option<String> {
    Template::parse("", text, uncompiled).ok()?.single_field().map(str::to_owned)
}

/// Replaces the regex compiler when a template is parsed but not run.
pub(crate) fn uncompiled(_: &str) -> Result<larch_template::Regex, larch_template::CompileError> {
    Err(larch_template::CompileError::invalid(String::new()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_in_gos_words() {
        for (pattern, error) in [
            ("(x", "error parsing regexp: missing closing ): `(x`"),
            ("x)", "error parsing regexp: unexpected ): `x)`"),
            ("[a", "error parsing regexp: missing closing ]: `[a`"),
            ("*", "error parsing regexp: missing argument to repetition operator: `*`"),
            ("[z-a]", "error parsing regexp: invalid character class range: `z-a`"),
            ("a\\", "error parsing regexp: trailing backslash at end of expression: ``"),
        ] {
            assert_eq!(check_regex(pattern).expect_err(pattern), error);
        }
        let deep = "(".repeat(5000);
        assert!(check_regex(&deep).is_err());
    }

    #[test]
    fn captures_of_the_regexp_parser() {
        assert_eq!(check_regexp_parser("(?P<a>.)(?<b>.)|x"), Ok(()));
        for (pattern, error) in [
            (r"(\d+)", "at least one named capture must be supplied"),
            ("(?P<x>a)(?P<x>b)", "duplicate extracted label name 'x'"),
            ("(", "error parsing regexp: missing closing ): `(`"),
        ] {
            assert_eq!(check_regexp_parser(pattern).expect_err(pattern), error);
        }
    }
}
