//! Runs the checks that need Rust's syntax. Parsing takes most of the time of `tidy`, so each file is parsed once, and
//! all cores take part.

use std::path::Path;

use proc_macro2::TokenStream;

use super::sources::{self, Source};
use super::{Violation, banned, budgets, circles, error_types, tuples};
use crate::failure::Failure;
use crate::syntax::outline;
use crate::syntax::tokens::visit_levels;
use crate::tree::{File, rust_sources};

#[derive(Default)]
struct Findings {
    violations: Vec<Violation>,
    sources: Vec<Source>,
}

pub(super) fn check(root: &Path) -> Result<Vec<Violation>, Failure> {
    let Findings { mut violations, mut sources } = read_in_parallel(&rust_sources(root)?)?;
    sources::remove_test_modules(&mut sources);
    violations.extend(budgets::check(root, &sources)?);
    violations.extend(circles::check(&sources));
    violations.extend(error_types::check(&sources));
    Ok(violations)
}

fn read_in_parallel(files: &[File]) -> Result<Findings, Failure> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for first in 0..cores {
            threads.push(scope.spawn(move || read(files.iter().skip(first).step_by(cores))));
        }
        let mut all = Findings::default();
        for thread in threads {
            let findings = thread.join().map_err(|_| Failure::new("the parser of Rust panicked"))??;
            all.violations.extend(findings.violations);
            all.sources.extend(findings.sources);
        }
        all.sources.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(all)
    })
}

fn read<'a>(files: impl Iterator<Item = &'a File>) -> Result<Findings, Failure> {
    let mut findings = Findings::default();
    for file in files {
        if let Err(error) = parse(file, &file.text()?.unwrap_or_default(), &mut findings) {
            let message = format!("this is not valid Rust: {error}");
            findings.violations.push(Violation::new(&file.path, error.span().start().line.max(1), message));
        }
    }
    Ok(findings)
}

/// The rules that also hold for tests need only tokens, so files of tests get no syntax tree.
fn parse(file: &File, text: &str, findings: &mut Findings) -> syn::Result<()> {
    let tokens: TokenStream = text.parse()?;
    visit_levels(tokens.clone(), &mut |level| {
        banned::check_tokens(&file.path, level, &mut findings.violations);
        tuples::check_tokens(&file.path, level, &mut findings.violations);
    });
    if !sources::is_test(file) {
        findings.sources.push(Source { path: file.path.clone(), outline: outline(text, tokens)? });
    }
    Ok(())
}
