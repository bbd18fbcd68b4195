//! Requests that could take a server down.
//!
//! Each attack gets its own server. The server must stay below 1 GiB, keep answering another tenant, evaluating its
//! alert and deleting its rows, and start again afterwards.
//! `cargo xtask soak` runs the attacks at full size with a strict time limit.

#![allow(clippy::print_stdout, reason = "the soak shows the measurements")]

mod connections;
mod deletes;
mod neighbor;
mod pushes;
mod queries;
mod requests;
mod rules;
mod secrets;
mod unread;

use std::process::Command;
use std::time::Duration;

use larch_testkit::process::{ServerProcess, with_config};
use larch_testkit::soak;
use larch_tests::binary;
use neighbor::Neighbor;

/// Defaults, except for rate limits, which would slow down the test.
const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
# The disk of the test machine may be nearly full.
ingester: {wal: {disk_full_threshold: 0}}
limits_config: {ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000, per_stream_rate_limit: 1GB,
  per_stream_rate_limit_burst: 1GB}
";

const DELETES_AT_ONCE: &str = "compactor: {retention_enabled: true, compaction_interval: 1s}";

/// Peak memory that the server may use.
const MAX_MEMORY: u64 = 1 << 30;

/// The operating system refuses more than this, so that a failing test does not exhaust its machine.
const MAX_ADDRESS_SPACE_KIB: u64 = 6 << 20;

/// Size of an attack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scale {
    /// Takes seconds on a build without optimisation.
    Small,
    Full,
}

impl Scale {
    pub(crate) fn pick(self, small: usize, full: usize) -> usize {
        if self == Self::Full { full } else { small }
    }

    /// Maximum duration of a small query of another tenant.
    fn max_latency(self) -> Duration {
        match self {
            // Other tests run at the same time, and a debug build is ten times slower than a release build.
            Self::Small => Duration::from_secs(20),
            Self::Full => Duration::from_secs(2),
        }
    }
}

/// Starts a server, attacks it while another tenant sends queries, checks memory and latency, and restarts it.
fn withstand(name: &str, descriptors: Option<u64>, attack: impl FnOnce(&mut ServerProcess, Scale)) {
    withstand_with(name, DELETES_AT_ONCE, descriptors, attack);
}

/// Like `withstand`, with other settings of the compactor.
fn withstand_with(
    name: &str,
    settings: &str,
    descriptors: Option<u64>,
    attack: impl FnOnce(&mut ServerProcess, Scale),
) {
    let scale = soak::size(Scale::Small, Scale::Full);
    let settings = format!("{SETTINGS}{settings}");
    let folder = tempfile::tempdir().expect("a folder");
    let start = || {
        let command = with_limits(with_config(binary("larch"), folder.path(), &settings), descriptors);
        ServerProcess::start_ready(command)
    };
    let mut larch = start();
    neighbor::store_alert(&larch);
    neighbor::store_rows_to_delete(&larch);
    let neighbor = Neighbor::start(&larch);
    attack(&mut larch, scale);
    let slowest = neighbor.stop();
    if settings.contains(DELETES_AT_ONCE) {
        neighbor::wait_for_removal(&larch);
    }
    let peak = larch.peak_memory();
    println!("{name}: {} MiB peak memory, another tenant waited up to {slowest:?}", peak >> 20);
    assert!(peak < MAX_MEMORY, "{name}: the server used {} MiB", peak >> 20);
    assert!(slowest < scale.max_latency(), "{name}: another tenant waited {slowest:?}");
    assert!(larch.get("/metrics").body.contains("\nloki_panic_total 0\n"), "{name}: a panic was counted");
    larch.kill();

    let larch = start();
    neighbor::wait_for_alert(&larch);
    let peak = larch.peak_memory();
    assert!(peak < MAX_MEMORY, "{name}: the server used {} MiB after a restart", peak >> 20);
    larch.kill();
}

/// Runs the command under limits of the operating system.
fn with_limits(command: Command, descriptors: Option<u64>) -> Command {
    let descriptors = descriptors.map_or(String::new(), |limit| format!("ulimit -n {limit} && "));
    let script = format!("{descriptors}ulimit -v {MAX_ADDRESS_SPACE_KIB} && exec \"$0\" \"$@\"");
    let mut shell = Command::new("/bin/sh");
    shell.env_clear().arg("-c").arg(script).arg(command.get_program()).args(command.get_args());
    if let Some(folder) = command.get_current_dir() {
        shell.current_dir(folder);
    }
    shell
}
