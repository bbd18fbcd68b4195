//! Limits the length of files and functions. Tests do not count: code under `#[cfg(test)]`, files named
//! `tests.rs`, and folders named `tests`. Of the web interface, only the length of files is checked.

use std::collections::BTreeMap;
use std::path::Path;

use super::Violation;
use super::ratchet::{self, Budget, Measurement};
use super::sources::shipped;
use crate::failure::Failure;
use crate::{tree, ui};

/// Longer files are hard to review.
const FILE_LINES: usize = 500;

/// Longer functions do not fit on a screen.
const FUNCTION_LINES: usize = 70;

pub(super) fn check(root: &Path) -> Result<Vec<Violation>, Failure> {
    let sources = shipped(root)?;
    let mut files = BTreeMap::new();
    let mut functions: BTreeMap<String, Measurement> = BTreeMap::new();
    for source in &sources {
        let path = &source.path;
        let lines = source.text.lines().count() - source.items.test_lines;
        files.insert(path.clone(), Measurement { path: path.clone(), line: 1, lines });
        for function in &source.items.functions {
            let measured = Measurement { path: path.clone(), line: function.line, lines: function.lines };
            let longest = functions.entry(format!("{path} {}", function.name)).or_insert(measured);
            if function.lines > longest.lines {
                longest.line = function.line;
                longest.lines = function.lines;
            }
        }
    }
    for file in tree::files(root)? {
        if matches!(file.extension(), "ts" | "tsx" | "css") && !ui::is_test(&file) {
            let lines = file.text()?.unwrap_or_default().lines().count();
            files.insert(file.path.clone(), Measurement { path: file.path, line: 1, lines });
        }
    }
    let file_budget = Budget { list: "xtask/ratchet/files.txt", kind: "file", lines: FILE_LINES };
    let function_budget =
        Budget { list: "xtask/ratchet/functions.txt", kind: "function", lines: FUNCTION_LINES };
    let mut violations = ratchet::check(root, &file_budget, &files)?;
    violations.extend(ratchet::check(root, &function_budget, &functions)?);
    Ok(violations)
}
