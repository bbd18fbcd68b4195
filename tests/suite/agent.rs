//! The agent and a real server, under rotations, kills and an outage. A query must return each written line once.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::Command;

use larch_testkit::http::with_query;
use larch_testkit::process::{ServerProcess, free_port};
use larch_tests::binary;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustix::process::Signal;
use serde_json::Value;

const SEED: u64 = 20_261_226;
const ROTATIONS: usize = 100;

/// Short waits, so that most kills hit an agent that is reading or sending.
const CONFIGURATION: &str = "
server: {enable_runtime_reload: true}
global: {file_watch_config: {min_poll_frequency: 5ms, max_poll_frequency: 5ms}}
positions: {filename: positions.yaml}
clients: [{url: 'http://127.0.0.1:${PORT}/loki/api/v1/push', batchwait: 5ms, backoff_config: {max_period: 100ms}}]
scrape_configs:
  - job_name: files
    static_configs: [{labels: {job: agent, __path__: '*.log'}}]
";

/// A folder with log files, and the state of the server and the agent.
struct Machine {
    folder: tempfile::TempDir,
    port: u16,
    /// How often each line was written.
    written: BTreeMap<String, usize>,
}

#[test]
fn each_line_arrives_once_despite_rotations_kills_and_an_outage() {
    let mut machine = Machine::new();
    let mut random = StdRng::seed_from_u64(SEED);
    machine.write("renamed.log");
    machine.write("truncated.log");
    let mut larch = Some(machine.start_larch());
    let mut agent = machine.start_agent();
    machine.check(larch.as_ref().expect("it runs"));
    for round in 0..ROTATIONS {
        machine.write("renamed.log");
        machine.write("truncated.log");
        // Each request takes a few milliseconds, in which the agent goes on.
        (0..random.random_range(0..20)).for_each(|_| drop(agent.get("/metrics")));
        machine.write("renamed.log");
        fs::rename(machine.path("renamed.log"), machine.shift("renamed.log")).expect("rename");
        machine.write("truncated.log");
        fs::copy(machine.path("truncated.log"), machine.shift("truncated.log")).expect("copy");
        File::create(machine.path("truncated.log")).expect("truncate");
        if round % 2 == 1 {
            agent.kill();
            machine.write("renamed.log");
            agent = machine.start_agent();
        }
        match round {
            40 => larch.take().expect("it runs").kill(),
            60 => larch = Some(machine.start_larch()),
            _ => {}
        }
    }
    let larch = larch.expect("it runs");
    machine.check(&larch);
    assert!(agent.stop().0.success());
    // A repeated line could still have been on its way.
    assert!(machine.agent().arg("--once").status().expect("run the agent").success());
    machine.check(&larch);
}

#[test]
fn it_takes_over_from_promtail_and_reloads() {
    let mut machine = Machine::new();
    let log = machine.path("app.log");
    let positions = machine.path("positions.yaml");
    fs::write(&log, "sent by Promtail\n").expect("write the log");
    fs::write(&positions, format!("positions:\n  {}: \"17\"\n", log.display())).expect("write the positions");
    machine.write("app.log");
    let larch = machine.start_larch();
    let mut agent = machine.start_agent();
    machine.check(&larch);
    agent.get_until("/ready", |answer| answer.status == 200);
    assert!(agent.get("/targets").body.contains("app.log"));
    agent.get_json_until("/targets?format=json", |targets| targets[1]["details"]["unread"] == "0");

    let second = machine.agent().output().expect("run the agent");
    assert!(String::from_utf8_lossy(&second.stderr).contains("give each agent its own --state-dir"));

    fs::write(machine.path("agent.yaml"), "scrape_config: []").expect("write the configuration");
    let refusal = agent.request("POST", "/reload", &[], "");
    assert!(refusal.status == 500 && refusal.body.contains("agent.yaml:1"), "{}", refusal.body);
    fs::write(machine.path("agent.yaml"), CONFIGURATION.replace("*.log", "*.{log,txt}")).expect("write it");
    agent.signal(Signal::HUP);
    agent.wait_for_line("the configuration is reloaded");
    machine.write("app.log");
    machine.write("new.txt");
    machine.check(&larch);

    // Its log has the error of the first reload, which `stop` would report.
    agent.signal(Signal::TERM);
    assert!(agent.wait().0.success());
    let entry = format!("  {}: \"{}\"\n", log.display(), fs::metadata(&log).expect("the log").len());
    assert!(fs::read_to_string(positions).expect("the positions").contains(&entry));
}

