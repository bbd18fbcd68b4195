//! `query`: prints the lines or the numbers that a query returns.

use std::collections::BTreeSet;

use clap::Args;
use larch_client::{Client, Direction, Query, Row};
use larch_logql::{Expr, LogExpr};
use larch_types::{Span, Timestamp};

use super::around::{Around, AroundArgs};
use super::metrics::print_result;
use super::printer::{PrintArgs, RowPrinter};
use crate::complete::selectors;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::rows::{PAGE_ROWS, RowReader, Selection};
use crate::syntax::parse_query;
use crate::terminal::{check_complete, counted, note};
use crate::times::{Range, RangeArgs, format_utc, parse_duration};

/// As in the API.
const DEFAULT_LIMIT: usize = 100;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl query '{app="shop"} |= "error"' --since 1h
  larchctl query '{app="shop"} |= "panic"' -C 3
  larchctl query '{app="shop"}' --from 09:30 --to 10:00 --limit 0 -o raw > shop.log
  larchctl query 'sum by (app) (count_over_time({env="prod"} [5m]))' --since 6h"#)]
pub(crate) struct QueryArgs {
    /// LogQL, in single quotes
    #[arg(add = selectors())]
    query: String,
    /// Maximum number of lines; 0 for all [default: 100]
    #[arg(short = 'n', long, value_name = "N")]
    limit: Option<usize>,
    /// Takes the oldest lines of the range instead of the newest
    #[arg(long)]
    forward: bool,
    /// Prints the newest line first
    #[arg(short, long, conflicts_with_all = ["forward", "AroundArgs"])]
    reverse: bool,
    #[command(flatten)]
    around: AroundArgs,
    /// Time between the points of a metric query [default: a 250th of the range]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    step: Option<Span>,
    /// Evaluates a metric query once, at the time of --to
    #[arg(long, conflicts_with_all = ["step", "since", "from"])]
    instant: bool,
    /// For the habits of logcli's users
    #[arg(short = 'f', long, short_alias = 't', alias = "follow", hide = true)]
    tail: bool,
    #[command(flatten)]
    print: PrintArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// Where the matching rows go.
struct Lines {
    client: Client,
    query: LogExpr,
    printer: RowPrinter,
    around: Option<Around>,
    count: usize,
    warnings: BTreeSet<String>,
}

pub(crate) fn run(args: &QueryArgs) -> Result<(), Failure> {
    if args.tail {
        return Err(Failure::Usage(
            "to follow new lines, use `larchctl tail` with the same query".to_owned(),
        ));
    }
    let query = parse_query(&args.query)?;
    let range = args.range.resolve()?;
    let has_line_flags =
        args.limit.is_some() || args.forward || args.reverse || args.around.start().is_some();
    match query {
        Expr::Log(_) if args.instant || args.step.is_some() => Err(Failure::Usage(
            "--instant and --step need a metric query, such as 'count_over_time({app=\"shop\"} [5m])'"
                .to_owned(),
        )),
        Expr::Log(query) => block_on(print_lines(args, query, range)),
        Expr::Metric(_) if has_line_flags => Err(Failure::Usage(
            "--limit, --forward, --reverse, -A, -B and -C need a query for lines; use topk to limit series"
                .to_owned(),
        )),
        Expr::Metric(_) => block_on(print_numbers(args, range)),
    }
}

async fn print_numbers(args: &QueryArgs, range: Range) -> Result<(), Failure> {
    let client = args.connect.connect()?;
    let query =
        Query { step: args.step.map(|step| step.as_secs_f64().to_string()), ..Query::new(&args.query) };
    let response = if args.instant {
        client.query_instant(&query, Some(&format_utc(range.end))).await?
    } else {
        client.query_range(&query, &range.parameters()).await?
    };
    let response = response.decode()?;
    print_result(&response.result, args.print.output, range)?;
    check_complete(&response.warnings)
}

async fn print_lines(args: &QueryArgs, query: LogExpr, range: Range) -> Result<(), Failure> {
    let limit = args.limit.unwrap_or(DEFAULT_LIMIT);
    let client =
        if limit == 0 { args.connect.connect_if_reachable().await? } else { args.connect.connect()? };
    let printer = RowPrinter::new(&args.print, &query);
    let mut lines =
        Lines { client, query, printer, around: args.around.start(), count: 0, warnings: BTreeSet::new() };
    let read = match limit {
        _ if args.reverse => lines.stream(range, Direction::Backward, limit).await,
        1.. if !args.forward => lines.newest(range, limit).await,
        _ => lines.stream(range, Direction::Forward, limit).await,
    };
    // Groups that were read before a failure are printed too.
    let finished = lines.around.take().map(|around| around.finish(&mut lines.printer)).transpose();
    let has_more = read?;
    lines.warnings.extend(finished?.unwrap_or_default());
    if lines.count == 0 && !args.print.quiet {
        note(format_args!("No lines match {range}."));
    } else if has_more && !args.print.quiet {
        let end = if args.forward { "oldest" } else { "newest" };
        let shown = counted(limit as u64, "line");
        note(format_args!("More lines match than the {end} {shown}. --limit 0 prints all."));
    }
    check_complete(&lines.warnings)
}

impl Lines {
    /// Prints rows as they are read. A limit of 0 is none. Returns whether more follow.
    async fn stream(&mut self, range: Range, direction: Direction, limit: usize) -> Result<bool, Failure> {
        let mut missing = if limit == 0 { usize::MAX } else { limit };
        let mut reader = self.reader(range, direction, missing);
        let mut has_more = false;
        while !has_more && !reader.is_finished() {
            let mut rows = reader.next(missing.saturating_add(1)).await?;
            has_more = rows.len() > missing;
            rows.truncate(missing);
            missing -= rows.len();
            self.print(rows).await?;
        }
        self.warnings.append(&mut reader.warnings);
        Ok(has_more)
    }

