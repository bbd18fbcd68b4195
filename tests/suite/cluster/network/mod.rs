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

use larch_testkit::soak;
use larch_tests::now;
use larch_types::Span;

use clients::Clients;
use faults::{FaultKind, Faults};
use machines::Machines;
use report::Report;

/// Duration of the faults. The default is ten minutes.
const SECONDS: &str = "LARCH_SOAK_NETWORK_SECONDS";

/// Names of the faults to use, with commas. The default is all.
const FAULTS: &str = "LARCH_SOAK_NETWORK_FAULTS";

/// Directory for disks and logs. It is set only within the namespaces.
const FOLDER: &str = "LARCH_SOAK_NETWORK_FOLDER";

#[test]
#[ignore = "needs root, `ip`, `nft` and `minio`; `cargo xtask soak network` runs it"]
fn survives_overlapping_faults() {
    if let Some(folder) = variable(FOLDER) {
        let seconds = variable(SECONDS).map_or(600, |seconds| seconds.parse().expect(SECONDS));
        return run(Path::new(&folder), Span::from_secs(seconds));
    }
    execute(isolated().args(["sh", "-ec", machines::PREPARE]))
        .expect("namespaces and a bridge with a firewall");
    let folder = tempfile::Builder::new().prefix("larch-soak-").tempdir().expect("a folder");
    let mut test = isolated();
    test.arg(std::env::current_exe().expect("the test")).env(FOLDER, folder.path());
    let status = test
        .args(["--ignored", "--exact", "cluster::network::survives_overlapping_faults", "--nocapture"])
        .status();
    assert!(status.expect("the test starts").success(), "logs and disks are in {}", folder.keep().display());
}

fn run(folder: &Path, duration: Span) {
    // A seed repeats the faults. Their timing still differs a little.
    let seed = soak::replayed_seed().unwrap_or_else(|| now().millis() as u64);
    let kinds = variable(FAULTS)
        .map_or(FaultKind::ALL.to_vec(), |names| names.split(',').map(FaultKind::from_name).collect());
    println!("LARCH_SEEDS={seed}");
    let report = Report::default();
    let machines = Machines::start(folder, &report);
    let faults = Faults { machines: &machines, report: &report };
    assert!(faults.wait_for_ring(), "the cluster does not start");
    Clients::new(&machines, &report).during(seed, || faults.run(seed, &kinds, duration));
    machines.check_processes();
    assert!(report.print(), "repeat the faults with LARCH_SEEDS={seed}");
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
