//! `stats` and `volume`: measure selections without reading their lines.

use clap::Args;
use larch_client::{QueryResult, VolumeQuery};
use larch_types::Span;

use super::metrics::{labels_cell, print_result};
use crate::complete::{label_names, selectors};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::syntax::parse_selector;
use crate::terminal::{Cell, Out, OutputArgs, Table, check_complete, note};
use crate::times::{RangeArgs, parse_duration};

/// Servers give this label to every stream by default.
pub(crate) const ALL_SERVICES: &str = r#"{service_name=~".+"}"#;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl stats --since 1d
  larchctl stats '{app="shop"}' -o jsonl | jq .bytes"#)]
pub(crate) struct StatsArgs {
    /// Selects the streams
    #[arg(default_value = ALL_SERVICES, add = selectors())]
    selector: String,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl volume --since 1d
  larchctl volume '{app="shop"}' --by pod
  larchctl volume '{app="shop"}' --since 7d --step 6h"#)]
pub(crate) struct VolumeArgs {
    /// Selects the streams
    #[arg(default_value = ALL_SERVICES, add = selectors())]
    selector: String,
    /// Labels to group by [default: those of the selector]
    #[arg(long, alias = "targetLabels", value_name = "NAME,…", value_delimiter = ',', add = label_names())]
    by: Vec<String>,
    /// Maximum number of groups
    #[arg(short = 'n', long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Shows the bytes of each step instead of their total
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    step: Option<Span>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn stats(args: &StatsArgs) -> Result<(), Failure> {
    let selector = parse_selector(&args.selector)?;
    let range = args.range.resolve()?;
    block_on(async {
        let stats = args.connect.connect()?.stats(&selector, &range.parameters()).await?.decode()?;
        let mut table = Table::new(&["streams", "chunks", "lines", "bytes"]);
        table.add(vec![
            Cell::count(stats.streams),
            Cell::count(stats.chunks),
            Cell::count(stats.rows),
            Cell::bytes(stats.bytes),
        ]);
        table.write(&mut Out::new(args.output.color), args.output.format)
    })
}

pub(crate) fn volume(args: &VolumeArgs) -> Result<(), Failure> {
    let selector = parse_selector(&args.selector)?;
    let range = args.range.resolve()?;
    let step = args.step.map(|step| step.as_secs_f64().to_string());
    let query = VolumeQuery { selector, by: args.by.clone(), limit: Some(args.limit), step };
    block_on(async {
        let response = args.connect.connect()?.volume(&query, &range.parameters()).await?.decode()?;
        let (QueryResult::Vector(samples), None) = (&response.result, args.step) else {
            print_result(&response.result, args.output, range)?;
            return check_complete(&response.warnings);
        };
        let mut table = Table::new(&["bytes", "labels"]);
        for sample in samples {
            let bytes = sample.point.value.parse::<f64>().unwrap_or_default() as u64;
            table.add(vec![Cell::bytes(bytes), labels_cell(&sample.labels, args.output.format)]);
        }
        table.write(&mut Out::new(args.output.color), args.output.format)?;
        if samples.is_empty() {
            note(format_args!("No stream matches {range}."));
        } else if samples.len() as u64 == args.limit {
            note("There may be more groups. Raise --limit to see them.");
        }
        check_complete(&response.warnings)
    })
}
