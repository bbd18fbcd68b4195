//! `ring status`, `ring watch` and `ring forget`: show the ingesters of a cluster, and declare one lost.

use std::time::Duration;

use larch_client::{BlockingClient, Client, ClientError, Ring};
use larch_types::Span;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::Failure;
use crate::connect::{connect, take_options};

const COLUMNS: [&str; 6] = ["id", "name", "zone", "state", "address", "version"];

/// Enough for the takeover of a lost ingester, which begins after ten minutes by default.
const DEFAULT_TIMEOUT: &str = "15m";

/// The server itself waits up to 4 s for ingesters and the store.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

const POLL_EVERY: Duration = Duration::from_secs(1);

/// Each request makes the server call all ingesters, and `watch` never ends.
const WATCH_EVERY: Duration = Duration::from_secs(10);

pub(crate) fn run(arguments: &[&str]) -> Result<String, Failure> {
    let (options, arguments) = take_options(arguments)?;
    let mut flags = Vec::new();
    let mut words = Vec::new();
    let mut timeout = None;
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
    let client = connect(words.get(1).ok_or(Failure::Usage)?, &options)?;
    let is_json = flags.contains(&"--json");
    match (&words[..], &flags[..], timeout) {
        (["status", _], [] | ["--json"], None) => status(&client, is_json),
        (["status", _], ["--wait"] | ["--json", "--wait"], _) => {
            let ring =
                client.wait(wait(&client, timeout.unwrap_or(DEFAULT_TIMEOUT))).map_err(Failure::Command)?;
            Ok(show(&ring.ingesters, is_json))
        }
        (["watch", _], [], None) => client.wait(watch(&client)),
        (["forget", _, node], [] | ["--accept-loss"], None) => forget(&client, node, !flags.is_empty()),
        _ => Err(Failure::Usage),
    }
}

fn status(client: &BlockingClient, is_json: bool) -> Result<String, Failure> {
    let Ring { ingesters, blockers, replication_factor } = client.wait(read_ring(client))?;
    let has_replicas = replication_factor > 1;
    let is_healthy = !ingesters.is_empty() && ingesters.iter().all(|ingester| ingester["state"] == "ACTIVE");
    let mut text = show(&ingesters, is_json);
    if let Some(blockers) = blockers.filter(|blockers| has_replicas && !is_json && !blockers.is_empty()) {
        text.push_str(&format!("\n\nDo not stop another zone:{}", list(&blockers)));
    }
    if is_healthy { Ok(text) } else { Err(Failure::Problems(text)) }
}

/// Waits until the cluster can spare any one zone. The server may restart meanwhile.
async fn wait(client: &Client, timeout: &str) -> Result<Ring, String> {
    let limit = Span::parse_go(timeout).map_err(|error| format!("--timeout: {error}"))?.to_std();
    let (begun, mut shown) = (Instant::now(), Vec::new());
    loop {
        let blockers = match read_ring(client).await {
            Ok(Ring { blockers: None, .. }) => {
                return Err("the server is not part of a cluster, or too old for --wait".to_owned());
            }
            Ok(Ring { replication_factor: 1, .. }) => {
                return Err("with common.replication_factor 1, no zone can be stopped safely".to_owned());
            }
            Ok(ring) if ring.blockers.as_ref().is_some_and(Vec::is_empty) => return Ok(ring),
            Ok(ring) => ring.blockers.unwrap_or_default(),
            Err(error) => vec![error.to_string()],
        };
        if begun.elapsed() >= limit {
            return Err(format!("after {timeout}, no other zone may be stopped yet:{}", list(&blockers)));
        }
        if blockers != shown {
            eprintln!("Waiting until another zone may be stopped:{}", list(&blockers));
            shown = blockers;
        }
        sleep(POLL_EVERY).await;
    }
}

/// Prints the ingesters whenever they change, until the process is stopped.
async fn watch(client: &Client) -> Result<String, Failure> {
    let mut shown = String::new();
    loop {
        let text =
            read_ring(client).await.map_or_else(|error| error.to_string(), |ring| table(&ring.ingesters));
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

fn forget(client: &BlockingClient, node: &str, accepts_loss: bool) -> Result<String, Failure> {
    if client.wait(read_ring(client))?.ingesters.iter().all(|ingester| ingester["id"] != node) {
        return Err(Failure::Command(format!("no ingester has the id {node}; see larchctl ring status")));
    }
    client.wait(client.forget_ingester(node, accepts_loss))?;
    Ok(format!(
        "{node} leaves the ring as soon as the other ingesters have uploaded their copies of its rows"
    ))
}

pub(crate) async fn read_ring(client: &Client) -> Result<Ring, Failure> {
    client.with_timeout(REQUEST_TIMEOUT).ring().await.map_err(|error| match error {
        ClientError::Decode(_) => Failure::Command("the server did not return a ring".to_owned()),
        other => other.into(),
    })
}
