//! Takes tokens from the npm package `oidc-provider`, and logs in through its forms, if it is installed.

use std::path::Path;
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
    let (larch, folder) = (build(root, true)?, TemporaryFolder::new()?);
    let status = Command::new("node")
        .args([root.join("xtask/src/oidc_peer.mjs"), larch, folder.path.clone()])
        .arg(free_port()?.to_string())
        .status();
    Ok(status.map_err(|e| Failure::because("start node", e))?.success())
}
