//! Lints the workspace.
//!
//! This takes minutes on two cores, while the tests and the steps after them often wait, or use one core. So the lints begin
//! beside them, at the lowest priority, and the last step gets the results from Cargo's cache.

use std::path::Path;
use std::process::Command;

use super::{EVERYTHING, StepReport, run_cargo};
use crate::failure::Failure;
use crate::repository::{SQL_ENGINE, cargo};

/// The dependencies keep their features, so only the end-to-end tests are checked again.
const WITHOUT_SQL_TESTS: [&str; 3] = ["--workspace", "--locked", SQL_ENGINE];

const FEATURE_SETS: [[&str; 3]; 2] = [EVERYTHING, WITHOUT_SQL_TESTS];

/// If the lints still run in the background, Cargo waits for them.
pub(super) fn run(root: &Path) -> Result<StepReport, Failure> {
    for features in FEATURE_SETS {
        run_cargo(root, &arguments(features))?;
    }
    Ok(StepReport::default())
}

/// Call this only after the last build, because Cargo locks the target directory.
#[expect(clippy::disallowed_methods, reason = "if this process ends first, Cargo stops at its closed pipe")]
pub(super) fn start_in_background(root: &Path) {
    let commands = FEATURE_SETS.map(|features| {
        let mut nice = Command::new("nice");
        nice.current_dir(root).args(["-n", "19"]).arg(cargo(root).get_program()).args(arguments(features));
        nice
    });
    std::thread::spawn(move || {
        for mut command in commands {
            // `run` repeats the command, and reports its failure.
            drop(command.output());
        }
    });
}

fn arguments(features: [&'static str; 3]) -> Vec<&'static str> {
    [&["clippy", "--all-targets"][..], &features, &["--", "-D", "warnings"]].concat()
}
