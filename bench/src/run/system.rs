//! Starts, flushes and stops the servers that are compared.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use larch_testkit::process::{ServerProcess, free_port};
use serde_json::Value;
use tempfile::TempDir;

use super::meter::Meter;
use super::progress::Step;
use super::target::Target;
use crate::usage::{count_files, sum};
use crate::{Result, server};

pub(super) const LARCH: &str = "Larch";
pub(super) const BASELINE: &str = "baseline";
pub(super) const PEER: &str = "VictoriaLogs";

/// The folder of a server that holds its stored data.
pub(super) const STORE: &str = "store";

const SETTINGS: &str = "
auth_enabled: true
compactor: {compaction_interval: INTERVAL}
common: {path_prefix: ./data, replication_factor: 1, storage: STORAGE}";

/// By default, the compactor would begin to merge in the middle of a long run, and slow down whichever server has its turn.
pub(super) const NO_MERGES: &str = "24h";

/// Stores objects in [`STORE`].
const LOCAL_STORAGE: &str = "{filesystem: {chunks_directory: ./store}}";

/// The peer must accept rows of any age, and gets as much time for a query as Larch.
const PEER_FLAGS: [&str; 4] = [
    "-retentionPeriod=50y",
    "-futureRetention=50y",
    "-search.maxQueryDuration=1m",
    "-search.maxQueueDuration=1m",
];

/// Any wait for a server ends after five minutes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const MAX_POLLS: usize = 600;

/// An idle server uses less than 5 % of a core during a poll.
const IDLE_CPU: Duration = Duration::from_millis(25);

pub(super) struct Binary {
    /// [`LARCH`], [`BASELINE`] or [`PEER`].
    pub(super) name: &'static str,
    pub(super) path: String,
}

/// A running server. Dropping it kills the process, and then removes its folder.
pub(super) struct System {
    pub(super) name: &'static str,
    pub(super) target: Target,
    process: Process,
    pub(super) folder: TempDir,
}

enum Process {
    Larch(ServerProcess),
    Peer(Child),
}

impl Binary {
    pub(super) fn version(&self) -> Result<String> {
        let output = Command::new(&self.path).arg("-version").output();
        let output = output.map_err(|error| format!("start {}: {error}", self.path))?;
        let mut text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim().to_owned();
        if text.is_empty() {
            // After `go install`, only the list of modules in the binary has the version.
            let content = String::from_utf8_lossy(&fs::read(&self.path)?).into_owned();
            let version = content.split("/VictoriaLogs\t").nth(1).and_then(|rest| rest.split('\t').next());
            text = version.unwrap_or("unknown").to_owned();
        }
        Ok(format!("{}: {:.60}", self.name, text.lines().next().unwrap_or_default()))
    }
}

impl System {
    /// Starts a server that stores its data in a temporary folder.
    pub(super) fn start(binary: &Binary) -> Result<Self> {
        if binary.name == PEER {
            return Self::start_peer(binary);
        }
        Self::start_larch(binary, LOCAL_STORAGE, &[])
    }

    /// `storage` is the block `common.storage`.
    pub(super) fn start_larch(binary: &Binary, storage: &str, flags: &[&str]) -> Result<Self> {
        Self::start_in(tempfile::tempdir()?, binary, storage, NO_MERGES, flags)
    }

    /// Replaces a Larch that has flushed all rows with one that has only its objects.
    pub(super) fn restart(self, binary: &Binary, compaction_interval: &str) -> Result<Self> {
        drop(self.process);
        fs::remove_dir_all(self.folder.path().join("data"))?;
        Self::start_in(self.folder, binary, LOCAL_STORAGE, compaction_interval, &[])
    }

    fn start_in(
        folder: TempDir,
        binary: &Binary,
        storage: &str,
        compaction_interval: &str,
        flags: &[&str],
    ) -> Result<Self> {
        let settings = SETTINGS.replace("STORAGE", storage).replace("INTERVAL", compaction_interval);
        let process = server::start(&binary.path, folder.path(), &settings, flags)?;
        let target = Target { address: process.address(), is_peer: false };
        Ok(Self { name: binary.name, target, process: Process::Larch(process), folder })
    }

