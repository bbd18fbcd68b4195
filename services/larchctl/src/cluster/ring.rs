//! `ring status`, `ring watch` and `ring forget`: show the ingesters of a cluster, and declare one lost.

use std::time::Duration;

use clap::{Args, Subcommand};
use http::StatusCode;
use larch_client::{Client, ClientError, Ring};
use larch_routes::cluster::RingMember;
use larch_types::Span;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::report::{Report, ReportArgs};
use crate::terminal::{note, print};
use crate::times::parse_duration;

/// Enough for the takeover of a lost ingester, which begins after ten minutes by default.
const DEFAULT_TIMEOUT: &str = "15m";

/// The server itself waits up to 4 s for ingesters and the store.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

const POLL_EVERY: Duration = Duration::from_secs(1);

/// Each request makes the server call all ingesters, and `watch` never ends.
const WATCH_EVERY: Duration = Duration::from_secs(10);

const STATUS_EXAMPLES: &str = "Examples:
  larchctl ring status --addr larch-1:3100
  larchctl ring status --wait --timeout 20m    # before you stop the next zone";

const WATCH_EXAMPLES: &str = "Examples:
  larchctl ring watch --addr larch-1:3100";

const FORGET_EXAMPLES: &str = "Examples:
  larchctl ring forget --addr localhost:3100 01KD8X3V5T0Q7M2N4P6R8S9W1Y";

/// Show the ingesters of a cluster, or declare one lost
#[derive(Debug, Subcommand)]
pub(crate) enum RingCommand {
    /// List the ingesters, and exit with 1 unless all are active
    #[command(after_help = STATUS_EXAMPLES)]
    Status(StatusArgs),
    /// Print the ingesters whenever they change
    #[command(after_help = WATCH_EXAMPLES)]
    Watch(ConnectArgs),
    /// Declare an ingester lost, so that the others take over its rows at once
    #[command(after_help = FORGET_EXAMPLES)]
    Forget(ForgetArgs),
}

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Wait until any one zone may be stopped, and succeed then
    #[arg(long)]
    wait: bool,
    /// Longest time to wait
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = DEFAULT_TIMEOUT, requires = "wait")]
    timeout: Span,
    #[command(flatten)]
    report: ReportArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ForgetArgs {
    /// Id of the ingester, as `ring status` shows it
    id: String,
    /// Give up the rows that no other ingester has
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    connect: ConnectArgs,
}

impl RingCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Status(arguments) => block_on(status(arguments)),
            Self::Watch(connect) => block_on(watch(connect)),
            Self::Forget(arguments) => block_on(forget(arguments)),
        }
    }
}

async fn status(arguments: StatusArgs) -> Result<(), Failure> {
    let client = connect_to_ring(&arguments.connect)?;
    let Ring { ingesters, blockers, replication_factor } =
        if arguments.wait { wait(&client, arguments.timeout).await? } else { read_ring(&client).await? };
    let is_healthy = !ingesters.is_empty() && ingesters.iter().all(|ingester| ingester.state == "ACTIVE");
    let mut text = table(&ingesters);
    if let Some(blockers) = blockers.filter(|blockers| replication_factor > 1 && !blockers.is_empty()) {
        text.push_str(&format!("\n\nDo not stop another zone:{}", list(&blockers)));
    }
    Report { text, json: json!(ingesters), is_good: is_healthy || arguments.wait }.print(arguments.report)
}

/// Waits until the cluster can spare any one zone. The server may restart meanwhile.
async fn wait(client: &Client, timeout: Span) -> Result<Ring, Failure> {
    let begun = Instant::now();
    let mut shown = Vec::new();
    let refuse = |reason: &str| Err(Failure::Command(reason.to_owned()));
    loop {
        let (blockers, failure): (_, fn(String) -> Failure) = match read_ring(client).await {
            Ok(Ring { blockers: None, .. }) => {
                return refuse("the server is not part of a cluster");
            }
            Ok(Ring { replication_factor: 1, .. }) => {
                return refuse("with common.replication_factor 1, no zone can be stopped safely");
            }
            Ok(ring) if ring.blockers.as_ref().is_some_and(Vec::is_empty) => return Ok(ring),
            Ok(ring) => (ring.blockers.unwrap_or_default(), Failure::Command),
            Err(Failure::Server(reason)) => (vec![reason], Failure::Server),
            Err(other) => return Err(other),
        };
        if begun.elapsed() >= timeout.to_std() {
            let timeout = timeout.to_prometheus();
            return Err(failure(format!(
                "after {timeout}, no other zone may be stopped yet:{}",
                list(&blockers)
            )));
        }
        if blockers != shown {
            note(format_args!("Waiting until another zone may be stopped:{}", list(&blockers)));
            shown = blockers;
        }
        sleep(POLL_EVERY).await;
    }
}

/// Outlasts all errors of the server, because the Helm chart runs it as the process of a pod.
async fn watch(connect: ConnectArgs) -> Result<(), Failure> {
    let client = connect_to_ring(&connect)?;
    let mut shown = Ok(String::new());
    loop {
        let ring = read_ring(&client).await;
        let current = ring.map(|ring| table(&ring.ingesters)).map_err(|failure| failure.to_string());
        if current != shown {
            match &current {
                Ok(text) => print(&format!("{text}\n"))?,
                Err(reason) => note(reason),
            }
            shown = current;
        }
        sleep(WATCH_EVERY).await;
    }
}

fn list(blockers: &[String]) -> String {
    format!("\n{}", blockers.join("\n")).replace('\n', "\n  ")
}

fn table(ingesters: &[RingMember]) -> String {
    let mut rows = vec![["ID", "NAME", "ZONE", "STATE", "ADDRESS", "VERSION"]];
    for RingMember { id, name, zone, state, address, version, .. } in ingesters {
        rows.push([id, name, zone, state, address, version].map(String::as_str));
    }
    let mut lines = vec![String::new(); rows.len()];
    for column in 0..rows[0].len() {
        let cells = Vec::from_iter(rows.iter().map(|row| row[column]));
        let width = cells.iter().map(|cell| cell.len()).max().unwrap_or(0) + 2;
        for (line, cell) in lines.iter_mut().zip(cells) {
            line.push_str(&format!("{cell:width$}"));
        }
    }
    lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
}

async fn forget(ForgetArgs { id, accept_loss, connect }: ForgetArgs) -> Result<(), Failure> {
    let ring = read_ring(&connect_to_ring(&connect)?).await?;
    if ring.ingesters.iter().all(|ingester| ingester.id != id) {
        return Err(Failure::Usage(format!("no ingester has the id {id}; see larchctl ring status")));
    }
    match connect.connect()?.forget_ingester(&id, accept_loss).await {
        Err(ClientError::Status { status: StatusCode::CONFLICT, text }) => {
            return Err(Failure::Command(text));
        }
        forgotten => forgotten?,
    }
    print(&format!(
        "{id} leaves the ring as soon as the other ingesters have uploaded their copies of its rows"
    ))
}

/// A client with the timeout for [`read_ring`].
pub(super) fn connect_to_ring(connect: &ConnectArgs) -> Result<Client, Failure> {
    Ok(connect.connect()?.with_timeout(connect.request_timeout.map_or(REQUEST_TIMEOUT, Span::to_std)))
}

pub(super) async fn read_ring(client: &Client) -> Result<Ring, Failure> {
    client.ring().await.map_err(|error| match error {
        ClientError::Decode(_) => Failure::Server("the server did not return a ring".to_owned()),
        other => other.into(),
    })
}
