//! `cargo xtask ci`: runs the CI steps in order and stops at the first failure.

mod applications;
mod clippy;
mod deny;
mod features;
mod interface;
mod test_run;

use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use crate::deploy;
use crate::failure::Failure;
use crate::repository::{cargo, workspace};
use crate::tidy::metrics::{self, Inventory};
use crate::tidy::{self, Violation};

/// Every step that compiles passes these. Other packages or features would compile most dependencies again.
const EVERYTHING: [&str; 3] = ["--workspace", "--locked", "--features=larch-tests/sql"];

#[derive(Clone, Copy)]
struct Step {
    name: &'static str,
    run: fn(&Path) -> Result<StepReport, Failure>,
}

/// The result of a successful step.
#[derive(Default)]
struct StepReport {
    note: Option<String>,
    /// Parts that were skipped, with the reason.
    skipped: Vec<String>,
}

const STEPS: [Step; 11] = [
    Step { name: "format", run: format },
    Step { name: "tidy", run: check_sources },
    Step { name: "features", run: features::run },
    Step { name: "deny", run: deny::run },
    Step { name: "build", run: build },
    Step { name: "tests", run: test_run::run },
    Step { name: "metric-names", run: metric_names },
    Step { name: "interface", run: interface::run },
    Step { name: "applications", run: applications::run },
    Step { name: "deploy", run: deployment },
    Step { name: "clippy", run: clippy::run },
];

/// Runs the steps with these names, or all. Returns whether they passed.
pub(crate) fn run(root: &Path, names: &[String]) -> Result<bool, Failure> {
    let steps = choose(names)?;
    run_steps(root, &steps, &mut io::stdout()).map_err(|e| Failure::because("write to the terminal", e))
}

fn choose(names: &[String]) -> Result<Vec<Step>, Failure> {
    let known = STEPS.map(|step| step.name);
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(Failure::new(format!("`{name}` is not a step: choose from {}", known.join(", "))));
    }
    let is_chosen = |step: &Step| names.is_empty() || names.iter().any(|name| name == step.name);
    let mut steps: Vec<Step> = STEPS.into_iter().filter(is_chosen).collect();
    if steps.iter().any(|step| step.name == "clippy")
        && let Some(tests) = steps.iter_mut().find(|step| step.name == "tests")
    {
        tests.run = test_run::run_beside_lints;
    }
    Ok(steps)
}

#[expect(clippy::disallowed_methods, reason = "prints the duration of each step")]
fn run_steps(root: &Path, steps: &[Step], out: &mut dyn Write) -> io::Result<bool> {
    let mut summary = Vec::new();
    let mut skipped = Vec::new();
    let start = Instant::now();
    for step in steps {
        writeln!(out, "\n=== {}", step.name)?;
        out.flush()?;
        let step_start = Instant::now();
        let result = (step.run)(root);
        let took = seconds(step_start.elapsed());
        match result {
            Ok(passed) => {
                writeln!(out, "=== {}: passed in {took}", step.name)?;
                let note = passed.note.map(|note| format!(": {note}")).unwrap_or_default();
                summary.push(format!("  {:<13} {took:>8}{note}", step.name));
                skipped.extend(passed.skipped.iter().map(|part| format!("{}: {part}", step.name)));
            }
            Err(failure) => {
                writeln!(out, "{failure}")?;
                writeln!(out, "\nci: FAILED at `{}` after {took}; later steps did not run", step.name)?;
                return Ok(false);
            }
        }
    }
    writeln!(out, "\n=== summary")?;
    for line in summary {
        writeln!(out, "{line}")?;
    }
    writeln!(out, "ci: passed in {}", seconds(start.elapsed()))?;
    for line in skipped {
        writeln!(out, "skipped: {line}")?;
    }
    Ok(true)
}

fn skip(part: &str) -> StepReport {
    println!("skipped {part}");
    StepReport { skipped: vec![part.to_owned()], ..StepReport::default() }
}

fn seconds(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}

