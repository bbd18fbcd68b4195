//! Compares the answers of SQL with those of DuckDB, and lets it and pyarrow read our files, if they are installed.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::dev::{TemporaryFolder, build, free_port, stop};
use crate::failure::{Failure, write};
use crate::peers::start_larch;
use crate::repository::cargo;

const STOP_BUDGET: Duration = Duration::from_secs(40);

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
ingester: {wal: {disk_full_threshold: 0}}
";

/// Returns false if an answer differs. `binaries` are larch and larch-sql, or none for a debug build.
pub(crate) fn run(root: &Path, binaries: Option<(PathBuf, PathBuf)>) -> Result<bool, Failure> {
    let import =
        Command::new("python3").args(["-c", "import duckdb, pyarrow"]).stderr(Stdio::null()).status();
    if !import.is_ok_and(|status| status.success()) {
        println!("skipped: the Python packages duckdb and pyarrow are not installed");
        return Ok(true);
    }
    let (larch, engine) = binaries.map_or_else(|| build_both(root), Ok)?;
    let folder = TemporaryFolder::new()?;
    let port = free_port()?;
    write(&folder.path.join("larch.yaml"), &format!("{SETTINGS}sql: {{binary: {engine:?}}}\n"))?;
    let mut server = start_larch(&larch, &folder.path, port)?;
    let status = Command::new("python3")
        .arg("-B")
        .arg(root.join("xtask/src/duckdb/peer.py"))
        .arg(format!("127.0.0.1:{port}"))
        .current_dir(&folder.path)
        .status();
    stop(&mut server, STOP_BUDGET)?;
    Ok(status.map_err(|e| Failure::because("start python3", e))?.success())
}

fn build_both(root: &Path) -> Result<(PathBuf, PathBuf), Failure> {
    let larch = build(root, true)?;
    let built =
        cargo(root).args(["build", "--locked", "--package", "larch-sql", "--features", "engine"]).status();
    let status = built.map_err(|e| Failure::because("start cargo build", e))?;
    if !status.success() {
        return Err(Failure::new(format!("cargo build failed: {status}")));
    }
    let engine = larch.with_file_name("larch-sql");
    Ok((larch, engine))
}
