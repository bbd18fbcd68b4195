//! `fields` and `patterns`: show what the lines of a selection look like.

use clap::Args;
use larch_client::Client;
use larch_routes::explore::{FIELDS, TopField, TopFields};
use serde_json::{Value, json};

use crate::complete::selectors;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::rows::lacks_endpoint;
use crate::syntax::{parse_log_query, parse_selector};
use crate::terminal::{Cell, Out, OutputArgs, Table, check_complete, counted, grouped, note};
use crate::times::{Range, RangeArgs};

/// In the overview, so that a field fits on a line.
const VALUES_IN_OVERVIEW: u64 = 3;
const VALUE_CHARACTERS: usize = 24;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl fields '{app="shop"}'
  larchctl fields '{app="shop"} |= "error"' route user_id --since 1d"#)]
pub(crate) struct FieldsArgs {
    /// LogQL that selects the lines, in single quotes
    #[arg(add = selectors())]
    query: String,
    /// Lists the most frequent values of these fields, one per line
    #[arg(value_name = "FIELD")]
    names: Vec<String>,
    /// Maximum number of values of each field [default: 3, and 10 for named fields]
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100))]
    limit: Option<u64>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl patterns '{app="shop"}' --since 1d
  larchctl query '{app="shop"} |> "order <_> accepted"'    # the lines of a pattern"#)]
pub(crate) struct PatternsArgs {
    /// Selects the streams
    #[arg(add = selectors())]
    selector: String,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn fields(args: &FieldsArgs) -> Result<(), Failure> {
    let text = parse_log_query(&args.query)?.to_string();
    let range = args.range.resolve()?;
    let limit = args.limit.or(args.names.is_empty().then_some(VALUES_IN_OVERVIEW));
    let limit = limit.map(|limit| limit.to_string());
    let mut parameters = vec![("query", Some(text.as_str())), ("limit", limit.as_deref())];
    parameters.extend(args.names.iter().map(|name| ("field", Some(name.as_str()))));
    block_on(async {
        let client = args.connect.connect()?;
        let mut warnings = Vec::new();
        let table = match client
            .get(&FIELDS, &range.parameters(), &parameters)
            .await
            .and_then(|json| json.decode())
        {
            Ok(response) => {
                warnings = response.warnings;
                describe_limits(&response.data, &args.names, range);
                if args.names.is_empty() { overview(&response.data) } else { top_values(&response.data) }
            }
            Err(error) if lacks_endpoint(&error) => {
                detected_fields(&client, &text, &args.names, range).await?
            }
            Err(error) => return Err(error.into()),
        };
        table.write(&mut Out::new(args.output.color), args.output.format)?;
        check_complete(&warnings)
    })
}

pub(crate) fn patterns(args: &PatternsArgs) -> Result<(), Failure> {
    let selector = parse_selector(&args.selector)?;
    let range = args.range.resolve()?;
    block_on(async {
        let patterns = args.connect.connect()?.patterns(&selector, &range.parameters()).await?;
        if patterns.is_empty() {
            note(format_args!("No pattern has enough lines {range}."));
        }
        let mut table = Table::new(&["lines", "level", "pattern"]);
        for pattern in patterns {
            table.add(vec![Cell::count(pattern.rows()), Cell::text(pattern.level), Cell::text(pattern.text)]);
        }
        table.write(&mut Out::new(args.output.color), args.output.format)
    })
}

fn describe_limits(data: &TopFields, names: &[String], range: Range) {
    note(format_args!("Read {} {range}.", counted(data.rows, "line")));
    for name in names.iter().filter(|name| data.fields.iter().all(|field| field.name != **name)) {
        note(format_args!("No line has the field {name}."));
    }
    if data.is_incomplete {
        note("The lines have too many fields to count them all. Name those that you need.");
    }
    let rough = Vec::from_iter(
        data.fields.iter().filter(|field| field.max_error > 0).map(|field| field.name.as_str()),
    );
    if !rough.is_empty() {
        note(format_args!(
            "These fields have many values, whose counts may be too low: {}",
            rough.join(", ")
        ));
    }
}

fn overview(data: &TopFields) -> Table {
    let mut table = Table::new(&["field", "type", "source", "lines", "values", "top_values"]);
    for field in &data.fields {
        let values =
            field.cardinality.map_or(Cell { text: "many".to_owned(), value: Value::Null }, Cell::count);
        let [name, kind, source] = [&field.name, &field.kind, &field.sources.join(",")].map(Cell::text);
        table.add(vec![name, kind, source, Cell::count(field.rows), values, values_cell(field)]);
    }
    table
}

fn values_cell(field: &TopField) -> Cell {
    let mut texts = Vec::new();
    let mut values = Vec::new();
    for top in &field.values {
        texts.push(format!(
            "{} ({})",
            console::truncate_str(&top.value, VALUE_CHARACTERS, "…"),
            grouped(top.rows)
        ));
        values.push(json!({"value": top.value, "lines": top.rows}));
    }
    Cell { text: texts.join(", "), value: values.into() }
}

fn top_values(data: &TopFields) -> Table {
    let mut table = Table::new(&["field", "lines", "share", "value"]);
    for field in &data.fields {
        for top in &field.values {
            let share = top.rows as f64 / data.rows.max(1) as f64;
            let share = Cell { text: format!("{:.1}%", 100.0 * share), value: share.into() };
            table.add(vec![Cell::text(&field.name), Cell::count(top.rows), share, Cell::text(&top.value)]);
        }
    }
    table
}

/// Lists fields through Loki's `detected_fields`.
async fn detected_fields(
    client: &Client,
    query: &str,
    names: &[String],
    range: Range,
) -> Result<Table, Failure> {
    let fields = client.detected_fields(query, &range.parameters()).await?;
    note("This server does not count values. These are the fields of the newest 100 lines.");
    let mut table = Table::new(&["field", "type", "source", "values"]);
    for field in fields.into_iter().filter(|field| names.is_empty() || names.contains(&field.name)) {
        let source = field.parsers.map_or_else(|| "metadata".to_owned(), |parsers| parsers.join(","));
        table.add(vec![
            Cell::text(field.name),
            Cell::text(field.kind),
            Cell::text(source),
            Cell::count(field.cardinality),
        ]);
    }
    Ok(table)
}
