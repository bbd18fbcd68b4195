//! `ring status`, `ring watch` and `ring forget`: show the ingesters of a cluster, and declare one lost.

use std::time::Duration;

use larch_types::Span;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::Failure;
use crate::http::{Server, block_on, get_within, post_form};

const COLUMNS: [&str; 6] = ["id", "name", "zone", "state", "address", "version"];

/// Enough for the takeover of a lost ingester, which begins after ten minutes by default.
const DEFAULT_TIMEOUT: &str = "15m";

/// The server itself waits up to 4 s for ingesters and the store.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Each look makes the server call all ingesters, and `watch` never ends.
const WATCH_EVERY: Duration = Duration::from_secs(10);

/// The response of `/ring`.
pub(crate) struct Ring {
    pub(crate) ingesters: Vec<Value>,
    /// The reasons why no zone may be stopped. `None` if the server is not part of a cluster.
    pub(crate) blockers: Option<Vec<String>>,
    pub(crate) replication_factor: u64,
}

pub(crate) fn run(arguments: &[&str]) -> Result<String, Failure> {
    let (mut flags, mut words, mut timeout) = (Vec::new(), Vec::new(), None);
    let mut rest = arguments.iter().copied();
    while let Some(word) = rest.next() {
        match word.split_once('=') {
            Some(("--timeout", time)) => timeout = Some(time),
            None if word == "--timeout" => timeout = Some(rest.next().ok_or(Failure::Usage)?),
            _ if word.starts_with("--") => flags.push(word),
            _ => words.push(word),
        }
    }
    flags.sort_unstable();
    let server = Server { address: words.get(1).ok_or(Failure::Usage)?, tenant: None };
    let is_json = flags.contains(&"--json");
    match (&words[..], &flags[..], timeout) {
        (["status", _], [] | ["--json"], None) => status(&server, is_json),
        (["status", _], ["--wait"] | ["--json", "--wait"], _) => {
            let ring = block_on(wait(&server, timeout.unwrap_or(DEFAULT_TIMEOUT)))?;
            Ok(show(&ring.ingesters, is_json))
        }
        (["watch", _], [], None) => block_on(watch(&server)),
        (["forget", _, node], [] | ["--accept-loss"], None) => forget(&server, node, !flags.is_empty()),
        _ => Err(Failure::Usage),
    }
}

fn status(server: &Server<'_>, is_json: bool) -> Result<String, Failure> {
    let Ring { ingesters, blockers, replication_factor } = block_on(read_ring(server))?;
    let has_replicas = replication_factor > 1;
    let is_healthy = !ingesters.is_empty() && ingesters.iter().all(|ingester| ingester["state"] == "ACTIVE");
    let mut text = show(&ingesters, is_json);
    if let Some(blockers) = blockers.filter(|blockers| has_replicas && !is_json && !blockers.is_empty()) {
        text.push_str(&format!("\n\nDo not stop another zone:{}", list(&blockers)));
    }
    if is_healthy { Ok(text) } else { Err(Failure::Problems(text)) }
}

/// Waits until the cluster can spare any one zone. The server may restart meanwhile.
async fn wait(server: &Server<'_>, timeout: &str) -> Result<Ring, String> {
    let limit = Span::parse_go(timeout).map_err(|error| format!("--timeout: {error}"))?.to_std();
    let (begun, mut shown) = (Instant::now(), Vec::new());
    loop {
        let blockers = match read_ring(server).await {
            Ok(Ring { blockers: None, .. }) => {
                return Err("the server is not part of a cluster, or too old for --wait".to_owned());
            }
            Ok(Ring { replication_factor: 1, .. }) => {
                return Err("with common.replication_factor 1, no zone can be stopped safely".to_owned());
            }
            Ok(ring) if ring.blockers.as_ref().is_some_and(Vec::is_empty) => return Ok(ring),
            Ok(ring) => ring.blockers.unwrap_or_default(),
            Err(error) => vec![error],
        };
        if begun.elapsed() >= limit {
            return Err(format!("after {timeout}, no other zone may be stopped yet:{}", list(&blockers)));
        }
        if blockers != shown {
            eprintln!("Waiting until another zone may be stopped:{}", list(&blockers));
            shown = blockers;
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Prints the ingesters whenever they change, until the process is stopped.
async fn watch(server: &Server<'_>) -> Result<String, String> {
    let mut shown = String::new();
    loop {
        let text = read_ring(server).await.map_or_else(|error| error, |ring| table(&ring.ingesters));
        if text != shown {
            println!("{text}\n");
            shown = text;
        }
        sleep(WATCH_EVERY).await;
    }
}

fn list(blockers: &[String]) -> String {
    format!("\n  {}", blockers.join("\n  "))
}

fn show(ingesters: &[Value], is_json: bool) -> String {
    if is_json { Value::from(ingesters).to_string() } else { table(ingesters) }
}

fn table(ingesters: &[Value]) -> String {
    let mut lines = vec![String::new(); ingesters.len() + 1];
    for column in COLUMNS {
        let title = column.to_uppercase();
        let mut cells = vec![title.as_str()];
        cells.extend(ingesters.iter().map(|ingester| ingester[column].as_str().unwrap_or_default()));
        let width = cells.iter().map(|cell| cell.len()).max().unwrap_or(0) + 2;
        for (line, cell) in lines.iter_mut().zip(cells) {
            line.push_str(&format!("{cell:width$}"));
        }
    }
    lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
}

fn forget(server: &Server<'_>, node: &str, accepts_loss: bool) -> Result<String, Failure> {
    if block_on(read_ring(server))?.ingesters.iter().all(|ingester| ingester["id"] != node) {
        return Err(Failure::Command(format!("no ingester has the id {node}; see larchctl ring status")));
    }
    post_form(server, "/ring", &[("forget", node), ("accept_loss", &accepts_loss.to_string())])?;
    Ok(format!(
        "{node} leaves the ring as soon as the other ingesters have uploaded their copies of its rows"
    ))
}

pub(crate) async fn read_ring(server: &Server<'_>) -> Result<Ring, String> {
    let page: Value =
        serde_json::from_str(&get_within(server, "/ring", REQUEST_TIMEOUT).await?).unwrap_or_default();
    Ok(Ring {
        ingesters: page["shards"].as_array().cloned().ok_or("the server did not return a ring")?,
        blockers: serde_json::from_value(page["stop_blockers"].clone()).ok(),
        replication_factor: page["replication_factor"].as_u64().unwrap_or(1),
    })
}
