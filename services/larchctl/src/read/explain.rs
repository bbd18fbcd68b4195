//! `explain`: runs a query, and shows what the server did for it.

use clap::Args;
use larch_client::{Direction, Query};
use larch_types::{ByteSize, Span, Timestamp};
use serde_json::Value;

use crate::complete::selectors;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::syntax::parse_query;
use crate::terminal::{Cell, Format, Out, OutputArgs, Style, Table, escape, grouped, warn};
use crate::times::{RangeArgs, format_time, format_utc, parse_duration};

/// Each with its group and name in a piece. In this order, they show how the chunks become fewer.
const TOTALS: [(&str, &str, &str); 10] = [
    ("chunks in the segments", "plan", "chunks"),
    ("  skipped by time", "plan", "skipped_by_time"),
    ("  skipped by labels", "plan", "skipped_by_streams"),
    ("  skipped by words and ids", "plan", "skipped_by_filters"),
    ("  skipped by the limit", "plan", "skipped_by_limit"),
    ("  read", "read", "chunks"),
    ("bytes read", "read", "bytes"),
    ("lines from ingesters", "ingesters", "rows"),
    ("lines examined", "rows", "looked_at"),
    ("lines that passed", "rows", "after_filters"),
];

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl explain '{app="shop"} |= "a1b2c3d4"' --since 7d
  larchctl explain 'sum(count_over_time({app="shop"} [5m]))' -o jsonl    # all figures of each piece"#)]
pub(crate) struct ExplainArgs {
    /// LogQL, in single quotes
    #[arg(add = selectors())]
    query: String,
    /// Maximum number of lines [default: 100]
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Takes the oldest lines of the range instead of the newest
    #[arg(long)]
    forward: bool,
    /// Time between the points of a metric query
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    step: Option<Span>,
    /// Bypasses the result cache
    #[arg(long, alias = "nocache")]
    no_cache: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn run(args: &ExplainArgs) -> Result<(), Failure> {
    parse_query(&args.query)?;
    let range = args.range.resolve()?;
    let query = Query {
        text: args.query.clone(),
        limit: args.limit,
        direction: args.forward.then_some(Direction::Forward),
        step: args.step.map(|step| step.as_secs_f64().to_string()),
        explains: true,
        skips_cache: args.no_cache,
    };
    block_on(async {
        let response = args.connect.connect()?.query_range(&query, &range.parameters()).await?.decode()?;
        warn(&response.warnings);
        let Some(pieces) = response.explain["pieces"].as_array() else {
            return Err(Failure::Server("the server does not explain queries; only Larch does".to_owned()));
        };
        let mut out = Out::new(args.output.color);
        match args.output.format {
            Format::Jsonl => pieces.iter().try_for_each(|piece| out.exact_line(&piece.to_string()))?,
            Format::Text => print_text(&mut out, pieces)?,
            format => table(pieces).write(&mut out, format)?,
        }
        out.flush()
    })
}

fn print_text(out: &mut Out, pieces: &[Value]) -> Result<(), Failure> {
    table(pieces).write(out, Format::Text)?;
    out.line("")?;
    if pieces.iter().any(|piece| piece["read"].is_null()) {
        return out.line("The counts of chunks and lines are withheld, because your grant has selectors.");
    }
    // An estimate plans the same chunks as the pieces that follow it.
    let reads = || pieces.iter().filter(|piece| piece["question"] != "estimate");
    for (title, group, name) in TOTALS {
        let total: u64 = reads().map(|piece| figure(piece, group, name)).sum();
        let total = if name == "bytes" { ByteSize::bytes(total).to_iec() } else { grouped(total) };
        out.line(format_args!("{title:28}{total:>14}"))?;
    }
    let mut reasons = Vec::from_iter(
        reads().filter_map(|piece| piece["why_not_faster"].as_array()).flatten().filter_map(Value::as_str),
    );
    reasons.sort_unstable();
    reasons.dedup();
    if !reasons.is_empty() {
        out.line(format_args!(
            "\n{}",
            out.paint(Style::BOLD, "Faster paths that the query could not take:")
        ))?;
    }
    reasons.into_iter().try_for_each(|reason| out.line(format_args!("  {}", escape(reason))))
}

fn table(pieces: &[Value]) -> Table {
    let mut table = Table::new(&["piece", "from", "to", "shard", "path", "chunks", "lines", "ms"]);
    for piece in pieces {
        let text = |name: &str| Cell::text(piece[name].as_str().unwrap_or_default());
        let time = |name: &str| {
            let time =
                Timestamp::from_nanos(piece[name].as_str().and_then(|nanos| nanos.parse().ok()).unwrap_or(0));
            Cell { text: format_time(time), value: format_utc(time).into() }
        };
        let nanos: u64 = piece["nanoseconds"]
            .as_object()
            .into_iter()
            .flatten()
            .filter_map(|(_, nanos)| nanos.as_u64())
            .sum();
        let mut row = vec![text("question"), time("start"), time("end"), text("shard"), text("path")];
        row.extend(
            [figure(piece, "read", "chunks"), figure(piece, "rows", "looked_at"), nanos.div_ceil(1_000_000)]
                .map(Cell::count),
        );
        table.add(row);
    }
    table
}

fn figure(piece: &Value, group: &str, name: &str) -> u64 {
    piece[group][name].as_u64().unwrap_or(0)
}
