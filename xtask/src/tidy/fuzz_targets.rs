//! Every `pub fn fuzz_*` has a target in `fuzz/`, and every target has its function. CI does not build that package.

use std::path::Path;

use super::Violation;
use crate::failure::Failure;
use crate::tree::rust_sources;

const TARGETS: &str = "fuzz/src/main.rs";

pub(crate) struct FuzzFunction {
    /// The name without `fuzz_`.
    pub(crate) target: String,
    path: String,
    line: usize,
}

pub(super) fn check(root: &Path) -> Result<Vec<Violation>, Failure> {
    let functions = functions(root)?;
    let file = rust_sources(root)?.into_iter().find(|file| file.path == TARGETS);
    let text = file.map(|file| file.text()).transpose()?.flatten().unwrap_or_default();
    let mut violations = Vec::new();
    let mut targets = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let Some(name) = name_after(line, "Target(\"") else { continue };
        let calls_it = line.split_once("::fuzz_").and_then(|(_, rest)| name_after(rest, "")) == Some(name);
        if !calls_it || !functions.iter().any(|function| function.target == name) {
            let message = format!("the target `{name}` must call an existing function `fuzz_{name}`");
            violations.push(Violation::new(TARGETS, index + 1, message));
        }
        targets.push(name);
    }
    for FuzzFunction { target, path, line } in &functions {
        if !targets.contains(&target.as_str()) {
            let message = format!("`fuzz_{target}` has no target: add it to {TARGETS}");
            violations.push(Violation::new(path, *line, message));
        }
    }
    Ok(violations)
}

pub(crate) fn functions(root: &Path) -> Result<Vec<FuzzFunction>, Failure> {
    let mut functions = Vec::new();
    for file in rust_sources(root)? {
        for (index, line) in file.text()?.unwrap_or_default().lines().enumerate() {
            if let Some(name) = name_after(line, "pub fn fuzz_") {
                functions.push(FuzzFunction {
                    target: name.to_owned(),
                    path: file.path.clone(),
                    line: index + 1,
                });
            }
        }
    }
    Ok(functions)
}

/// The identifier after the start of a line.
fn name_after<'a>(line: &'a str, start: &str) -> Option<&'a str> {
    line.trim_start().strip_prefix(start)?.split(|c: char| !c.is_alphanumeric() && c != '_').next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn names_functions_and_targets_without_a_counterpart() {
        let scratch = Scratch::new();
        scratch.write(
            "crates/a/src/lib.rs",
            "pub fn fuzz_good() {}\npub fn fuzz_new() {}\npub fn fuzz_other() {}\n",
        );
        scratch.write(
            TARGETS,
            "Target(\"good\", a::fuzz_good),\nTarget(\"old\", a::fuzz_old),\nTarget(\"other\", a::fuzz_good),\n",
        );
        let lines: Vec<String> = check(scratch.root()).unwrap().iter().map(ToString::to_string).collect();
        assert_eq!(
            lines,
            [
                "fuzz/src/main.rs:2: the target `old` must call an existing function `fuzz_old`",
                "fuzz/src/main.rs:3: the target `other` must call an existing function `fuzz_other`",
                "crates/a/src/lib.rs:2: `fuzz_new` has no target: add it to fuzz/src/main.rs",
            ]
        );
    }
}
