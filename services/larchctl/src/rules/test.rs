//! `rules test`: runs test files, and reports their results.

use std::path::{Path, PathBuf};

use clap::Args;
use larch_rules::{CheckFailure, FileKind, GroupProgram, RuleBudget, TestFile};

use super::files::{find_files, read_rules, read_text};
use crate::failure::Failure;
use crate::terminal::{ColorArgs, Out, Style, escape, note};

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl rules test rules/
  larchctl rules test shop.test.yaml

A test file:
  rule_files: [shop.yaml]
  tests:
    - name: many errors fire
      input_streams:
        - labels: {app: shop}
          lines:
            - {at: 1m, line: 'level=error msg="no stock"', rate: 2, for: 15m}
      alert_rule_test:
        - eval_time: 15m
          alertname: ShopErrors
          exp_alerts:
            - exp_labels: {app: shop, severity: page}"#)]
pub(crate) struct TestArgs {
    /// Test files, or folders with *.yaml and *.yml files at any depth
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    color: ColorArgs,
}

impl TestArgs {
    pub(super) fn run(self) -> Result<(), Failure> {
        let mut out = Out::new(self.color);
        let mut passed = 0;
        let mut failed = 0;
        for path in find_files(&self.paths, FileKind::Tests)? {
            let file = TestFile::read(&path.display().to_string(), &read_text(&path)?);
            let file = file.map_err(|error| Failure::Usage(error.to_string()))?;
            let groups = compile(&path, &file)?;
            for test in &file.tests {
                let failures = test.run(&groups);
                *(if failures.is_empty() { &mut passed } else { &mut failed }) += 1;
                // The exit code must tell the result also if nobody reads the report.
                match report(&mut out, &format!("{}: {}", path.display(), test.name), &failures) {
                    Ok(()) | Err(Failure::BrokenPipe) => {}
                    Err(failure) => return Err(failure),
                }
            }
        }
        note(format_args!("Tests: {passed} passed, {failed} failed."));
        if failed == 0 { Ok(()) } else { Err(Failure::Problems(String::new())) }
    }
}

/// The groups of the rule files that a test file names.
fn compile(path: &Path, file: &TestFile) -> Result<Vec<GroupProgram>, Failure> {
    let folder = path.parent().unwrap_or(path);
    let paths: Vec<PathBuf> = file.rule_files.iter().map(|name| folder.join(name)).collect();
    let groups = read_rules(&paths)?.into_values().flatten();
    let compile = |group| GroupProgram::new(group, &mut RuleBudget::default());
    groups.map(compile).collect::<Result<_, _>>().map_err(|error| Failure::input(path, error))
}

fn report(out: &mut Out, name: &str, failures: &[CheckFailure]) -> Result<(), Failure> {
    let verdict =
        if failures.is_empty() { out.paint(Style::GREEN, "ok  ") } else { out.paint(Style::RED, "FAIL") };
    out.line(format_args!("{verdict} {}", escape(name)))?;
    for CheckFailure { title, expected, got } in failures {
        out.line(format_args!("  {}", out.paint(Style::BOLD, title)))?;
        write_list(out, "expected:", Style::GREEN, expected)?;
        match got {
            Ok(got) => write_list(out, "got:", Style::RED, got)?,
            Err(error) => write_list(out, "error:", Style::RED, &[error.to_string()])?,
        }
    }
    out.flush()
}

/// Writes the lines of the items in one column, beside the heading.
fn write_list(out: &mut Out, mut heading: &str, style: Style, items: &[String]) -> Result<(), Failure> {
    let text = if items.is_empty() { "nothing".to_owned() } else { items.join("\n") };
    for line in text.lines() {
        out.line(format_args!("    {heading:<9} {}", out.paint(style, line)))?;
        heading = "";
    }
    Ok(())
}
