//! Runs the example applications against a server. Their packages are installed below `target/tools`.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use super::{StepReport, skip};
use crate::failure::{Failure, read, write};
use crate::repository::workspace;

const EXAMPLES: &str = "examples/applications";
const NODE_FILES: [&str; 4] = ["package.json", "package-lock.json", "app-logging.js", "gateway.js"];

/// Runs after the tests, because it uses the `larch` and `larchctl` that they build.
pub(super) fn run(root: &Path) -> Result<StepReport, Failure> {
    let (examples, target) = (root.join(EXAMPLES), workspace(root)?.target);
    let (python, node) = (target.join("tools/applications/python"), target.join("tools/applications/node"));
    fs::create_dir_all(&node).map_err(|e| Failure::because(format!("create {}", node.display()), e))?;
    for name in NODE_FILES {
        write(&node.join(name), &read(&examples.join("node").join(name))?)?;
    }
    let has_python = "import sys, ensurepip; sys.exit(sys.version_info < (3, 11))";
    if !succeeds(Command::new("python3").args(["-c", has_python]))
        || !succeeds(Command::new("npm").arg("--version"))
    {
        return Ok(skip("everything, because Python 3.11 with venv, or Node.js, is not installed"));
    }
    let requirements = examples.join("python/requirements.txt");
    let has_packages = install_once(&requirements, &python, || {
        succeeds(Command::new("python3").args(["-m", "venv", "--clear"]).arg(&python))
            && succeeds(
                Command::new(python.join("bin/pip")).args(["install", "--quiet", "-r"]).arg(&requirements),
            )
    })? && install_once(&node.join("package-lock.json"), &node, || {
        succeeds(
            Command::new("npm")
                .args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"])
                .current_dir(&node),
        )
    })?;
    if !has_packages {
        return Ok(skip("everything, because the packages cannot be installed"));
    }
    let mut check = Command::new(python.join("bin/python"));
    check.args([root.join("xtask/src/ci/applications.py"), examples, node]);
    check.args(["larch", "larchctl"].map(|name| target.join(format!("debug/{name}-under-test"))));
    let status = check.status().map_err(|e| Failure::because("start Python", e))?;
    if status.success() {
        Ok(StepReport::default())
    } else {
        Err(Failure::new(format!("{EXAMPLES} failed: {status}")))
    }
}

/// Keeps a copy of the list of versions in the folder, and installs again only after it has changed.
fn install_once(versions: &Path, folder: &Path, install: impl FnOnce() -> bool) -> Result<bool, Failure> {
    let (wanted, installed) = (read(versions)?, folder.join("installed-versions"));
    if fs::read_to_string(&installed).is_ok_and(|installed| installed == wanted) {
        return Ok(true);
    }
    if !install() {
        return Ok(false);
    }
    write(&installed, &wanted).map(|()| true)
}

/// Errors go to the terminal.
fn succeeds(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).stdout(Stdio::null()).status().is_ok_and(|status| status.success())
}
