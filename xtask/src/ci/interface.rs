//! Checks the web interface: its types, lints and unit tests, that the checked-in bundle is the result of a build, and its
//! tests in Chromium. Skips the parts whose tools are missing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{StepReport, skip};
use crate::failure::Failure;
use crate::repository::workspace;
use crate::tree::files;
use crate::ui::{ASSETS, build, execute, install, npm};

/// Runs after the tests, because it uses the `larch` that they build.
pub(super) fn run(root: &Path) -> Result<StepReport, Failure> {
    if !succeeds(npm(root, &["--version"])) {
        return Ok(skip("everything, because Node.js is not installed"));
    }
    match install(root) {
        Err(_) if !succeeds(npm(root, &["ping"])) => {
            return Ok(skip("everything, because the packages cannot be downloaded"));
        }
        installed => installed?,
    }
    execute(&mut npm(root, &["run", "check"]))?;
    compare_bundle(root)?;
    let Some(chromium) = find_chromium() else {
        return Ok(skip("the tests in a browser, because chromium is not installed"));
    };
    let larch = workspace(root)?.target.join("debug/larch-under-test");
    execute(npm(root, &["run", "e2e"]).env("LARCH_BINARY", larch).env("CHROMIUM", chromium))?;
    Ok(StepReport::default())
}

fn compare_bundle(root: &Path) -> Result<(), Failure> {
    let checked_in = read_bundle(root)?;
    build(root)?;
    let built = read_bundle(root)?;
    match built.keys().chain(checked_in.keys()).find(|path| built.get(*path) != checked_in.get(*path)) {
        Some(path) => Err(Failure::new(format!("a build of ui/ has changed {path}: commit the result"))),
        None => Ok(()),
    }
}

fn read_bundle(root: &Path) -> Result<BTreeMap<String, Vec<u8>>, Failure> {
    let mut bundle = BTreeMap::new();
    for file in files(root)?.into_iter().filter(|file| file.path.starts_with(ASSETS)) {
        bundle.insert(file.path.clone(), file.bytes()?);
    }
    Ok(bundle)
}

#[expect(clippy::disallowed_methods, reason = "finds a tool; it is not a setting")]
fn find_chromium() -> Option<PathBuf> {
    let search = || {
        let folders = std::env::var_os("PATH")?;
        std::env::split_paths(&folders).map(|folder| folder.join("chromium")).find(|path| path.is_file())
    };
    std::env::var_os("CHROMIUM").map(PathBuf::from).or_else(search)
}

fn succeeds(mut command: Command) -> bool {
    command.output().is_ok_and(|output| output.status.success())
}
