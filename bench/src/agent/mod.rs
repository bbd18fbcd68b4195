//! Measures collectors on one core, with 100 pods that write JSON lines of 216 bytes in the CRI format.
//!
//! Each collector finds the pods through a fake Kubernetes API, and pushes to a server that only counts lines.

mod node;
mod surroundings;

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use larch_testkit::process::{cpu_time, memory};

use self::node::{NODE, Node, PODS};
use self::surroundings::Surroundings;
use crate::Result;
use crate::bodies::MIB;

/// The job of `larch-agent --kubernetes`. The benchmark only adds the places of the API and the files.
const RECIPE: &str = include_str!("../../../services/agent/src/sources/recipes/kubernetes.yaml");

/// vlagent always parses JSON. These stages make Larch's agent do so too.
const JSON_STAGES: &str = "pipeline_stages:
  - json: {expressions: {level: level, trace_id: trace_id}}
  - labels: {level: null}
  - structured_metadata: {trace_id: null}";

const STEADY_LINES_PER_SECOND: u64 = 10_000;

/// A collector that sends nothing for this long has failed.
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// A release binary of larch-agent
    agent: String,
    /// The backlog
    #[arg(long, value_name = "N", default_value_t = 4_000_000)]
    lines: u64,
    /// The time at the steady rate
    #[arg(long, value_name = "N", default_value_t = 30)]
    seconds: u64,
    /// A peer to measure too
    #[arg(long, value_name = "BINARY")]
    vlagent: Option<String>,
}

#[derive(Clone, Copy)]
enum Collector<'a> {
    Larch { binary: &'a str, parses_json: bool },
    Vlagent { binary: &'a str },
}

/// A collector with a node of its own. Dropping it kills the process.
struct Trial {
    child: Child,
    started: Instant,
    node: Node,
    surroundings: Surroundings,
    folder: tempfile::TempDir,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let Options { agent: binary, lines, seconds, vlagent } = options;
    let rounds = lines.div_ceil(PODS);
    let larch = [false, true].map(|parses_json| Collector::Larch { binary, parses_json });
    println!(
        "|collector|peak lines/s|lines per CPU second|peak MiB|cores at 10,000 lines/s|MiB at 10,000 lines/s|"
    );
    println!("|---|---|---|---|---|---|");
    for collector in larch.into_iter().chain(vlagent.as_deref().map(|binary| Collector::Vlagent { binary })) {
        println!("|{}|{}|{}|", collector.name(), backlog(collector, rounds)?, steady(collector, *seconds)?);
    }
    Ok(())
}

/// All lines exist before the start. The last twentieth does not count for the rate, because it waits for a full batch.
fn backlog(collector: Collector<'_>, rounds: u64) -> Result<String> {
    let trial = Trial::start(collector, rounds)?;
    let lines = rounds * PODS;
    let rate = trial.wait_for(lines - lines / 20)? as f64 / trial.started.elapsed().as_secs_f64();
    trial.wait_for_exactly(lines)?;
    let efficiency = lines as f64 / cpu_time(trial.child.id()).as_secs_f64();
    Ok(format!("{rate:.0}|{efficiency:.0}|{:.0}", trial.peak_mib()))
}

/// Each pod writes a line every 10 ms.
fn steady(collector: Collector<'_>, seconds: u64) -> Result<String> {
    let mut trial = Trial::start(collector, 1)?;
    trial.wait_for(PODS)?;
    let rounds = seconds * STEADY_LINES_PER_SECOND / PODS;
    let start = Instant::now();
    let cpu_before = cpu_time(trial.child.id());
    for round in 0..rounds {
        let due = Duration::from_secs(seconds).mul_f64(round as f64 / rounds as f64);
        std::thread::sleep(due.saturating_sub(start.elapsed()));
        trial.node.write(1)?;
    }
    trial.wait_for_exactly((rounds + 1) * PODS)?;
    let cores = cpu_time(trial.child.id()).saturating_sub(cpu_before).as_secs_f64() / seconds as f64;
    Ok(format!("{cores:.3}|{:.1}", trial.peak_mib()))
}

impl Collector<'_> {
    fn name(self) -> &'static str {
        match self {
            Self::Larch { parses_json: false, .. } => "larch-agent",
            Self::Larch { parses_json: true, .. } => "larch-agent, parsing JSON",
            Self::Vlagent { .. } => "vlagent",
        }
    }

    /// The command runs in the folder, on the first core.
    fn command(self, folder: &Path, url: &str) -> Result<Command> {
        let mut command = Command::new("taskset");
        command.current_dir(folder).env("HOSTNAME", NODE).args(["--cpu-list", "0"]);
        match self {
            Self::Larch { binary, parses_json } => {
                let places = format!(
                    "- {{role: pod, api_server: '{url}', log_directory: '{}/pods'}}",
                    folder.display()
                );
                let job = RECIPE.replace("- role: pod", &places);
                let job = if parses_json { job.replace("pipeline_stages:", JSON_STAGES) } else { job };
                fs::write(
                    folder.join("agent.yaml"),
                    format!("scrape_configs:\n  - {}", job.replace('\n', "\n    ")),
                )?;
                command.arg(std::path::absolute(binary)?).args(["--config.file=agent.yaml", "--url", url]);
                command.args(["--state-dir=state", "--listen=127.0.0.1:0"]);
            }
            Self::Vlagent { binary } => {
                let kubeconfig = format!(
                    "{{current-context: a, contexts: [{{name: a, context: {{cluster: a, user: a}}}}], \
                     users: [{{name: a}}], clusters: [{{name: a, cluster: {{server: '{url}'}}}}]}}"
                );
                fs::write(folder.join("kubeconfig"), kubeconfig)?;
                command.env("KUBECONFIG", "kubeconfig").arg(std::path::absolute(binary)?);
                command.args(["-kubernetesCollector", "-tmpDataPath=state", "-httpListenAddr=127.0.0.1:0"]);
                command.arg(format!("-kubernetesCollector.logsPath={}/containers", folder.display()));
                command.arg(format!("-remoteWrite.url={url}/insert/native"));
            }
        }
        Ok(command)
    }
}

