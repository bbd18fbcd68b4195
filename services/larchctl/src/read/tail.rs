//! `tail`: prints lines as they arrive.
//!
//! A websocket misses lines while it is down, and when the server drops them. Queries fill these gaps. They overlap with the
//! websocket on purpose, and a set of the printed rows removes the repeats.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use clap::Args;
use larch_client::{Client, Direction, Row, Tail, TailEvent};
use larch_logql::LogExpr;
use larch_types::{Span, Timestamp};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::printer::{PrintArgs, RowPrinter};
use crate::complete::selectors;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::{block_on, now};
use crate::rows::{PAGE_ROWS, RowReader, Selection};
use crate::syntax::parse_log_query;
use crate::terminal::{counted, note, warn};
use crate::times::{Range, format_time, parse_duration};

/// As many as `tail -f` prints, from the last hour.
const DEFAULT_LINES: u16 = 10;
const DEFAULT_SINCE: Span = Span::from_hours(1);

/// A gap is searched for lines that arrived so long after their timestamp, or before it. The server accepts ten minutes before.
const MAX_SKEW: Span = Span::from_mins(10);

/// The printed rows that are remembered, about 15 MB.
const MAX_REMEMBERED: usize = 500_000;

/// Servers send a ping every second.
const MAX_SILENCE: Duration = Duration::from_secs(20);

/// Pauses between attempts to connect double from the first to the second.
const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Enough for a laptop to find its network again.
const MAX_OUTAGE: Duration = Duration::from_secs(900);

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl tail '{app="shop"} |= "error"'
  larchctl tail '{app="shop"}' --since 10m
  larchctl tail '{app="shop"}' -n 0 -o raw | jq 'select(.level == "ERROR")'"#)]
pub(crate) struct TailArgs {
    /// LogQL, in single quotes
    #[arg(add = selectors())]
    query: String,
    /// Begins with at most so many lines of the last hour [default: 10]
    #[arg(short = 'n', long, alias = "limit", value_name = "N")]
    lines: Option<u16>,
    /// Begins with the lines of this time, such as 10m
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    since: Option<Span>,
    #[command(flatten)]
    print: PrintArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

struct Follower {
    client: Client,
    query: LogExpr,
    printer: RowPrinter,
    /// Times and hashes of the printed rows.
    printed: BTreeSet<(Timestamp, u64)>,
    /// Older rows are not wanted or no longer remembered, so queries must not return them.
    floor: Timestamp,
    /// All rows that arrived before this time are printed.
    complete_until: Timestamp,
    is_quiet: bool,
}

pub(crate) fn run(args: &TailArgs) -> Result<(), Failure> {
    let query = parse_log_query(&args.query)?;
    block_on(async {
        let printer = RowPrinter::new(&args.print, &query);
        let begun = now();
        let floor = begun.minus(args.since.unwrap_or(DEFAULT_SINCE));
        let client = args.connect.connect()?;
        let mut follower = Follower {
            client,
            query,
            printer,
            printed: BTreeSet::new(),
            floor,
            complete_until: begun,
            is_quiet: args.print.quiet,
        };
        let mut tail = follower.open().await?;
        match (args.lines, args.since) {
            (None, Some(_)) => follower.fill(floor).await?,
            (lines, _) => follower.print_newest(lines.unwrap_or(DEFAULT_LINES).into(), begun).await?,
        }
        // A server refuses a tail by closing it. That is final only at the start.
        follower.receive(&mut tail).await?;
        loop {
            let failure = loop {
                if let Err(failure) = follower.receive(&mut tail).await {
                    break failure;
                }
            };
            drop(tail);
            tail = follower.reconnect(failure).await?;
        }
    })
}

impl Follower {
    async fn open(&self) -> Result<Tail, Failure> {
        Ok(self.client.with_timeout(MAX_SILENCE).tail_rows(&self.query.to_string(), now()).await?)
    }

    async fn reconnect(&mut self, mut failure: Failure) -> Result<Tail, Failure> {
        let begun = Instant::now();
        let mut pause = MIN_PAUSE;
        while let Failure::Server(reason) = &failure
            && begun.elapsed() < MAX_OUTAGE
        {
            if pause == MIN_PAUSE && !self.is_quiet {
                note(format_args!("The connection is lost ({reason}). Reconnecting."));
            }
            sleep(pause).await;
            pause = (2 * pause).min(MAX_PAUSE);
            let attempt = async {
                let mut tail = self.open().await?;
                self.fill(self.complete_until.minus(MAX_SKEW)).await?;
                self.receive(&mut tail).await.map(|()| tail)
            };
            match attempt.await {
                Ok(tail) => {
                    if !self.is_quiet {
                        note("Connected again. The lines of the gap are printed.");
                    }
                    return Ok(tail);
                }
                Err(next) => failure = next,
            }
        }
        Err(failure)
    }