    fn start_peer(binary: &Binary) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let log = folder.path().join("log");
        let target = Target { address: SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())), is_peer: true };
        let child = Command::new(&binary.path)
            .arg(format!("-httpListenAddr={}", target.address))
            .arg(format!("-storageDataPath={}", folder.path().join(STORE).display()))
            .args(PEER_FLAGS)
            .stdout(Stdio::null())
            .stderr(File::create(&log)?)
            .spawn()?;
        let mut system = Self { name: binary.name, target, process: Process::Peer(child), folder };
        for _ in 0..MAX_POLLS {
            if target.call("GET", "/health").is_ok() {
                return Ok(system);
            }
            if let Process::Peer(child) = &mut system.process
                && child.try_wait()?.is_some()
            {
                break;
            }
            sleep(POLL_INTERVAL);
        }
        Err(format!("{PEER} does not start:\n{}", fs::read_to_string(log)?).into())
    }

    /// Starts to measure CPU time and peak memory.
    pub(super) fn meter(&self) -> Result<Meter> {
        // Resets the peak, if the system allows it.
        drop(fs::write(format!("/proc/{}/clear_refs", self.pid()), "5"));
        Meter::start(self.pid())
    }

    pub(super) fn pid(&self) -> u32 {
        match &self.process {
            Process::Larch(process) => process.pid(),
            Process::Peer(child) => child.id(),
        }
    }

    /// Adds up the samples that begin with `prefix`.
    pub(super) fn metric(&self, prefix: &str) -> Result<f64> {
        Ok(sum(&self.target.call("GET", "/metrics")?, prefix))
    }

    pub(super) fn stored_bytes(&self) -> Result<f64> {
        Ok(count_files(&self.folder.path().join(STORE))?.1 as f64)
    }

    /// Requests to the object store so far. The peer has none.
    pub(super) fn store_requests(&self) -> Result<f64> {
        if self.target.is_peer { Ok(0.0) } else { self.metric("loki_objstore_bucket_operations_total") }
    }

    /// Larch uploads all rows. The peer makes them visible to queries, and writes them within some seconds.
    pub(super) fn flush(&self) -> Result<()> {
        self.target.call("POST", if self.target.is_peer { "/internal/force_flush" } else { "/flush/all" })?;
        Ok(())
    }

    /// Waits until the work in the background has ended.
    pub(super) fn settle(&self, step: &Step<'_>) -> Result<()> {
        for _ in 0..MAX_POLLS {
            let is_writing = self.target.is_peer
                && self.metric(r#"vl_storage_rows{type="storage/inmemory"}"#)?
                    + self.metric("vl_active_merges")?
                    > 0.0;
            let meter = Meter::start(self.pid())?;
            sleep(POLL_INTERVAL);
            step.check_signals()?;
            if !is_writing && meter.cpu()? < IDLE_CPU {
                return Ok(());
            }
        }
        Err(format!("{} does not become idle", self.name).into())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Self::Peer(child) = self {
            // Fails if the process has ended already.
            drop(child.kill());
            drop(child.wait());
        }
    }
}

/// Builds the server of this repository, and `larch-sql` beside it if asked to. Returns the path of the server.
pub(super) fn build_larch(has_sql: bool) -> Result<String> {
    if has_sql {
        build("larch-sql", &["--features", "engine"])?;
    }
    build("larch", &[])
}

/// Builds a package on its own, so that the features of its dependencies are the usual ones.
fn build(package: &str, flags: &[&str]) -> Result<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--release", "-p", package, "--message-format=json-render-diagnostics"]).args(flags);
    // `cargo run` describes this package in variables. Build scripts that watch them would run again.
    for (name, _) in std::env::vars_os() {
        if name
            .to_str()
            .is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
        {
            cargo.env_remove(name);
        }
    }
    let output = cargo.current_dir(env!("CARGO_MANIFEST_DIR")).stderr(Stdio::inherit()).output()?;
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        let message: Value = serde_json::from_str(line)?;
        if let Some(path) = message["executable"].as_str().filter(|path| Path::new(path).ends_with(package)) {
            return Ok(path.to_owned());
        }
    }
    Err(format!("cannot build {package}: fix the errors above, or name a server with --larch").into())
}
