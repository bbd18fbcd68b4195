//! Overlapping random faults on built binaries, with one network namespace per machine and MinIO as the store.
//! `cargo xtask soak network` runs it.
//!
//! | module | task |
//! |---|---|
//! | `machines` | the namespaces, the firewall between them, and their processes |
//! | `faults` | plans and causes the faults |
//! | `clients` | pushes, queries and tails |
//! | `ledger` | knows the pushed lines, and checks answers against them |
//! | `report` | judges the requests, and collects violations |
//!
//! The test starts itself again in new namespaces for network, mounts and processes. So it changes nothing on the host,
//! and the kernel removes all that it has made, however it ends.

#![expect(clippy::print_stdout, reason = "the run reports its progress and its results")]

mod clients;
mod faults;
mod ledger;
mod machines;
mod report;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use larch_tests::now;
use larch_types::Span;

use clients::Clients;
use faults::{FaultKind, Faults};
use machines::Machines;
use report::Report;

/// Duration of the faults. Without it, the test does nothing.
const SECONDS: &str = "LARCH_SOAK_NETWORK_SECONDS";

/// Repeats the faults of an earlier run. Their timing still differs a little.
const SEED: &str = "LARCH_SOAK_NETWORK_SEED";

/// Names of the faults to use, with commas. The default is all.
const FAULTS: &str = "LARCH_SOAK_NETWORK_FAULTS";

/// Directory for disks and logs. It is set only within the namespaces.
const FOLDER: &str = "LARCH_SOAK_NETWORK_FOLDER";

#[test]
fn survives_overlapping_faults() {
    let Some(seconds) = variable(SECONDS) else {
        return println!("skipped: `cargo xtask soak network` runs it");
    };
    if let Some(folder) = variable(FOLDER) {
        return run(Path::new(&folder), Span::from_secs(seconds.parse().expect(SECONDS)));
    }
    if let Err(reason) = check_host() {
        return println!("skipped: {reason}");
    }
    let folder = tempfile::Builder::new().prefix("larch-soak-").tempdir().expect("a folder");
    let mut test = isolated();
    test.arg(std::env::current_exe().expect("the test")).env(FOLDER, folder.path());
    let status =
        test.args(["--exact", "cluster::network::survives_overlapping_faults", "--nocapture"]).status();
    assert!(status.expect("the test starts").success(), "logs and disks are in {}", folder.keep().display());
}

fn run(folder: &Path, duration: Span) {
    let seed = variable(SEED).map_or(now().millis() as u64, |seed| seed.parse().expect(SEED));
    let kinds = variable(FAULTS)
        .map_or(FaultKind::ALL.to_vec(), |names| names.split(',').map(FaultKind::from_name).collect());
    println!("{SEED}={seed}");
    let report = Report::default();
    let machines = Machines::start(folder, &report);
    let faults = Faults { machines: &machines, report: &report };
    assert!(faults.wait_for_ring(), "the cluster does not start");
    Clients::new(&machines, &report).during(seed, || faults.run(seed, &kinds, duration));
    machines.check_processes();
    assert!(report.print(), "repeat the faults with {SEED}={seed}");
}

fn check_host() -> Result<(), String> {
    if !rustix::process::geteuid().is_root() {
        return Err("network namespaces need root".to_owned());
    }
    for program in ["setpriv", "unshare", "ip", "nft", "minio"] {
        execute(Command::new("sh").args(["-c", &format!("command -v {program}")]))
            .map_err(|_| format!("{program} is not in PATH"))?;
    }
    execute(isolated().args(["sh", "-ec", machines::PREPARE]))
        .map_err(|error| format!("the kernel refuses namespaces or a bridge with a firewall: {error}"))
}

/// Runs its arguments in new namespaces, which end when the calling thread does.
fn isolated() -> Command {
    let mut command = Command::new("setpriv");
    command.args("--pdeathsig KILL unshare --net --mount --pid --mount-proc --fork --kill-child".split(' '));
    command
}

fn execute(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|error| error.to_string())?;
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

#[expect(clippy::disallowed_methods, reason = "the environment chooses the mode of a test")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Waits for a condition. Returns false if it does not hold in time.
fn wait_until(limit: Span, mut condition: impl FnMut() -> bool) -> bool {
    let deadline = now().plus(limit);
    while !condition() {
        if now() > deadline {
            return false;
        }
        std::thread::sleep(Duration::from_millis(250));
    }
    true
}
