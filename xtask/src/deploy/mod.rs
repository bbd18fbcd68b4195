//! `deploy-check`, `image`, `release` and `kubernetes`: everything that installs Larch.
//!
//! The checks use the tools that this machine has, and name those that are missing.

mod access;
mod chart;
pub(crate) mod image;
pub(crate) mod kubernetes;
pub(crate) mod release;
mod rules;
mod sbom;
mod terraform;
mod tool;

use std::path::Path;

use crate::failure::Failure;

/// Result of a check that found no problem.
enum Outcome {
    Passed,
    /// The check did not run, or only in part, because of this reason.
    Skipped(String),
}

struct Check {
    name: &'static str,
    run: fn(&Path) -> Result<Outcome, Failure>,
}

const CHECKS: [Check; 15] = [
    Check { name: "chart: lint", run: chart::lint },
    Check { name: "chart: settings", run: chart::settings },
    Check { name: "chart: memory of SQL", run: chart::sql_memory },
    Check { name: "chart: settings of the agent", run: chart::agent_settings },
    Check { name: "chart: schemas of Kubernetes", run: chart::schemas },
    Check { name: "chart: schemas of operators", run: chart::operator_schemas },
    Check { name: "chart: refuses bad values", run: chart::refusals },
    Check { name: "chart: access control", run: access::check },
    Check { name: "chart: the agent alone", run: chart::agent_alone },
    Check { name: "k8s: manifests are fresh", run: chart::manifests_are_fresh },
    Check { name: "rules", run: rules::check },
    Check { name: "terraform: format", run: terraform::format },
    Check { name: "terraform: module", run: terraform::module },
    Check { name: "terraform: example", run: terraform::example },
    Check { name: "workflows", run: release::lint_workflows },
];

/// Returns whether all checks passed or were skipped.
pub(crate) fn run(root: &Path, writes_manifests: bool) -> Result<bool, Failure> {
    if writes_manifests {
        chart::write_manifests(root)?;
    }
    Ok(check(root).is_ok())
}

/// Runs all checks and returns what was skipped. The error lists the checks that failed.
pub(crate) fn check(root: &Path) -> Result<Vec<String>, Failure> {
    let mut skipped = Vec::new();
    let mut failed = Vec::new();
    for check in CHECKS {
        match (check.run)(root) {
            Ok(Outcome::Passed) => println!("passed   {}", check.name),
            Ok(Outcome::Skipped(reason)) => {
                println!("skipped  {}: {reason}", check.name);
                skipped.push(format!("{}: {reason}", check.name));
            }
            Err(failure) => {
                println!("FAILED   {}: {failure}", check.name);
                failed.push(check.name);
            }
        }
    }
    if failed.is_empty() { Ok(skipped) } else { Err(Failure::new(format!("failed: {}", failed.join(", ")))) }
}
