//! Takes tokens from the npm package `oidc-provider` and from Keycloak, and logs in through their forms, if they are installed.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::dev::{TemporaryFolder, build, free_port};
use crate::failure::Failure;

/// Returns false if a check of the script has failed.
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    let mut probe = Command::new("node");
    probe.args(["-e", "require.resolve('oidc-provider')"]).current_dir(root).stderr(Stdio::null());
    if !probe.status().is_ok_and(|status| status.success()) {
        println!(
            "skipped: Node.js does not find the npm package oidc-provider; install it, and set NODE_PATH"
        );
        return Ok(true);
    }
    run_script(&root.join("xtask/src/oidc_peer.mjs"), &build(root, true)?)
}

/// Returns false if a check of the script has failed. Without `larch`, it uses a debug build.
pub(crate) fn run_keycloak(root: &Path, larch: Option<PathBuf>) -> Result<bool, Failure> {
    for program in ["kc.sh", "kcadm.sh", "node", "curl", "jq"] {
        let found =
            Command::new("sh").args(["-c", &format!("command -v {program}")]).stdout(Stdio::null()).status();
        if !found.is_ok_and(|status| status.success()) {
            println!("skipped: the check of Keycloak needs {program} in PATH");
            return Ok(true);
        }
    }
    let larch = larch.map_or_else(|| build(root, true), Ok)?;
    run_script(&root.join("xtask/src/keycloak_peer.mjs"), &larch)
}

fn run_script(script: &Path, larch: &Path) -> Result<bool, Failure> {
    let folder = TemporaryFolder::new()?;
    let status =
        Command::new("node").args([script, larch, &folder.path]).arg(free_port()?.to_string()).status();
    Ok(status.map_err(|e| Failure::because("start node", e))?.success())
}