    /// Prints the newest rows, and the oldest of them first. Returns whether older ones exist.
    async fn newest(&mut self, range: Range, limit: usize) -> Result<bool, Failure> {
        let mut reader = self.reader(range, Direction::Backward, limit);
        let mut oldest = Vec::<Row>::new();
        let mut missing = limit;
        let mut has_more = false;
        // Rows from this time on did not fit into memory, and are read again.
        let mut forgotten: Option<Timestamp> = None;
        while !has_more && !reader.is_finished() {
            let mut rows = reader.next(missing.saturating_add(1)).await?;
            has_more = rows.len() > missing;
            rows.truncate(missing);
            missing -= rows.len();
            oldest.extend(rows);
            if oldest.len() > PAGE_ROWS
                && let Some(time) = oldest.last().map(|row| row.timestamp)
            {
                oldest.retain(|row| row.timestamp == time);
                forgotten = Some(time.plus(Span::from_nanos(1)));
            }
        }
        oldest.reverse();
        self.print(oldest).await?;
        self.warnings.append(&mut reader.warnings);
        if let Some(start) = forgotten.filter(|start| *start < range.end) {
            self.stream(Range { start, ..range }, Direction::Forward, 0).await?;
        }
        Ok(has_more)
    }

    /// One row beyond the limit shows that more exist.
    fn reader(&self, range: Range, direction: Direction, limit: usize) -> RowReader {
        let selection = Selection { query: self.query.clone(), range, direction };
        RowReader::new(&self.client, selection, None).with_limit(limit.saturating_add(1))
    }

    async fn print(&mut self, rows: Vec<Row>) -> Result<(), Failure> {
        self.count += rows.len();
        match &mut self.around {
            Some(around) => around.print(&self.client, &self.query, &rows, &mut self.printer).await,
            None => self.printer.print_all(&rows),
        }
    }
}
