//! SQL, on the built binaries. Run these tests with `cargo test -p larch-tests --features sql`.

mod access;
mod alerts;
mod api;
mod attacks;
mod command_line;
mod compare;
mod dialect;
mod documented;
mod engines;
mod questions;
mod random;
mod seq;
mod values;

use larch_testkit::http::{HttpResponse, with_query};
use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{Cluster, Node, binary, flush_all, push_streams};
use serde_json::Value;
use tempfile::TempDir;

const SQL: &str = "/larch/api/v1/sql";

/// The flag that gives a query-frontend the engine under test.
const ENGINE: &str = concat!("-sql.binary=", env!("CARGO_BIN_EXE_larch-sql-under-test"));

const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
";

/// One `larch` with the engine.
struct Server {
    larch: ServerProcess,
    folder: TempDir,
}

/// A successful answer in the format `json`.
#[derive(Debug, Clone, PartialEq)]
struct Table {
    names: Vec<String>,
    types: Vec<String>,
    rows: Vec<Vec<Value>>,
    warnings: Vec<String>,
}

impl Server {
    /// `settings` are blocks other than `auth_enabled`, `common` and `ingester`.
    fn start(settings: &str) -> Self {
        Self::start_with(settings, &[], &[])
    }

    /// Like [`Server::start`], with flags, and with the names and contents of files in its directory.
    fn start_with(settings: &str, flags: &[&str], files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, content) in files {
            std::fs::write(folder.path().join(name), content).expect("write a file");
        }
        let mut command = with_config(binary("larch"), folder.path(), &format!("{SETTINGS}{settings}"));
        command.arg(ENGINE).args(flags);
        let larch = ServerProcess::start_ready(command);
        Self { larch, folder }
    }

    /// Pushes streams, each with `stream` and `values`.
    #[track_caller]
    fn push(&self, tenant: &str, streams: &[Value]) {
        push_streams(&self.larch, Some(tenant), streams);
    }

    /// Moves all rows into the store.
    fn flush(&self) {
        flush_all(&self.larch);
    }

    fn ask(&self, tenant: &str, statement: &str, parameters: &[(&str, &str)]) -> HttpResponse {
        ask(&self.larch, &[("x-scope-orgid", tenant)], statement, parameters)
    }

    /// Runs a statement that must succeed.
    #[track_caller]
    fn table(&self, tenant: &str, statement: &str) -> Table {
        Table::of(statement, &self.ask(tenant, statement, &[]))
    }
}

impl Table {
    #[track_caller]
    fn of(statement: &str, answer: &HttpResponse) -> Self {
        assert_eq!(answer.status, 200, "{statement}\n{}", answer.body);
        let body: Value = serde_json::from_str(&answer.body).expect(&answer.body);
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let text = |value: &Value| value.as_str().expect("a text").to_owned();
        let columns = list(&body["data"]["columns"]);
        Self {
            names: columns.iter().map(|column| text(&column["name"])).collect(),
            types: columns.iter().map(|column| text(&column["type"])).collect(),
            rows: body["data"]["rows"].as_array().expect("rows").iter().map(list).collect(),
            warnings: list(&body["warnings"]).iter().map(text).collect(),
        }
    }
}

/// A cluster whose query-frontends have the engine. The other roles do not know its flag.
fn start_cluster(nodes: &[Node], settings: &str) -> Cluster {
    let engine = env!("CARGO_BIN_EXE_larch-sql-under-test");
    Cluster::start(nodes, &format!("sql: {{binary: {engine:?}}}\n{settings}"))
}

/// Posts a statement as a form.
fn ask(
    larch: &ServerProcess,
    headers: &[(&str, &str)],
    statement: &str,
    parameters: &[(&str, &str)],
) -> HttpResponse {
    let headers = [headers, &[("content-type", "application/x-www-form-urlencoded")]].concat();
    larch.request("POST", SQL, &headers, &form(statement, parameters))
}

fn form(statement: &str, parameters: &[(&str, &str)]) -> String {
    let target = with_query("", [("query", statement)].into_iter().chain(parameters.iter().copied()));
    target.trim_start_matches('?').to_owned()
}

#[track_caller]
fn check_error(answer: &HttpResponse, status: u16, text: &str) {
    assert!(
        answer.status == status && answer.body.contains(text),
        "wanted {status} with {text:?}: {answer:?}"
    );
}
