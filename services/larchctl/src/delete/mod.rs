//! `larchctl delete`: creates, lists and cancels requests to delete lines.

mod preview;

use clap::{Args, Subcommand};
use http::StatusCode;
use larch_client::{CancelForce, Client, ClientError};
use larch_routes::Seconds;
use larch_routes::deletes::ListedDelete;
use larch_types::{Span, Timestamp};
use serde_json::Value;

use crate::connect::ConnectArgs;
use crate::consent::ConsentArgs;
use crate::failure::Failure;
use crate::process::{block_on, now};
use crate::syntax::parse_log_query;
use crate::terminal::{Cell, Out, OutputArgs, Table, counted, note, print};
use crate::times::{Range, RangeArgs, format_time, format_utc};

/// The API includes the end of a range, and our flags do not.
const NANOSECOND: Span = Span::from_nanos(1);

#[derive(Debug, Subcommand)]
pub(crate) enum DeleteCommand {
    /// Show the lines of a query, and delete them. Prints the id of the request
    Create(CreateArgs),
    /// List the requests with their progress
    List(ListArgs),
    /// Cancel a request, so that its lines show again unless they are removed
    Cancel(CancelArgs),
}

#[derive(Debug, Args)]
#[command(
    mut_arg("since", |since| since.help("Length of the range, such as 15m, 1h or 7d. This or --from is required")),
    after_help = r#"Examples:
  larchctl delete create '{app="shop"} |= "user-42"' --from 2026-01-01
  larchctl delete create '{app="shop"} | json | __error__="" | user="42"' --since 30d --dry-run"#
)]
pub(crate) struct CreateArgs {
    /// Query for the lines to delete
    query: String,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl delete list
  larchctl delete list -o jsonl")]
pub(crate) struct ListArgs {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl delete cancel 8f2c11aa
  larchctl delete cancel 8f2c11aa --force")]
pub(crate) struct CancelArgs {
    /// Id of the request, as `delete list` shows it
    id: String,
    /// Also cancels after the cancel period. Removed lines do not come back
    #[arg(long)]
    force: bool,
    /// Also cancels a processed request, so that matching lines that arrive later are kept. Larch only
    #[arg(long)]
    processed: bool,
    #[command(flatten)]
    server: ConnectArgs,
}

impl DeleteCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Create(arguments) => block_on(arguments.run()),
            Self::List(arguments) => block_on(arguments.run()),
            Self::Cancel(arguments) => block_on(arguments.run()),
        }
    }
}

impl CreateArgs {
    async fn run(self) -> Result<(), Failure> {
        let query = parse_log_query(&self.query)?;
        let range = self.range()?;
        let client = self.server.connect()?;
        // Fails before a long count if the server deletes nothing.
        fetch(&client).await?;
        let lines = preview::show(&client, &query, range).await?;
        let question = match lines {
            0 => "Create the request anyway? It deletes matching lines that arrive later.".to_owned(),
            _ => format!("Delete {} from {}?", counted(lines, "line"), client.endpoint()),
        };
        if !self.consent.allows(&question)? {
            return Ok(());
        }
        let inclusive = Range { end: range.end.minus(NANOSECOND), ..range };
        let created =
            client.create_delete(&self.query, &inclusive.parameters()).await.inspect_err(|error| {
                if matches!(error, ClientError::Broken { .. } | ClientError::Timeout { .. }) {
                    note("The request may be stored. Look at `larchctl delete list` before you try again.");
                }
            })?;
        if let Some(warning) = created.warning {
            note(format_args!("Warning: {warning}"));
        }
        match created.id {
            Some(id) => print(&id),
            None => print(&self.find_id(&client).await?),
        }
    }

    fn range(&self) -> Result<Range, Failure> {
        if self.range.since.is_none() && self.range.from.is_none() {
            return Err(Failure::Usage(
                "a delete request needs a time range: add --since or --from".to_owned(),
            ));
        }
        // Loki counts in whole milliseconds.
        let to = self.range.to.unwrap_or_else(|| Timestamp::from_millis(now().millis()));
        let range = RangeArgs { to: Some(to), ..self.range }.resolve()?;
        if range.end > now() {
            return Err(Failure::Usage(
                "a delete request cannot end in the future: leave out --to".to_owned(),
            ));
        }
        Ok(range)
    }

