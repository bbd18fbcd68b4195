//! Lets real clients of Seq, Elasticsearch, Loki and OTLP deliver numbered records, where they are installed.
//!
//! Each client gets its own server with access control, which is killed after the delivery and must then return each
//! record once. Clients that retry also meet a rate limit, and some a server that is killed while they send.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{Daemon, free_address, until};
use crate::dev::{TemporaryFolder, build};
use crate::failure::{Failure, write};
use crate::http::call_as;
use crate::peers::start_larch;

const BATCHES: usize = 4;
/// A batch has about 4 KB.
const BATCH_SIZE: usize = 10;
/// Seq's clients wait five seconds before each retry.
const PATIENCE: Duration = Duration::from_secs(180);

const KEY: &str = "larch_00000000000000ad_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
const ACCESS: &str = "secret: a-secret-of-at-least-32-characters
keys:
  - id: 00000000000000ad
    sha256: 54c3f29d7d2037602c49e12b00605477abe3a5c3f625a81c8c83aa0d51b3b0cd
    grants: [{tenants: [shop], roles: [read, write]}, {roles: [monitor]}]
";

/// The failures after which a client sends its records again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Retries {
    Never,
    Refusals,
    /// Also broken connections.
    Outages,
}

#[derive(Clone, Copy)]
enum Program {
    /// A Python module.
    Python(&'static str),
    /// An npm package.
    Node(&'static str),
    Rsyslog {
        is_bulk: bool,
    },
}

const CLIENTS: [(&str, Program, Retries); 11] = [
    ("seqlog", Program::Python("seqlog"), Retries::Never),
    ("seqlog-clef", Program::Python("seqlog"), Retries::Never),
    ("seq-logging", Program::Node("seq-logging"), Retries::Refusals),
    ("winston-seq", Program::Node("@datalust/winston-seq"), Retries::Refusals),
    ("elasticsearch", Program::Python("elasticsearch"), Retries::Refusals),
    ("elasticsearch8", Program::Python("elasticsearch8"), Retries::Refusals),
    ("winston-elasticsearch", Program::Node("winston-elasticsearch"), Retries::Outages),
    ("rsyslog-bulk", Program::Rsyslog { is_bulk: true }, Retries::Outages),
    ("rsyslog-single", Program::Rsyslog { is_bulk: false }, Retries::Outages),
    ("winston-loki", Program::Node("winston-loki"), Retries::Outages),
    ("otlp-grpc", Program::Python("opentelemetry.exporter.otlp.proto.grpc"), Retries::Outages),
];

/// One client with its server.
struct Trial<'t> {
    root: &'t Path,
    binary: &'t Path,
    folder: &'t Path,
    http: SocketAddr,
    /// The optional ports.
    otlp: SocketAddr,
    elasticsearch: SocketAddr,
}

pub(crate) fn names() -> [&'static str; CLIENTS.len()] {
    CLIENTS.map(|client| client.0)
}

/// Returns whether the `wanted` clients, or all that are installed, have delivered. Without `binary`, it uses a debug build.
pub(crate) fn run(root: &Path, mut binary: Option<PathBuf>, wanted: &[String]) -> Result<bool, Failure> {
    let mut has_passed = true;
    for (name, program, retries) in CLIENTS {
        if !wanted.is_empty() && !wanted.iter().any(|wanted| wanted == name) {
            continue;
        }
        if let Some(missing) = find_missing(program) {
            println!("skipped: {name} needs {missing}");
            continue;
        }
        let binary = match &binary {
            Some(binary) => binary,
            None => binary.insert(build(root, true)?),
        };
        let folder = TemporaryFolder::new()?;
        let http = free_address()?;
        let otlp = free_address()?;
        let elasticsearch = free_address()?;
        let trial = Trial { root, binary, folder: &folder.path, http, otlp, elasticsearch };
        match trial.run(name, program, retries) {
            Ok(survived) => println!("ok: {name} delivered each record once, across {survived}"),
            Err(failure) => {
                let output = std::fs::read_to_string(folder.path.join("client.log")).unwrap_or_default();
                println!("failed: {name}: {failure}\n{output}");
                has_passed = false;
            }
        }
    }
    Ok(has_passed)
}

/// Names what is not installed.
fn find_missing(program: Program) -> Option<String> {
    let (command, arguments, missing) = match program {
        Program::Python(module) => {
            ("python3", ["-c".to_owned(), format!("import {module}")], format!("the Python module {module}"))
        }
        Program::Node(package) => {
            let probe = format!("require.resolve('{package}'), require.resolve('winston')");
            ("node", ["-e".to_owned(), probe], format!("the npm packages {package} and winston in NODE_PATH"))
        }
        Program::Rsyslog { .. } => {
            let probe =
                r#"printf 'module(load="omelasticsearch")\n*.* /dev/null\n' | rsyslogd -N1 -f /dev/stdin"#;
            ("sh", ["-c".to_owned(), probe.to_owned()], "rsyslogd with its module omelasticsearch".to_owned())
        }
    };
    let status = Command::new(command).args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).status();
    (!status.is_ok_and(|status| status.success())).then_some(missing)
}

