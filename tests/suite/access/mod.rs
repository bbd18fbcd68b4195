//! Access control, on the built binaries.

mod audit;
mod browser;
mod certificates;
mod cluster;
mod commands;
mod floods;
mod inputs;
mod issuer;
mod keys;
mod login;
mod oidc;
mod policies;
mod routes;
mod usage;

use std::path::{Path, PathBuf};

use larch_testkit::http::{HttpResponse, with_query};
use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{Cluster, Node, PUSH, binary, now};
use serde_json::{Value, json};
use tempfile::TempDir;

/// The key of [`access_file`]. It has all roles for all tenants.
pub(crate) const ADMIN: &str =
    "larch_00000000000000ad_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

const KEYS: &str = "/larch/api/v1/keys";
const WHOAMI: &str = "/larch/api/v1/whoami";

/// An access file with the key [`ADMIN`]. `more` continues its list `keys`, or has further blocks.
pub(crate) fn access_file(more: &str) -> String {
    format!(
        "secret: a-secret-of-at-least-32-characters
keys:
  - id: 00000000000000ad
    name: admin
    sha256: 54c3f29d7d2037602c49e12b00605477abe3a5c3f625a81c8c83aa0d51b3b0cd
    grants: [{{tenants: ['*'], roles: [read, write, rules, delete, admin]}}]
{more}"
    )
}

/// One `larch` with access control.
struct Guarded {
    larch: ServerProcess,
    folder: TempDir,
}

impl Guarded {
    /// `settings` are blocks other than `common` and `ingester`. `more` is added to the access file.
    fn start(settings: &str, more: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("access.yaml"), access_file(more)).expect("write the access file");
        Self { larch: start_in(folder.path(), "larch", settings, &["-access.file=access.yaml"]), folder }
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("access.yaml")
    }
}

/// Starts a binary with its data below `folder`, and waits until it is ready.
fn start_in(folder: &Path, name: &str, settings: &str, flags: &[&str]) -> ServerProcess {
    let settings = format!(
        "common: {{path_prefix: ./data, replication_factor: 1}}\ningester: {{wal: {{disk_full_threshold: 0}}}}\n{settings}"
    );
    let mut command = with_config(binary(name), folder, &settings);
    command.args(flags);
    ServerProcess::start_ready(command)
}

/// A cluster with access control. Its access file is `access.yaml` in its folder.
fn start_cluster(nodes: &[Node], settings: &str, more: &str) -> Cluster {
    let flags = ["-access.file=../access.yaml", "-memberlist.cluster-secret=the-secret-of-this-cluster"];
    let mut cluster = Cluster::prepare(nodes, settings, &flags);
    std::fs::write(cluster.folder().join("access.yaml"), access_file(more)).expect("write the access file");
    cluster.authorization = Some(bearer(ADMIN));
    for node in nodes {
        cluster.launch(node.name);
    }
    cluster.wait_until_complete();
    cluster
}

pub(crate) fn bearer(key: &str) -> String {
    format!("Bearer {key}")
}

/// Sends a request with a key or token. An empty tenant sends no header.
pub(crate) fn call(
    larch: &ServerProcess,
    key: &str,
    tenant: &str,
    method: &str,
    path: &str,
    body: &str,
) -> HttpResponse {
    let authorization = bearer(key);
    let mut headers = vec![("authorization", authorization.as_str())];
    headers.extend((!tenant.is_empty()).then_some(("x-scope-orgid", tenant)));
    headers.extend(body.starts_with('{').then_some(("content-type", "application/json")));
    larch.request(method, path, &headers, body)
}

/// Creates a key with one grant: `json!({"tenants": ["shop"], "roles": ["read"]})`.
fn create_key(larch: &ServerProcess, grant: Value) -> String {
    create_key_from(larch, &json!({"grants": [grant]}))
}

pub(crate) fn create_key_from(larch: &ServerProcess, request: &Value) -> String {
    let answer = call(larch, ADMIN, "", "POST", KEYS, &request.to_string());
    assert_eq!(answer.status, 201, "{answer:?}");
    parse(&answer)["key"].as_str().expect("a key").to_owned()
}

fn id_of(key: &str) -> &str {
    key.split('_').nth(1).expect("an id")
}

fn revoke(larch: &ServerProcess, key: &str) {
    let answer = call(larch, ADMIN, "", "DELETE", &format!("{KEYS}/{}", id_of(key)), "");
    assert_eq!(answer.status, 204, "{answer:?}");
}

/// Pushes one line with the current time.
fn push_line(larch: &ServerProcess, key: &str, tenant: &str, labels: Value, line: &str) -> HttpResponse {
    let body = json!({"streams": [{"stream": labels, "values": [[now().nanos().to_string(), line]]}]});
    call(larch, key, tenant, "POST", PUSH, &body.to_string())
}

/// Runs a query over the last hour.
fn query(larch: &ServerProcess, key: &str, tenant: &str, logql: &str) -> HttpResponse {
    call(larch, key, tenant, "GET", &with_query("/loki/api/v1/query_range", [("query", logql)]), "")
}

fn parse(answer: &HttpResponse) -> Value {
    serde_json::from_str(&answer.body).unwrap_or_else(|_| panic!("no JSON: {answer:?}"))
}

#[track_caller]
fn check(answer: &HttpResponse, status: u16, text: &str) {
    assert!(
        answer.status == status && answer.body.contains(text),
        "wanted {status} with {text:?}: {answer:?}"
    );
}