impl Trial {
    /// Each pod has written this many lines before the start.
    fn start(collector: Collector<'_>, rounds: u64) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut node = Node::create(folder.path())?;
        node.write(rounds)?;
        // Otherwise the first sync of a collector would wait for these writes.
        node.sync()?;
        let surroundings = Surroundings::start()?;
        let mut command = collector.command(folder.path(), &format!("http://{}", surroundings.address))?;
        let child = command.stderr(File::create(folder.path().join("log"))?).spawn();
        let child = child.map_err(|error| format!("start taskset, which util-linux has: {error}"))?;
        Ok(Self { child, started: Instant::now(), node, surroundings, folder })
    }

    /// Returns the number of lines that have arrived.
    fn wait_for(&self, lines: u64) -> Result<u64> {
        let mut arrived = 0;
        let mut progress = Instant::now();
        while arrived < lines {
            std::thread::sleep(Duration::from_millis(5));
            if self.surroundings.lines() > arrived {
                arrived = self.surroundings.lines();
                progress = Instant::now();
            } else if progress.elapsed() > PATIENCE {
                let log = fs::read_to_string(self.folder.path().join("log"))?;
                return Err(format!("only {arrived} of {lines} lines arrived:\n{log}").into());
            }
        }
        Ok(arrived)
    }

    fn wait_for_exactly(&self, lines: u64) -> Result<()> {
        match self.wait_for(lines)? {
            arrived if arrived == lines => Ok(()),
            arrived => Err(format!("{arrived} lines arrived, but only {lines} were written").into()),
        }
    }

    fn peak_mib(&self) -> f64 {
        memory(self.child.id(), "VmHWM") as f64 / MIB
    }
}

impl Drop for Trial {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
