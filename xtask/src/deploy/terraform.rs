//! Checks of the Terraform module and its example, with OpenTofu or Terraform.

use std::path::Path;
use std::process::Command;

use super::Outcome;
use super::tool::output;
use crate::failure::Failure;
use crate::repository::workspace;

const MODULE: &str = "terraform/modules/storage";
const EXAMPLE: &str = "terraform/examples/eks";

const NO_TERRAFORM: &str = "neither tofu nor terraform is installed";

/// `init` says one of these if it cannot download a provider.
const UNREACHABLE: [&str; 3] = [
    "Failed to query available provider packages",
    "Failed to resolve provider packages",
    "Failed to install provider",
];

pub(super) fn format(root: &Path) -> Result<Outcome, Failure> {
    let formatted = output(terraform(root)?.args(["fmt", "-check", "-diff", "-recursive", "terraform"]))?;
    Ok(formatted.map_or_else(|| Outcome::Skipped(NO_TERRAFORM.to_owned()), |_| Outcome::Passed))
}

pub(super) fn module(root: &Path) -> Result<Outcome, Failure> {
    run(root, MODULE, &["validate", "test"])
}

pub(super) fn example(root: &Path) -> Result<Outcome, Failure> {
    run(root, EXAMPLE, &["validate"])
}

fn run(root: &Path, folder: &str, commands: &[&str]) -> Result<Outcome, Failure> {
    let folder = format!("-chdir={folder}");
    match output(terraform(root)?.args([&folder, "init", "-backend=false", "-input=false", "-no-color"])) {
        Ok(Some(_)) => {}
        Ok(None) => return Ok(Outcome::Skipped(NO_TERRAFORM.to_owned())),
        Err(failure) if UNREACHABLE.iter().any(|text| failure.to_string().contains(text)) => {
            return Ok(Outcome::Skipped("the AWS provider cannot be downloaded".to_owned()));
        }
        Err(failure) => return Err(failure),
    }
    for &command in commands {
        output(terraform(root)?.args([folder.as_str(), command, "-no-color"]))?;
    }
    Ok(Outcome::Passed)
}

/// Prefers OpenTofu, which CI installs. Keeps downloaded providers out of the source folders.
fn terraform(root: &Path) -> Result<Command, Failure> {
    let has_tofu = output(Command::new("tofu").arg("version"))?.is_some();
    let mut command = Command::new(if has_tofu { "tofu" } else { "terraform" });
    command.current_dir(root).env("TF_DATA_DIR", workspace(root)?.target.join("terraform"));
    command.env("CHECKPOINT_DISABLE", "1");
    Ok(command)
}
