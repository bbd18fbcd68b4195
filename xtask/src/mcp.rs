//! Runs the official Python client of MCP against `larchctl mcp`, if it is installed.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::dev::{TemporaryFolder, build, free_port, stop};
use crate::failure::{Failure, write};
use crate::peers::start_larch;
use crate::repository::cargo;

const STOP_BUDGET: Duration = Duration::from_secs(40);

const SETTINGS: &str = "auth_enabled: false\ncommon: {path_prefix: ./data, replication_factor: 1}\n";

/// Returns false if the client could not list or call a tool.
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    let import =
        Command::new("python3").args(["-c", "from mcp import Client"]).stderr(Stdio::null()).status();
    if !import.is_ok_and(|status| status.success()) {
        println!("skipped: the Python package mcp, version 2 or later, is not installed");
        return Ok(true);
    }
    let larch = build(root, true)?;
    let built = cargo(root).args(["build", "--locked", "--package", "larchctl"]).status();
    if !built.map_err(|e| Failure::because("start cargo build", e))?.success() {
        return Ok(false);
    }
    let folder = TemporaryFolder::new()?;
    let port = free_port()?;
    write(&folder.path.join("larch.yaml"), SETTINGS)?;
    let mut server = start_larch(&larch, &folder.path, port)?;
    let status = Command::new("python3")
        .args([root.join("xtask/src/mcp_client.py"), larch.with_file_name("larchctl")])
        .arg(format!("127.0.0.1:{port}"))
        .status();
    stop(&mut server, STOP_BUDGET)?;
    Ok(status.map_err(|e| Failure::because("start python3", e))?.success())
}
