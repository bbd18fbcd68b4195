//! Finds, reads and checks the files that the user names.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use larch_config::MAX_DOCUMENT_BYTES;
use larch_rules::{FileKind, RuleFiles, RuleNamespaces};

use crate::failure::Failure;
use crate::terminal::{counted, note};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl rules lint rules/
  larchctl rules lint shop.yaml payments.yaml")]
pub(crate) struct LintArgs {
    /// Rule files, or folders with *.yaml and *.yml files at any depth
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
}

impl LintArgs {
    pub(super) fn run(self) -> Result<(), Failure> {
        let files = read_files(&self.paths)?;
        if !files.problems.is_empty() {
            return Err(Failure::Problems(list_problems(&files)));
        }
        let groups: Vec<_> = files.namespaces.values().flatten().collect();
        let rules = counted(groups.iter().map(|group| group.rules.len() as u64).sum(), "rule");
        note(format_args!("No problems in {} with {rules}.", counted(groups.len() as u64, "group")));
        let statements = groups.iter().flat_map(|group| &group.rules).filter(|rule| !rule.sql.is_empty());
        if let count @ 1.. = statements.count() {
            note(format_args!(
                "The sql of {} is not checked, because only a server can parse it. It does so in `rules sync`.",
                counted(count as u64, "rule")
            ));
        }
        Ok(())
    }
}

/// Fails with all problems of all files.
pub(super) fn read_rules(paths: &[PathBuf]) -> Result<RuleNamespaces, Failure> {
    let files = read_files(paths)?;
    if files.problems.is_empty() {
        return Ok(files.namespaces);
    }
    Err(Failure::Usage(format!("the rule files are invalid:\n{}", list_problems(&files))))
}

/// Returns the named files, and those of one kind in the named folders, each once. A folder without any is an error.
pub(super) fn find_files(paths: &[PathBuf], kind: FileKind) -> Result<Vec<PathBuf>, Failure> {
    let mut files = Vec::new();
    let mut seen = BTreeSet::new();
    for path in paths {
        let mut found = Vec::new();
        if path.is_dir() {
            search(path, kind, &mut BTreeSet::new(), &mut found)?;
        } else {
            found.push(path.clone());
        }
        if found.is_empty() {
            let kind = if kind == FileKind::Rules { "rule" } else { "test" };
            return Err(Failure::input(path, format_args!("the folder has no {kind} files (*.yaml, *.yml)")));
        }
        // A pipe has no canonical path.
        found.retain(|file| seen.insert(file.canonicalize().unwrap_or_else(|_| file.clone())));
        files.append(&mut found);
    }
    Ok(files)
}

pub(super) fn read_text(path: &Path) -> Result<String, Failure> {
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(MAX_DOCUMENT_BYTES as u64 + 1).read_to_string(&mut text));
    if read.map_err(|error| Failure::input(path, error))? > MAX_DOCUMENT_BYTES {
        return Err(Failure::input(
            path,
            format_args!("larger than {} MB: split it", MAX_DOCUMENT_BYTES >> 20),
        ));
    }
    Ok(text)
}

fn read_files(paths: &[PathBuf]) -> Result<RuleFiles, Failure> {
    let mut files = RuleFiles::default();
    for path in find_files(paths, FileKind::Rules)? {
        let namespace = path.file_stem().unwrap_or_default().to_string_lossy();
        files.add(&path.display().to_string(), &namespace, &read_text(&path)?);
    }
    Ok(files)
}

fn list_problems(files: &RuleFiles) -> String {
    Vec::from_iter(files.problems.iter().map(ToString::to_string)).join("\n")
}

/// Follows links, and skips hidden names. `visited` ends circles of links.
fn search(
    folder: &Path,
    kind: FileKind,
    visited: &mut BTreeSet<PathBuf>,
    found: &mut Vec<PathBuf>,
) -> Result<(), Failure> {
    let failed = |error| Failure::input(folder, error);
    if !visited.insert(folder.canonicalize().map_err(failed)?) {
        return Ok(());
    }
    let entries = folder.read_dir().map_err(failed)?.map(|entry| Ok(entry?.file_name()));
    let mut names = entries.collect::<io::Result<Vec<_>>>().map_err(failed)?;
    names.retain(|name| !name.as_encoded_bytes().starts_with(b"."));
    names.sort();
    for path in names.iter().map(|name| folder.join(name)) {
        if path.is_dir() {
            search(&path, kind, visited, found)?;
        } else if path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml")
            && FileKind::of(&read_text(&path)?).is_none_or(|actual| actual == kind)
        {
            found.push(path);
        }
    }
    Ok(())
}