fn format(root: &Path) -> Result<StepReport, Failure> {
    run_cargo(root, &["fmt", "--all", "--check"])
}

/// Needs no tool but Cargo, so `.ci/run` installs the others meanwhile.
fn build(root: &Path) -> Result<StepReport, Failure> {
    run_cargo(root, &[&["test", "--no-run"][..], &EVERYTHING].concat())
}

/// Runs cargo with output to the terminal.
fn run_cargo(root: &Path, args: &[&str]) -> Result<StepReport, Failure> {
    let command = format!("cargo {}", args.join(" "));
    println!("{command}");
    let status =
        cargo(root).args(args).status().map_err(|e| Failure::because(format!("start `{command}`"), e))?;
    if status.success() {
        Ok(StepReport::default())
    } else {
        Err(Failure::new(format!("`{command}` failed: {status}")))
    }
}

fn check_sources(root: &Path) -> Result<StepReport, Failure> {
    report_violations(&tidy::check_sources(root)?)
}

/// Runs after the tests, because they build the `larch` binary that lists the metrics.
fn metric_names(root: &Path) -> Result<StepReport, Failure> {
    if !metrics::are_used(root)? {
        return Ok(StepReport {
            note: Some("dashboards and rules use no metrics".to_owned()),
            ..StepReport::default()
        });
    }
    let binary = workspace(root)?.target.join("debug/larch");
    report_violations(&metrics::check(root, &Inventory::read(&binary)?)?)
}

/// Runs after the tests, because it verifies configurations with the `larch` that they build.
fn deployment(root: &Path) -> Result<StepReport, Failure> {
    Ok(StepReport { skipped: deploy::check(root)?, ..StepReport::default() })
}

fn report_violations(violations: &[Violation]) -> Result<StepReport, Failure> {
    let report = tidy::report(violations);
    if violations.is_empty() {
        println!("{report}");
        Ok(StepReport::default())
    } else {
        Err(Failure::new(report))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes(_: &Path) -> Result<StepReport, Failure> {
        Ok(StepReport { note: Some("3 things".to_owned()), skipped: vec!["a tool is missing".to_owned()] })
    }

    fn fails(_: &Path) -> Result<StepReport, Failure> {
        Err(Failure::new("it broke"))
    }

    #[track_caller]
    fn output(steps: &[Step], passed: bool) -> String {
        let mut out = Vec::new();
        assert_eq!(run_steps(Path::new("."), steps, &mut out).unwrap(), passed);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn chooses_steps_in_their_order() {
        let names = |names: &[&str]| {
            let steps = choose(&Vec::from_iter(names.iter().map(|name| name.to_string())));
            steps.map(|steps| Vec::from_iter(steps.iter().map(|step| step.name)))
        };
        assert_eq!(names(&[]).unwrap().len(), STEPS.len());
        assert_eq!(names(&["build", "format"]).unwrap(), ["format", "build"]);
        assert!(names(&["build", "biuld"]).unwrap_err().to_string().starts_with("`biuld` is not a step"));
    }

    #[test]
    fn stops_at_the_first_failure() {
        let text = output(
            &[
                Step { name: "one", run: passes },
                Step { name: "two", run: fails },
                Step { name: "three", run: passes },
            ],
            false,
        );
        let last: Vec<&str> = text.lines().rev().take(3).collect();
        assert!(last[0].starts_with("ci: FAILED at `two` after "), "{text}");
        assert_eq!(last[2], "it broke");
        assert!(!text.contains("three"), "{text}");
    }

    #[test]
    fn summary_ends_with_skipped_parts() {
        let text = output(&[Step { name: "one", run: passes }], true);
        let (_, summary) = text.split_once("=== summary\n").unwrap();
        let lines: Vec<&str> = summary.lines().collect();
        assert!(lines[0].starts_with("  one ") && lines[0].ends_with(" s: 3 things"), "{text}");
        assert!(lines[1].starts_with("ci: passed in "), "{text}");
        assert_eq!(lines[2..], ["skipped: one: a tool is missing"]);
    }
}
