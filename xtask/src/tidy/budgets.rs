//! Limits the length of files and functions. Tests do not count: code under `#[cfg(test)]`, files named
//! `tests.rs`, and folders named `tests`. Of the web interface, only the length of files is checked.

use std::path::Path;

use super::Violation;
use super::sources::Source;
use crate::failure::Failure;
use crate::syntax::Function;
use crate::{tree, ui};

struct Budget {
    kind: &'static str,
    lines: usize,
}

/// Longer files are hard to review.
const FILE: Budget = Budget { kind: "file", lines: 500 };

/// Longer functions do not fit on a screen.
const FUNCTION: Budget = Budget { kind: "function", lines: 70 };

pub(super) fn check(root: &Path, sources: &[Source]) -> Result<Vec<Violation>, Failure> {
    let mut violations = Vec::new();
    for Source { path, outline } in sources {
        violations.extend(FILE.check(path, 1, outline.lines));
        for Function { line, lines } in &outline.functions {
            violations.extend(FUNCTION.check(path, *line, *lines));
        }
    }
    for file in tree::files(root)? {
        if matches!(file.extension(), "ts" | "tsx" | "css") && !ui::is_test(&file) {
            let lines = file.text()?.unwrap_or_default().lines().count();
            violations.extend(FILE.check(&file.path, 1, lines));
        }
    }
    Ok(violations)
}

impl Budget {
    fn check(&self, path: &str, line: usize, lines: usize) -> Option<Violation> {
        let Self { kind, lines: allowed } = self;
        (lines > *allowed).then(|| {
            let message =
                format!("this {kind} has {lines} lines outside tests, {allowed} are allowed: split it");
            Violation::new(path, line, message)
        })
    }
}
