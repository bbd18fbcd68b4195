//! `cargo xtask dev --cluster`: runs `larch` as a cluster of processes with one role each until Ctrl-C.
//!
//! The tests have code that starts clusters with an S3 server. This command builds it as a program and runs that.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::dev::Options;
use crate::failure::Failure;
use crate::repository::{cargo, workspace};

/// Replaces this process, so that signals reach the cluster. Returns only if that fails.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), Failure> {
    let mut build = cargo(root);
    build.args(["build", "--locked", "--package", "larch-tests", "--bins"]);
    if !options.debug {
        build.arg("--release");
    }
    let status = build.status().map_err(|e| Failure::because("start cargo build", e))?;
    if !status.success() {
        return Err(Failure::new(format!("cargo build failed: {status}")));
    }
    let folder = workspace(root)?.target.join(if options.debug { "debug" } else { "release" });
    let mut command = Command::new(folder.join("dev-cluster"));
    if let Some(seconds) = options.seconds {
        command.arg(seconds.to_string());
    }
    Err(Failure::because("start the cluster", command.exec()))
}
