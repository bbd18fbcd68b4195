//! Runs `cargo deny check`. Skips it if the tool is not installed, and skips the parts whose input cannot be
//! downloaded.

use std::path::Path;
use std::process::Stdio;

use super::{StepReport, run_cargo, skip};
use crate::failure::Failure;
use crate::repository::cargo;

pub(super) fn run(root: &Path) -> Result<StepReport, Failure> {
    if !succeeds(root, &["deny", "--version"])? {
        return Ok(skip(
            "everything, because cargo-deny is not installed (`cargo install cargo-deny --locked`)",
        ));
    }
    // cargo-deny also reads the crates of other platforms, which a build does not download.
    if !succeeds(root, &["fetch", "--locked"])? {
        return Ok(skip("everything, because the crates of other platforms cannot be downloaded"));
    }
    run_cargo(root, &["deny", "check", "bans", "licenses", "sources"])?;
    if !succeeds(root, &["deny", "fetch", "db"])? {
        return Ok(skip("advisories, because their database cannot be downloaded"));
    }
    run_cargo(root, &["deny", "check", "advisories"])
}

/// Runs a command without output.
fn succeeds(root: &Path, args: &[&str]) -> Result<bool, Failure> {
    let mut command = cargo(root);
    command.args(args).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let status = command.status().map_err(|e| Failure::because("start cargo", e))?;
    Ok(status.success())
}