    /// For a server that does not return the id: that of the newest request with this query.
    async fn find_id(&self, client: &Client) -> Result<String, Failure> {
        let newest = fetch(client).await?.into_iter().rfind(|request| request.query == self.query);
        let unlisted = || Failure::Server("the server accepted the request, but does not list it".to_owned());
        Ok(newest.ok_or_else(unlisted)?.id)
    }
}

impl ListArgs {
    async fn run(self) -> Result<(), Failure> {
        let requests = fetch(&self.server.connect()?).await?;
        if requests.is_empty() {
            note("The server has no delete requests for this tenant.");
        }
        let time = |time: Timestamp| Cell { text: format_time(time), value: format_utc(time).into() };
        let nothing = || Cell { text: "-".to_owned(), value: Value::Null };
        let mut table = Table::new(&["id", "status", "created", "from", "to", "removed", "problem", "query"]);
        for request in requests {
            let range = range_of(&request);
            table.add(vec![
                Cell::text(request.id),
                Cell::text(request.status),
                time(from_seconds(request.created_at)),
                time(range.start),
                time(range.end),
                request.report.map_or_else(nothing, |report| Cell::count(report.rows_removed)),
                request.problem.map_or_else(nothing, Cell::text),
                Cell::text(request.query),
            ]);
        }
        table.write(&mut Out::new(self.output.color), self.output.format)
    }
}

impl CancelArgs {
    async fn run(self) -> Result<(), Failure> {
        let client = self.server.connect()?;
        let id = &self.id;
        let force = match (self.processed, self.force) {
            (true, _) => CancelForce::Processed,
            (false, true) => CancelForce::Started,
            (false, false) => CancelForce::None,
        };
        client.cancel_delete(id, force).await.map_err(|error| match &error {
            ClientError::Status { text, .. } if text.contains("could not find delete request") => {
                Failure::Command(format!("there is no request `{id}`: `larchctl delete list` shows all"))
            }
            ClientError::Status { text, .. } if text.contains("?force") => Failure::Command(format!(
                "the cancel period of `{id}` is over, so some lines may be removed for good: add --force"
            )),
            ClientError::Status { text, .. } if text.contains("already processed") => Failure::Command(format!(
                "`{id}` is processed, so its lines are removed for good. On Larch, --processed ends it for later lines"
            )),
            _ => explain(error, &client),
        })?;
        note(format_args!("Cancelled {id}."));
        Ok(())
    }
}

async fn fetch(client: &Client) -> Result<Vec<ListedDelete>, Failure> {
    client.deletes().await.map_err(|error| explain(error, client))
}

/// Names the setting that switches deletes off.
fn explain(error: ClientError, client: &Client) -> Failure {
    let ClientError::Status { status, text } = &error else { return error.into() };
    if *status == StatusCode::NOT_FOUND || text.contains("Retention is not enabled") {
        let server = client.endpoint();
        Failure::Server(format!(
            "{server} has no API for deletes: it needs `compactor.retention_enabled: true`"
        ))
    } else if text.contains("deletion is not available") {
        Failure::Denied(format!("{text}: its limit `deletion_mode` is `disabled`"))
    } else {
        error.into()
    }
}

pub(crate) fn range_of(request: &ListedDelete) -> Range {
    let exact =
        request.exact_range.as_ref().and_then(|[start, end]| start.parse().ok().zip(end.parse().ok()));
    let (start, end): (Timestamp, Timestamp) =
        exact.unwrap_or_else(|| (from_seconds(request.start_time), from_seconds(request.end_time)));
    Range { start, end: end.plus(NANOSECOND) }
}

fn from_seconds(Seconds(seconds): Seconds) -> Timestamp {
    Timestamp::from_millis((seconds * 1000.0).round() as i64)
}