    /// Handles one event. An error means that the websocket is useless.
    async fn receive(&mut self, tail: &mut Tail) -> Result<(), Failure> {
        let asked = now();
        match tail.next(MAX_SILENCE).await? {
            // Frames may wait in buffers, so only the times of their rows say how far the tail is.
            TailEvent::Frame(frame) => {
                let rows = Row::from_streams(&frame["streams"])?;
                let oldest = rows.iter().map(|row| row.timestamp).min();
                self.print(rows)?;
                self.fetch_dropped(&frame["dropped_entries"]).await?;
                self.complete_until = self.complete_until.max(oldest.unwrap_or(Timestamp::MIN).min(asked));
                Ok(())
            }
            TailEvent::Ping => Ok(()),
            TailEvent::Closed { reason, .. } if !reason.is_empty() => Err(Failure::Server(reason)),
            TailEvent::Closed { .. } | TailEvent::Disconnected => {
                Err(Failure::Server("the server has closed it".to_owned()))
            }
        }
    }

    /// The list of dropped rows may itself be cut short.
    async fn fetch_dropped(&mut self, dropped: &Value) -> Result<(), Failure> {
        let time = |entry: &Value| entry["timestamp"].as_str()?.parse().ok().map(Timestamp::from_nanos);
        let times = Vec::from_iter(dropped.as_array().into_iter().flatten().filter_map(time));
        let Some(oldest) = times.iter().min().copied() else { return Ok(()) };
        note(
            "The server has dropped lines from the tail. A query fetches them, so they may be out of order.",
        );
        let lost = times.iter().filter(|time| **time < self.floor).count();
        if lost > 0 {
            let lost = counted(lost as u64, "line");
            let floor = format_time(self.floor);
            note(format_args!(
                "At least {lost} from before {floor} stay missing. `larchctl query` finds them."
            ));
        }
        self.fill(oldest.min(self.complete_until.minus(MAX_SKEW))).await
    }

    async fn print_newest(&mut self, lines: usize, begun: Timestamp) -> Result<(), Failure> {
        let mut reader =
            self.reader(Range { start: self.floor, end: begun }, Direction::Backward).with_limit(lines);
        let mut rows = reader.take(lines).await?;
        warn(&reader.warnings);
        if rows.len() == lines {
            self.floor = rows.last().map_or(begun, |row| row.timestamp.plus(Span::from_nanos(1)));
        }
        rows.reverse();
        self.print(rows)?;
        // These arrived before the websocket was open.
        self.fill(begun).await
    }

    /// Prints the missing rows from this time on.
    async fn fill(&mut self, start: Timestamp) -> Result<(), Failure> {
        let begun = now();
        let range = Range { start: start.max(self.floor), end: begun.plus(MAX_SKEW) };
        let mut reader = self.reader(range, Direction::Forward);
        while !range.is_empty() && !reader.is_finished() {
            self.print(reader.next(PAGE_ROWS).await?)?;
        }
        warn(&reader.warnings);
        self.complete_until = begun;
        Ok(())
    }

    fn reader(&self, range: Range, direction: Direction) -> RowReader {
        RowReader::new(&self.client, Selection { query: self.query.clone(), range, direction }, None)
    }

    fn print(&mut self, mut rows: Vec<Row>) -> Result<(), Failure> {
        rows.retain(|row| self.printed.insert((row.timestamp, hash(row))));
        while self.printed.len() > MAX_REMEMBERED
            && let Some((time, _)) = self.printed.pop_first()
        {
            self.floor = self.floor.max(time.plus(Span::from_nanos(1)));
        }
        self.printer.print_all(&rows)
    }
}

/// Leaves out the level, which only some responses have.
fn hash(row: &Row) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&row.labels, &row.line).hash(&mut hasher);
    for pair in row.metadata.iter().chain(&row.parsed).filter(|(name, _)| *name != "detected_level") {
        pair.hash(&mut hasher);
    }
    hasher.finish()
}