#[test]
fn a_dry_run_shows_the_stages_and_stores_nothing() {
    let machine = Machine::new();
    let stages = "    pipeline_stages: [{logfmt: {mapping: {level: level}}}, {labels: {level: null}}]";
    fs::write(machine.path("agent.yaml"), format!("{CONFIGURATION}{stages}"))
        .expect("write the configuration");
    fs::write(machine.path("app.log"), "level=warn no newline").expect("write the log");
    let output = machine.agent().arg("--dry-run").output().expect("run the agent");
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && shown.starts_with("in   level=warn no newline\n     logfmt: "),
        "{shown}"
    );
    assert!(shown.contains(r#"job="agent", level="warn"}"#), "{shown}");
    assert_eq!(fs::read_dir(machine.folder.path()).expect("the folder").count(), 2);
}

impl Machine {
    fn new() -> Self {
        let machine = Self {
            folder: tempfile::tempdir().expect("a folder"),
            port: free_port(),
            written: BTreeMap::new(),
        };
        fs::write(machine.path("agent.yaml"), CONFIGURATION).expect("write the configuration");
        machine
    }

    fn path(&self, name: impl AsRef<Path>) -> std::path::PathBuf {
        self.folder.path().canonicalize().expect("the folder").join(name)
    }

    fn start_larch(&self) -> ServerProcess {
        let mut command = binary("larch");
        command.current_dir(&self.folder).env_clear().arg(format!("-server.http-listen-port={}", self.port));
        // Ignores a full disk of the test machine.
        command.arg("-ingester.wal.disk-full-threshold=0");
        ServerProcess::start(command)
    }

    fn agent(&self) -> Command {
        let mut command = binary("larch-agent");
        command.current_dir(&self.folder).env_clear().env("PORT", self.port.to_string());
        command.args(["-config.file=agent.yaml", "--listen=127.0.0.1:0"]);
        command
    }

    fn start_agent(&self) -> ServerProcess {
        ServerProcess::start(self.agent())
    }

    /// Appends a new line, and one that is always the same.
    fn write(&mut self, name: &str) {
        let mut file = File::options().create(true).append(true).open(self.path(name)).expect("open the log");
        for line in [format!("line {} of {name}", self.written.len()), "retrying".to_owned()] {
            writeln!(file, "{line}").expect("write the log");
            *self.written.entry(line).or_default() += 1;
        }
    }

    /// Renames `NAME.1` to `NAME.2` and so on, as logrotate does. Returns the free first name.
    fn shift(&self, name: &str) -> std::path::PathBuf {
        let numbered = |number: usize| self.path(format!("{name}.{number}"));
        for number in (1..ROTATIONS).rev().filter(|number| numbered(*number).is_file()) {
            fs::rename(numbered(number), numbered(number + 1)).expect("rename");
        }
        numbered(1)
    }

    /// Waits until the server has as many lines as were written, and compares them.
    fn check(&self, larch: &ServerProcess) {
        let path = with_query("/loki/api/v1/query_range", [("query", r#"{job="agent"}"#), ("limit", "5000")]);
        let answer = larch.get_until(&path, |answer| {
            count(&answer.body).values().sum::<usize>() >= self.written.values().sum()
        });
        assert_eq!(count(&answer.body), self.written);
    }
}

fn count(answer: &str) -> BTreeMap<String, usize> {
    let answer: Value = serde_json::from_str(answer).unwrap_or_default();
    let mut lines = BTreeMap::new();
    for stream in answer["data"]["result"].as_array().into_iter().flatten() {
        for row in stream["values"].as_array().expect("rows") {
            *lines.entry(row[1].as_str().expect("a line").to_owned()).or_default() += 1;
        }
    }
    lines
}
