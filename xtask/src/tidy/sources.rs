//! Tells the Rust sources of the shipped binaries from those of tests.

use crate::syntax::Outline;
use crate::tree::File;

pub(super) struct Source {
    pub(super) path: String,
    pub(super) outline: Outline,
}

pub(super) fn is_test(file: &File) -> bool {
    file.name() == "tests.rs" || file.is_below(&["tests"])
}

/// Removes the files of each `#[cfg(test)] mod name;`.
pub(super) fn remove_test_modules(sources: &mut Vec<Source>) {
    let mut test_modules = Vec::new();
    for source in sources.iter() {
        for module in &source.outline.test_modules {
            test_modules.push(format!("{}/{module}", folder_of_modules(&source.path)));
        }
    }
    sources.retain(|source| {
        let is_test = |module: &String| {
            let rest = source.path.strip_prefix(module.as_str());
            rest.is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
        };
        !test_modules.iter().any(is_test)
    });
}

/// The folder with the child modules of a file.
fn folder_of_modules(path: &str) -> String {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    match name {
        "lib.rs" | "main.rs" | "mod.rs" => folder.to_owned(),
        _ => format!("{folder}/{}", name.trim_end_matches(".rs")),
    }
}