impl Trial<'_> {
    /// Returns the faults that the records have survived.
    fn run(&self, name: &str, program: Program, retries: Retries) -> Result<&'static str, Failure> {
        self.configure(retries)?;
        let mut server = self.start_server()?;
        let mut client = self.start_client(name, program)?;
        if retries != Retries::Never {
            until(PATIENCE, || self.find_refusal())?;
        }
        if retries == Retries::Outages {
            drop(server);
            server = self.start_server()?;
        }
        match program {
            // It never ends, and does not tell what was acknowledged.
            Program::Rsyslog { .. } => until(PATIENCE, || self.check_records())?,
            Program::Python(_) | Program::Node(_) => client.wait_for_success(PATIENCE)?,
        }
        drop((client, server));
        let _server = self.start_server()?;
        self.check_records()?;
        Ok(match retries {
            Retries::Never => "a crash afterwards",
            Retries::Refusals => "a rate limit and a crash afterwards",
            Retries::Outages => "a rate limit, a crash while it sent, and another afterwards",
        })
    }

    fn configure(&self, retries: Retries) -> Result<(), Failure> {
        let mut settings = json!({
            "common": {"path_prefix": "./data", "replication_factor": 1},
            "server": {"otlp_listen_port": self.otlp.port(), "elasticsearch_listen_port": self.elasticsearch.port()},
            "access": {"file": "access.yaml"},
        });
        if retries != Retries::Never {
            // The burst holds one batch, and the rate allows the next one after three seconds.
            settings["limits_config"] =
                json!({"ingestion_rate_mb": 0.0012, "ingestion_burst_size_mb": 0.006});
        }
        write(&self.folder.join("access.yaml"), ACCESS)?;
        write(&self.folder.join("larch.yaml"), &settings.to_string())
    }

    /// Dropping the server kills it.
    fn start_server(&self) -> Result<Daemon, Failure> {
        start_larch(self.binary, self.folder, self.http.port()).map(Daemon::from)
    }

    fn start_client(&self, name: &str, program: Program) -> Result<Daemon, Failure> {
        let script = |runner: &str, file: &str| {
            let address = if name == "otlp-grpc" { self.otlp } else { self.http };
            let mut command = Command::new(runner);
            command.arg(self.root.join("xtask/src/clients").join(file));
            command.args([name, &address.to_string(), KEY, &BATCHES.to_string(), &BATCH_SIZE.to_string()]);
            command
        };
        let mut command = match program {
            Program::Python(_) => script("python3", "send.py"),
            Program::Node(_) => script("node", "send.cjs"),
            Program::Rsyslog { is_bulk } => self.rsyslog(is_bulk)?,
        };
        let log = std::fs::File::create(self.folder.join("client.log"));
        let log = log.map_err(|error| Failure::because("make client.log", error))?;
        Daemon::start(command.stdout(Stdio::null()).stderr(log))
    }

    /// Reads the records from a file. Apart from the size of its batches, only its retries differ from the defaults.
    /// `maxbytes` cannot set that size: rsyslog loses a part of a batch that it has split, if that part fails.
    fn rsyslog(&self, is_bulk: bool) -> Result<Command, Failure> {
        let line = |number| format!("record {number} sent {}\n", "x".repeat(200));
        write(&self.folder.join("input.log"), &(0..BATCHES * BATCH_SIZE).map(line).collect::<String>())?;
        let folder = self.folder.display();
        let port = self.elasticsearch.port();
        let bulk = if is_bulk { "on" } else { "off" };
        let settings = format!(
            r#"global(workDirectory="{folder}")
            module(load="imfile")
            module(load="omelasticsearch")
            input(type="imfile" file="{folder}/input.log" tag="peer" ruleset="ship")
            ruleset(name="ship") {{
                action(type="omelasticsearch" server="127.0.0.1" serverport="{port}" uid="any" pwd="{KEY}"
                       bulkmode="{bulk}" queue.type="LinkedList" queue.dequeueBatchSize="{BATCH_SIZE}"
                       action.resumeRetryCount="-1" action.resumeInterval="3")
            }}
            *.* /dev/stderr
            "#
        );
        write(&self.folder.join("rsyslog.conf"), &settings)?;
        let mut command = Command::new("rsyslogd");
        command.args(["-n", "-iNONE", "-f"]).arg(self.folder.join("rsyslog.conf"));
        Ok(command)
    }

    fn find_refusal(&self) -> Result<(), Failure> {
        let metrics = call_as(KEY, self.http, "GET", "/metrics", "")?;
        let is_refusal =
            |line: &str| line.starts_with("loki_discarded_samples_total{reason=\"rate_limited\"");
        metrics
            .lines()
            .any(is_refusal)
            .then_some(())
            .ok_or_else(|| Failure::new("it never met the rate limit"))
    }

    fn check_records(&self) -> Result<(), Failure> {
        let path = "/loki/api/v1/query_range?limit=1000&query=%7Bservice_name%3D~%22.%2B%22%7D";
        let answer: Value = serde_json::from_str(&call_as(KEY, self.http, "GET", path, "")?)
            .map_err(|error| Failure::because("read the records", error))?;
        let elements = |list: &Value| list.as_array().cloned().unwrap_or_default();
        let rows: Vec<Value> = elements(&answer["data"]["result"])
            .iter()
            .flat_map(|stream| elements(&stream["values"]))
            .collect();
        for number in 0..BATCHES * BATCH_SIZE {
            let text = format!("record {number} sent");
            let found =
                rows.iter().filter(|row| row[1].as_str().is_some_and(|line| line.contains(&text))).count();
            if found != 1 {
                return Err(Failure::new(format!("record {number} is stored {found} times")));
            }
        }
        Ok(())
    }
}
