//! `labels` and `series`: list what can be selected.

use clap::Args;

use super::metrics::labels_cell;
use crate::complete::{label_names, selectors};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::syntax::parse_selector;
use crate::terminal::{Cell, Out, OutputArgs, Table, note};
use crate::times::RangeArgs;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl labels
  larchctl labels app --since 7d
  larchctl labels pod --selector '{app="shop"}'"#)]
pub(crate) struct LabelsArgs {
    /// Lists the values of this label instead of the names of all
    #[arg(add = label_names())]
    name: Option<String>,
    /// Looks only at the streams that match
    #[arg(short, long, add = selectors())]
    selector: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl series '{app="shop"}'
  larchctl series --since 1d | wc -l"#)]
pub(crate) struct SeriesArgs {
    /// Selects the streams; {} stands for all
    #[arg(default_value = "{}", add = selectors())]
    selector: String,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn labels(args: &LabelsArgs) -> Result<(), Failure> {
    if args.name.as_ref().is_some_and(|name| name.contains('{')) {
        return Err(Failure::Usage(
            "a selector needs its flag: larchctl labels [NAME] --selector '{app=\"shop\"}'".to_owned(),
        ));
    }
    let selector = args.selector.as_deref().map(parse_selector).transpose()?;
    let range = args.range.resolve()?;
    block_on(async {
        let client = args.connect.connect()?;
        let list = client
            .list_labels(args.name.as_deref(), selector.as_deref(), &range.parameters())
            .await?
            .decode()?;
        if list.items.is_empty() {
            note(format_args!(
                "No stream has {} {range}.",
                args.name.as_ref().map_or("lines", |_| "this label")
            ));
        }
        let mut table = Table::new(&[if args.name.is_some() { "value" } else { "name" }]);
        for item in list.items {
            table.add(vec![Cell::text(item)]);
        }
        table.write(&mut Out::new(args.output.color), args.output.format)
    })
}

pub(crate) fn series(args: &SeriesArgs) -> Result<(), Failure> {
    let selector =
        if args.selector == "{}" { args.selector.clone() } else { parse_selector(&args.selector)? };
    let range = args.range.resolve()?;
    block_on(async {
        let mut streams =
            args.connect.connect()?.series(&selector, &range.parameters()).await?.decode()?.items;
        if streams.is_empty() {
            note(format_args!("No stream matches {range}."));
        }
        streams.sort();
        let mut table = Table::new(&["labels"]);
        for labels in &streams {
            table.add(vec![labels_cell(labels, args.output.format)]);
        }
        table.write(&mut Out::new(args.output.color), args.output.format)
    })
}
