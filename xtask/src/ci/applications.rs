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
    let examples = root.join(EXAMPLES);
    let target = workspace(root)?.target;
    let python = target.join("tools/applications/python");
    let node = target.join("tools/applications/node");
    for folder in [&python, &node] {
        fs::create_dir_all(folder)
            .map_err(|e| Failure::because(format!("create {}", folder.display()), e))?;
    }
    for name in NODE_FILES {
        write(&node.join(name), &read(&examples.join("node").join(name))?)?;
    }
    let has_python = "import sys, ensurepip; sys.exit(sys.version_info < (3, 11))";
    if !succeeds(Command::new("python3").args(["-c", has_python]))
        || !succeeds(Command::new("npm").arg("--version"))
    {
        return Ok(skip("everything, because Python 3.11 with venv, or Node.js, is not installed"));
    }
    if !install_python(&examples.join("python/requirements.txt"), &python)? || !install_node(&node)? {
        return Ok(skip("everything, because PyPI or the registry of npm cannot be reached"));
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

fn install_python(requirements: &Path, folder: &Path) -> Result<bool, Failure> {
    let pip = || Command::new(folder.join("bin/pip"));
    let install = || {
        succeeds(Command::new("python3").args(["-m", "venv", "--clear"]).arg(folder))
            && succeeds(pip().args(["install", "--quiet", "-r"]).arg(requirements))
    };
    let is_online = || succeeds(pip().args(["index", "versions", "--no-cache-dir", "structlog"]));
    install_once(&[requirements], folder, install, is_online)
}

fn install_node(folder: &Path) -> Result<bool, Failure> {
    let npm = |arguments: &[&str]| succeeds(Command::new("npm").args(arguments).current_dir(folder));
    let install = || npm(&["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
    // With its usual cache, npm also answers without a network.
    let is_online = || {
        npm(&["cache", "clean", "--cache=empty-cache", "--force"])
            && npm(&["view", "--cache=empty-cache", "--fetch-retries=0", "winston", "version"])
    };
    install_once(
        &[&folder.join("package.json"), &folder.join("package-lock.json")],
        folder,
        install,
        is_online,
    )
}

/// Keeps a copy of the lists of versions in the folder, and installs again only after a change. Returns `false` if the
/// registry cannot be reached.
fn install_once(
    versions: &[&Path],
    folder: &Path,
    install: impl FnOnce() -> bool,
    is_online: impl FnOnce() -> bool,
) -> Result<bool, Failure> {
    let wanted = versions.iter().map(|file| read(file)).collect::<Result<String, _>>()?;
    let installed = folder.join("installed-versions");
    if fs::read_to_string(&installed).is_ok_and(|installed| installed == wanted) {
        return Ok(true);
    }
    // An attempt that fails may remove the old packages.
    write(&installed, "")?;
    if install() {
        return write(&installed, &wanted).map(|()| true);
    }
    if is_online() {
        return Err(Failure::new(format!(
            "the packages of {EXAMPLES} cannot be installed, although their registry answers; correct the version that the error above names"
        )));
    }
    Ok(false)
}

/// Errors go to the terminal.
fn succeeds(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).stdout(Stdio::null()).status().is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_installation_is_skipped_only_without_a_registry() {
        let folder = tempfile::tempdir().unwrap();
        let versions = folder.path().join("requirements.txt");
        let attempt = |pin: &str, installs: bool, is_online: bool| {
            fs::write(&versions, pin).unwrap();
            install_once(&[&versions], folder.path(), || installs, || is_online).ok()
        };
        assert_eq!(attempt("a==1", true, true), Some(true));
        assert_eq!(attempt("a==1", false, false), Some(true), "installed packages need no registry");
        assert_eq!(attempt("a==2", false, true), None);
        assert_eq!(attempt("a==1", false, false), Some(false));
    }
}
