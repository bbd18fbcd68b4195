//! Runs the tests at the long sizes of `larch_testkit::soak`, and those that need root.

use std::path::Path;
use std::process::Command;

use crate::failure::Failure;
use crate::peers::find;

/// Cases of each `proptest!`, whatever number it names.
const PROPERTY_CASES: &str = "2048";

#[derive(clap::Subcommand)]
pub(crate) enum Part {
    /// Only the faults in network namespaces; they need root, ip, nft and minio
    Network {
        /// Use debug binaries and a light load
        #[arg(long)]
        debug: bool,
    },
}

/// Returns whether all tests passed.
pub(crate) fn run(root: &Path, only: Option<Part>) -> Result<bool, Failure> {
    match only {
        None => all(root),
        Some(Part::Network { debug }) => network(root, debug),
    }
}

fn all(root: &Path) -> Result<bool, Failure> {
    let results = [packages(root)?, binaries(root)?, links(root)?, zone(root)?, network(root, false)?];
    Ok(!results.contains(&false))
}

/// All tests but the end-to-end ones.
fn packages(root: &Path) -> Result<bool, Failure> {
    let mut test = Command::new("cargo");
    test.current_dir(root).args([
        "test",
        "--release",
        "--no-fail-fast",
        "--workspace",
        "--exclude",
        "larch-tests",
    ]);
    test.env("LARCH_SOAK", "1").env("PROPTEST_CASES", PROPERTY_CASES);
    // Most cases run only here, so they need the checks of a debug build.
    test.env("CARGO_PROFILE_RELEASE_OVERFLOW_CHECKS", "true");
    test.env("CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS", "true");
    passes(test)
}

/// Runs one end-to-end test at a time, because some measure latencies.
fn binaries(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "");
    test.args(["--features", "sql", "--", "--nocapture", "--test-threads=1"]).env("LARCH_SOAK", "1");
    passes(test)
}

/// The end-to-end tests whose names contain `filter`. They build the binaries that they need.
fn end_to_end(root: &Path, profile: &str, filter: &str) -> Command {
    let mut test = Command::new("cargo");
    test.current_dir(root).args(["test", profile, "--package", "larch-tests", "--test", "suite", filter]);
    test
}

/// Lets the agent meet the links of another user.
fn links(root: &Path) -> Result<bool, Failure> {
    let mut test = Command::new("cargo");
    test.current_dir(root).args(["test", "--release", "--package", "larch-agent", "--test", "suite"]);
    test.args(["links::", "--", "--ignored"]);
    passes_as_root("links of another user", &[], test)
}

/// Cuts off one zone with a firewall.
fn zone(root: &Path) -> Result<bool, Failure> {
    let mut test = end_to_end(root, "--release", "a_zone_is_cut_off");
    test.args(["--features", "sql", "--", "--ignored"]).env("LARCH_SOAK", "1");
    passes_as_root("a zone that is cut off", &["unshare", "ip", "nft"], test)
}

/// Runs overlapping faults on a cluster in network namespaces. Debug binaries get a light load.
fn network(root: &Path, is_debug: bool) -> Result<bool, Failure> {
    let profile = if is_debug { "--profile=dev" } else { "--release" };
    let mut test = end_to_end(root, profile, "cluster::network::survives");
    test.args(["--", "--ignored", "--nocapture"]);
    passes_as_root("overlapping faults", &["setpriv", "unshare", "ip", "nft", "minio"], test)
}

/// Skips the test with the reason, unless the user is root and the programs are installed.
fn passes_as_root(name: &str, programs: &[&str], test: Command) -> Result<bool, Failure> {
    let user = Command::new("id").arg("-u").output().map_err(|error| Failure::because("run id", error))?;
    if user.stdout.trim_ascii() != b"0" {
        println!("skipped: the test of {name} needs root");
        return Ok(true);
    }
    if let Some(program) = programs.iter().find(|program| find(program).is_none()) {
        println!("skipped: the test of {name} needs {program}, which is not installed");
        return Ok(true);
    }
    passes(test)
}

fn passes(mut cargo: Command) -> Result<bool, Failure> {
    let status = cargo.status().map_err(|error| Failure::because("run cargo", error))?;
    Ok(status.success())
}
