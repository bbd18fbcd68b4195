//! Fakes of everything around the agent: a server that records pushes, a Docker daemon and a Kubernetes API.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use axum::Router;
use axum::extract::{self, Query, State};
use axum::routing::{get, post};
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use larch_runtime::Scope;
use larch_types::Timestamp;
use prost::Message;
use serde_json::{Value, json};
use tokio::sync::watch;

/// The time of all lines of containers. Times after it come from the agent's clock.
pub(crate) const LOGGED_AT: &str = "2026-03-04T05:06:08.1Z";

#[derive(Message)]
struct Push {
    #[prost(message, repeated, tag = "1")]
    streams: Vec<Stream>,
}

#[derive(Message)]
struct Stream {
    #[prost(string, tag = "1")]
    labels: String,
    #[prost(message, repeated, tag = "2")]
    entries: Vec<Entry>,
}

#[derive(Message)]
struct Entry {
    #[prost(message, required, tag = "1")]
    time: Time,
    #[prost(string, tag = "2")]
    line: String,
    #[prost(message, repeated, tag = "3")]
    metadata: Vec<Pair>,
}

#[derive(Message)]
struct Time {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int64, tag = "2")]
    nanos: i64,
}

#[derive(Message)]
struct Pair {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

/// Each pushed row as `HEADERS LABELS METADATA TIME LINE`.
pub(crate) struct Recorder {
    pub(crate) address: SocketAddr,
    rows: watch::Sender<Vec<String>>,
}

pub(crate) async fn serve(router: Router) -> SocketAddr {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    Scope::default().spawn("fake", async { axum::serve(listener, router).await.unwrap() });
    address
}

impl Recorder {
    pub(crate) async fn start() -> Self {
        let rows = watch::Sender::default();
        Self {
            address: serve(Router::new().route("/loki/api/v1/push", post(record)).with_state(rows.clone()))
                .await,
            rows,
        }
    }

    /// Waits for this many rows. Returns them sorted, with paths relative to the folder.
    pub(crate) async fn rows(&self, count: usize, folder: &Path) -> String {
        let mut changes = self.rows.subscribe();
        // After a timeout, the caller's comparison shows which are missing.
        drop(
            tokio::time::timeout(Duration::from_secs(60), changes.wait_for(|rows| rows.len() >= count)).await,
        );
        let mut rows = self.rows.borrow().clone();
        rows.sort();
        rows.concat().replace(&format!("{}/", folder.display()), "")
    }
}

async fn record(
    State(rows): State<watch::Sender<Vec<String>>>,
    headers: HeaderMap,
    body: Bytes,
) -> StatusCode {
    let push = Push::decode(&snap::raw::Decoder::new().decompress_vec(&body).unwrap()[..]).unwrap();
    let given = ["x-scope-orgid", "authorization"].into_iter().filter_map(|name| headers.get(name));
    let sender: String = given.map(|value| format!("{value:?} ")).collect();
    for Stream { labels, entries } in push.streams {
        for Entry { time, line, metadata } in entries {
            let metadata: String =
                metadata.iter().map(|pair| format!("{}={} ", pair.name, pair.value)).collect();
            let time = Timestamp::from_nanos(time.seconds * 1_000_000_000 + time.nanos);
            rows.send_modify(|rows| rows.push(format!("{sender}{labels} {metadata}{time} {line:?}\n")));
        }
    }
    StatusCode::NO_CONTENT
}

/// A stopped container. Its lines are on stdout (1) or stderr (2).
#[derive(Clone)]
pub(crate) struct Container {
    pub(crate) name: &'static str,
    pub(crate) labels: Value,
    pub(crate) lines: &'static [(u8, &'static str)],
}

/// Returns the value for `host`.
pub(crate) async fn start_docker(containers: Vec<Container>) -> String {
    let state = json!({"State": {"Running": false, "FinishedAt": "2200-01-01T00:00:00Z"}}).to_string();
    let router = Router::new()
        .route("/containers/json", get(list_containers))
        .route("/containers/{id}/json", get(async || state))
        .route("/containers/{id}/logs", get(container_logs));
    format!("tcp://{}", serve(router.with_state(containers)).await)
}

async fn list_containers(
    State(all): State<Vec<Container>>,
    Query(query): Query<BTreeMap<String, String>>,
) -> String {
    let filters: BTreeMap<String, Vec<String>> = serde_json::from_str(&query["filters"]).unwrap();
    let is_selected = |container: &&Container| {
        let has_label =
            |pair: &String| pair.split_once('=').is_some_and(|(name, value)| container.labels[name] == value);
        filters.get("label").is_none_or(|pairs| pairs.iter().all(has_label))
            && filters.get("name").is_none_or(|names| names.iter().any(|name| container.name.contains(name)))
    };
    let describe =
        |own: &Container| json!({"Id": own.name, "Names": [format!("/{}", own.name)], "Labels": own.labels});
    all.iter().filter(is_selected).map(describe).collect::<Value>().to_string()
}

async fn container_logs(
    State(all): State<Vec<Container>>,
    extract::Path(id): extract::Path<String>,
) -> Vec<u8> {
    let mut frames = Vec::new();
    for (stream, line) in all.iter().find(|container| container.name == id).unwrap().lines {
        let payload = format!("{LOGGED_AT} {line}\n");
        frames.extend(
            [*stream, 0, 0, 0].into_iter().chain((payload.len() as u32).to_be_bytes()).chain(payload.bytes()),
        );
    }
    frames
}

/// Serves pods with this metadata and one container `main` on the node `node-1`, and writes a kubeconfig file.
pub(crate) async fn start_kubernetes(folder: &Path, metadata: &[Value]) {
    let pod = |metadata| json!({"metadata": metadata, "spec": {"nodeName": "node-1", "containers": [{"name": "main"}]}});
    let list =
        json!({"metadata": {"resourceVersion": "1"}, "items": metadata.iter().map(pod).collect::<Value>()});
    let pods = async move |Query(query): Query<BTreeMap<String, String>>| {
        if query.contains_key("watch") {
            std::future::pending::<()>().await;
        }
        list.to_string()
    };
    serve_kubernetes(folder, Router::new().route("/api/v1/pods", get(pods))).await;
}

/// Serves this API, and writes a kubeconfig file.
pub(crate) async fn serve_kubernetes(folder: &Path, api: Router) {
    let address = serve(api).await;
    let config = json!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        "clusters": [{"name": "c", "cluster": {"server": format!("http://{address}")}}],
    });
    write(folder, "kubeconfig", &config.to_string());
}

/// The lines as a container runtime writes them.
pub(crate) fn cri(lines: &[&str]) -> String {
    lines.iter().map(|line| format!("{LOGGED_AT} stdout F {line}\n")).collect()
}

pub(crate) fn write(folder: &Path, name: &str, text: &str) {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

/// The agent on the node `node-1`, with its state in the folder.
pub(crate) fn agent(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_larch-agent"));
    command
        .current_dir(folder)
        .env_clear()
        .env("HOSTNAME", "node-1")
        .env("KUBECONFIG", folder.join("kubeconfig"));
    command.env("TZ", "UTC").args(["--listen", "127.0.0.1:0", "--state-dir", "state"]);
    command
}
