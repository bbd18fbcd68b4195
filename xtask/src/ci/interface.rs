//! Checks the web interface: its types, lints and unit tests, that the checked-in bundle is the result of a build, and its
//! tests in Chromium. Skips the parts whose tools are missing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{StepReport, skip};
use crate::failure::Failure;
use crate::repository::workspace;
use crate::ui::{ASSETS, execute, install, npm};

/// Runs after the tests, because it uses the `larch` and `larch-sql` that they build.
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
    let binaries = workspace(root)?.target.join("debug");
    let mut tests = npm(root, &["run", "e2e"]);
    tests.env("LARCH_BINARY", binaries.join("larch-under-test"));
    tests.env("LARCH_SQL_BINARY", binaries.join("larch-sql-under-test"));
    execute(tests.env("CHROMIUM", chromium))?;
    Ok(StepReport::default())
}

/// Builds into a folder of its own. New files in the checkout would make Cargo build the server again.
fn compare_bundle(root: &Path) -> Result<(), Failure> {
    let folder = workspace(root)?.target.join("ui-bundle");
    execute(npm(root, &["run", "build", "--", "--outDir"]).arg(&folder))?;
    let built = read_bundle(&folder)?;
    let checked_in = read_bundle(&root.join(ASSETS))?;
    match built.keys().chain(checked_in.keys()).find(|name| built.get(*name) != checked_in.get(*name)) {
        Some(name) => {
            Err(Failure::new(format!("{ASSETS}{name} differs from a build of ui/: run `cargo xtask ui`")))
        }
        None => Ok(()),
    }
}

/// The files that the server embeds, by name.
fn read_bundle(folder: &Path) -> Result<BTreeMap<String, Vec<u8>>, Failure> {
    let failed = |error| Failure::because(format!("read {}", folder.display()), error);
    let mut bundle = BTreeMap::new();
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if entry.path().extension().is_some_and(|extension| extension == "gz") {
            let name = entry.file_name().to_string_lossy().into_owned();
            bundle.insert(name, std::fs::read(entry.path()).map_err(failed)?);
        }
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
