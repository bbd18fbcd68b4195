//! Errors that leave a crate have a type, so that callers can tell them apart.

use super::Violation;
use super::sources::Source;

/// These only print their errors.
const TOOLS: [&str; 2] = ["bench/", "xtask/"];

pub(super) fn check(sources: &[Source]) -> Vec<Violation> {
    let mut violations = Vec::new();
    for source in sources {
        if TOOLS.iter().any(|folder| source.path.starts_with(folder)) {
            continue;
        }
        for line in &source.outline.string_errors {
            let message = "this public error is a string: give it a type, or make the item `pub(crate)`";
            violations.push(Violation::new(&source.path, *line, message));
        }
    }
    violations
}
