//! `cargo xtask tidy`: checks the rules of the repository.
//!
//! Each check is a function from the root folder to a list of violations, so that tests can run it on small
//! repositories.

mod arrows;
mod banned;
mod budgets;
mod bundle;
mod circles;
mod code;
mod doc_paths;
mod error_types;
pub(crate) mod fuzz_targets;
mod layers;
mod manifests;
pub(crate) mod metrics;
mod module_docs;
mod promql;
mod runbooks;
mod sources;
#[cfg(test)]
mod tests;
mod tuples;

use std::path::Path;
use std::time::Instant;

use crate::failure::Failure;

/// A place that breaks a rule. The message says how to fix it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Violation {
    /// Relative to the root, with `/`.
    path: String,
    /// Starts from 1.
    line: usize,
    message: String,
}

impl Violation {
    fn new(path: impl Into<String>, line: usize, message: impl Into<String>) -> Self {
        Self { path: path.into(), line, message: message.into() }
    }
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}: {}", self.path, self.line, self.message)
    }
}

type Check = fn(&Path) -> Result<Vec<Violation>, Failure>;

/// Checks that need only the sources. The check of metric names also needs a built `larch`.
const CHECKS: [Check; 9] = [
    arrows::check,
    manifests::check,
    module_docs::check,
    code::check,
    banned::check,
    doc_paths::check,
    runbooks::check,
    fuzz_targets::check,
    bundle::check,
];

/// Runs all checks that need only the sources. Violations are sorted by file and line.
pub(crate) fn check_sources(root: &Path) -> Result<Vec<Violation>, Failure> {
    let mut violations = Vec::new();
    for check in CHECKS {
        violations.extend(check(root)?);
    }
    violations.sort();
    Ok(violations)
}

/// Returns whether there are no violations.
#[expect(clippy::disallowed_methods, reason = "prints the duration")]
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    let start = Instant::now();
    let mut violations = check_sources(root)?;
    if metrics::are_used(root)? {
        match metrics::newest_binary(root, "larch")? {
            Some(binary) => violations.extend(metrics::check(root, &metrics::Inventory::read(&binary)?)?),
            None => {
                println!("tidy: skipped metric names, which need a built larch (`cargo build -p larch`)")
            }
        }
    }
    println!("{} ({:.1} s)", report(&violations), start.elapsed().as_secs_f64());
    Ok(violations.is_empty())
}

/// Lists the violations and their number.
pub(crate) fn report(violations: &[Violation]) -> String {
    let mut report = String::new();
    for violation in violations {
        report.push_str(&format!("{violation}\n"));
    }
    match violations.len() {
        0 => report.push_str("tidy: no violations"),
        1 => report.push_str("tidy: 1 violation"),
        count => report.push_str(&format!("tidy: {count} violations")),
    }
    report
}

/// The first line that begins with the word `key`, or else the first line that contains it, or else 1.
fn line_of_key(text: &str, key: &str) -> usize {
    let in_name = |c: char| c.is_alphanumeric() || c == '-' || c == '_';
    let starts_with_key = |line: &str| {
        let rest = line.trim_start().trim_start_matches('[').strip_prefix(key);
        rest.is_some_and(|rest| !rest.starts_with(in_name))
    };
    let contains_key = |line: &str| {
        let mut places = line.match_indices(key).map(|(at, _)| (&line[..at], &line[at + key.len()..]));
        places.any(|(before, after)| !before.ends_with(in_name) && !after.starts_with(in_name))
    };
    let index = text.lines().position(starts_with_key).or_else(|| text.lines().position(contains_key));
    index.map_or(1, |index| index + 1)
}
