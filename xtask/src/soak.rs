//! Runs some tests for longer than `cargo test` does.

use std::path::Path;
use std::process::Command;

use crate::failure::Failure;

/// Substrings of lines to search in the filters of segments.
const NEEDLES: &str = "1000000";

/// Random histories of pushes, flushes, uploads and crashes to compare with a model.
const HISTORIES: &str = "10000";

/// Duration of the client load, once for one tenant and once for two.
const SECONDS: &str = "60";

/// Minimum duration of the object storage outage.
const OUTAGE_SECONDS: &str = "10";

/// Lines to copy from one server to another, while both and `larchctl` are killed.
const IMPORT_LINES: &str = "1000000";

/// Random statements to compare with and without pushdown.
const SQL_STATEMENTS: &str = "20000";

/// Duration of the faults in network namespaces, unless the variable is set already.
const NETWORK_SECONDS: (&str, &str) = ("LARCH_SOAK_NETWORK_SECONDS", "600");

#[derive(clap::Subcommand)]
pub(crate) enum Part {
    /// Only the faults in network namespaces; they need root, ip, nft and minio
    Network {
        /// Use debug binaries and a light load
        #[arg(long)]
        debug: bool,
    },
    /// Only a rolling upgrade from an older larch
    Upgrade {
        /// The older binary
        path: String,
        /// Use debug binaries
        #[arg(long)]
        debug: bool,
    },
}

/// Returns whether all tests passed.
pub(crate) fn run(root: &Path, only: Option<Part>) -> Result<bool, Failure> {
    match only {
        None => all(root),
        Some(Part::Network { debug }) => network(root, debug),
        Some(Part::Upgrade { path, debug: false }) => upgrade(root, "--release", &path),
        Some(Part::Upgrade { path, debug: true }) => upgrade(root, "--profile=dev", &path),
    }
}

fn all(root: &Path) -> Result<bool, Failure> {
    let mut cargo = Command::new("cargo");
    cargo
        .current_dir(root)
        .args(["test", "--release", "-p", "larch-segment", "substrings_of_lines_are_never_missed"])
        .env("LARCH_SOAK_NEEDLES", NEEDLES);
    Ok(passes(cargo)?
        && histories(root)?
        && export(root)?
        && clients(root)?
        && outage(root)?
        && import(root)?
        && sql(root)?
        && attacks(root)?
        && cluster(root)?
        && network(root, false)?)
}

fn histories(root: &Path) -> Result<bool, Failure> {
    let mut test = Command::new("cargo");
    test.current_dir(root)
        .args([
            "test",
            "--release",
            "--package",
            "larch",
            "--test",
            "suite",
            "--",
            "history::",
            "replication::",
        ])
        .env("LARCH_SOAK_HISTORIES", HISTORIES);
    passes(test)
}

/// The end-to-end tests whose names contain `filter`. They build the binaries that they need.
fn end_to_end(root: &Path, profile: &str, filter: &str) -> Command {
    let mut test = Command::new("cargo");
    test.current_dir(root).args(["test", profile, "--package", "larch-tests", "--test", "suite", filter]);
    test
}

/// Kills an export of a million lines.
fn export(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "larchctl::export::");
    test.env("LARCH_SOAK_EXPORT_LINES", "1000000");
    passes(test)
}

/// Runs fifty clients of two tenants.
fn clients(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "clients::");
    test.args(["--", "--nocapture"]).env("LARCH_SOAK_SECONDS", SECONDS);
    passes(test)
}

fn outage(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "outage::");
    test.env("LARCH_SOAK_OUTAGE_SECONDS", OUTAGE_SECONDS);
    passes(test)
}

fn import(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "larchctl::import::history");
    test.env("LARCH_SOAK_IMPORT_LINES", IMPORT_LINES);
    passes(test)
}

fn sql(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "sql::random::");
    test.args(["--features", "sql"]).env("LARCH_SOAK_SQL_STATEMENTS", SQL_STATEMENTS);
    passes(test)
}

/// Runs one attack at a time, so that each is measured alone.
fn attacks(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "attacks::");
    test.args(["--", "--nocapture", "--test-threads=1"]).env("LARCH_SOAK_ATTACKS", "1");
    passes(test)
}

/// Crashes, freezes and wipes the ingesters of replicated clusters.
fn cluster(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "cluster::replication::");
    test.env("LARCH_SOAK_CLUSTER", "1");
    passes(test)
}

/// Runs overlapping faults on a cluster in network namespaces. Debug binaries get a light load.
fn network(root: &Path, is_debug: bool) -> Result<bool, Failure> {
    let profile = if is_debug { "--profile=dev" } else { "--release" };
    let mut test = end_to_end(root, profile, "cluster::network::survives");
    let (variable, seconds) = NETWORK_SECONDS;
    #[expect(clippy::disallowed_methods, reason = "the environment chooses the duration of a test")]
    let chosen = std::env::var_os(variable);
    test.args(["--", "--nocapture"]).env(variable, chosen.unwrap_or_else(|| seconds.into()));
    passes(test)
}

/// Upgrades a cluster under load from an older `larch`, one process at a time.
fn upgrade(root: &Path, profile: &str, old: &str) -> Result<bool, Failure> {
    let old = std::fs::canonicalize(old).map_err(|error| Failure::because(format!("find {old}"), error))?;
    let mut test = end_to_end(root, profile, "cluster::upgrade::");
    test.env("LARCH_SOAK_OLD_BINARY", old);
    passes(test)
}

fn passes(mut cargo: Command) -> Result<bool, Failure> {
    let status = cargo.status().map_err(|error| Failure::because("run cargo", error))?;
    Ok(status.success())
}
