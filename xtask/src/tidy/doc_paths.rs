//! Finds paths in the documentation that do not exist.
//!
//! Checks code spans such as `crates/wal/src/log.rs` that start with a folder of the repository. Spans with a
//! space or a placeholder are commands or patterns, not paths.

use std::path::Path;

use super::Violation;
use crate::failure::Failure;
use crate::tree::files;

const FOLDERS: [&str; 14] = [
    "bench/",
    "crates/",
    "dashboards/",
    "docker/",
    "docs/",
    "fuzz/",
    "helm/",
    "k8s/",
    "proto/",
    "services/",
    "terraform/",
    "tests/",
    "ui/",
    "xtask/",
];

pub(super) fn check(root: &Path) -> Result<Vec<Violation>, Failure> {
    let mut violations = Vec::new();
    for file in files(root)? {
        if file.extension() != "md" || file.is_data() {
            continue;
        }
        let text = file.text()?.unwrap_or_default();
        for (index, line) in text.lines().enumerate() {
            // Every second part is between backticks.
            for span in line.split('`').skip(1).step_by(2) {
                let is_path = FOLDERS.iter().any(|folder| span.starts_with(folder))
                    && !span.contains(|c: char| c.is_whitespace() || "<>*{}…".contains(c));
                if !is_path {
                    continue;
                }
                let exists = root
                    .join(span)
                    .try_exists()
                    .map_err(|error| Failure::because(format!("find {span}"), error))?;
                if !exists {
                    violations.push(Violation::new(
                        &file.path,
                        index + 1,
                        format!("`{span}` does not exist"),
                    ));
                }
            }
        }
    }
    Ok(violations)
}
