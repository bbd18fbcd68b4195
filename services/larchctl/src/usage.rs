//! `larchctl usage`: shows what was pushed, dropped, stored and scanned, and by whom.

use bytes::Bytes;
use clap::{Args, ValueEnum};
use http::Request;
use jiff::civil::Date;
use larch_client::{Client, ClientError, with_query};
use larch_routes::usage::{CLUSTER_USAGE, CLUSTER_USAGE_QUERIES, USAGE, USAGE_QUERIES};
use larch_types::Day;
use serde_json::Value;

use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::{block_on, now};
use crate::read::sizes::ALL_SERVICES;
use crate::terminal::{Cell, Format, Out, OutputArgs, Table, check_complete, escape, note};
use crate::times::Range;

/// Show the bytes that were pushed, dropped, stored and scanned
///
/// Days are those of UTC. The figures cover all processes, and are at most a minute old.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl usage --by service
  larchctl usage --all-tenants --month 2026-11 -o csv > november.csv
  larchctl usage --dropped --by service
  larchctl usage --queries
  larchctl usage --patterns")]
pub(crate) struct UsageArgs {
    /// One row for each combination [default: day, or tenant with --all-tenants]
    #[arg(long, value_enum, value_name = "COLUMN,…", value_delimiter = ',', conflicts_with = "list")]
    by: Vec<Column>,
    /// Covers all tenants. It needs the role monitor, or admin with --queries
    #[arg(long, conflicts_with_all = ["tenant", "patterns"])]
    all_tenants: bool,
    /// Shows the dropped lines by reason
    #[arg(long, conflicts_with = "list")]
    dropped: bool,
    /// Lists the queries that have scanned most
    #[arg(long, group = "list")]
    queries: bool,
    /// Lists the patterns with the most lines. It reads stored lines, by default those of today
    #[arg(long, group = "list")]
    patterns: bool,
    /// Number of queries or patterns [default: 20]
    #[arg(short = 'n', long, value_name = "N", requires = "list", value_parser = clap::value_parser!(u8).range(1..=100))]
    limit: Option<u8>,
    /// First day, such as 2026-11-01 [default: the first of the month]
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    from: Option<Date>,
    /// Last day, which is included [default: today]
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    to: Option<Date>,
    /// A whole month, such as 2026-11
    #[arg(long, value_name = "MONTH", value_parser = parse_month, conflicts_with_all = ["from", "to"])]
    month: Option<Date>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Column {
    Day,
    Tenant,
    /// The label service_name
    Service,
    /// The credential
    Key,
    /// The tenant's usage_labels
    Label,
}

const DEFAULT_LIMIT: u8 = 20;

/// Each column of figures, and its member in the response.
const FIGURES: [(&str, &str); 7] = [
    ("pushed_bytes", "pushedBytes"),
    ("dropped_bytes", "droppedBytes"),
    ("stored_bytes", "storedBytes"),
    ("scanned_bytes", "scannedBytes"),
    ("dropped_lines", "droppedLines"),
    ("stored_lines", "storedLines"),
    ("queries", "queries"),
];

impl UsageArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        block_on(async {
            let client = self.connect.connect()?;
            if self.patterns {
                return self.print(&self.noisiest_patterns(&client).await?);
            }
            let report = self.fetch(&client).await?;
            let from = text(&report["from"]);
            let to = text(&report["to"]);
            let rows = items(&report[if self.queries { "queries" } else { "rows" }]);
            if rows.is_empty() {
                note(format_args!("Nothing was counted from {from} to {to}."));
            } else if self.output.format == Format::Text {
                note(format_args!("From {from} to {to}, in UTC."));
            }
            let table = if self.queries {
                self.query_table(rows)
            } else if self.dropped {
                self.reason_table(rows)
            } else {
                self.sum_table(rows, &report["total"])
            };
            self.print(&table)?;
            check_complete(&Vec::from_iter(
                items(&report["warnings"]).iter().map(|line| text(line).to_owned()),
            ))
        })
    }

    async fn fetch(&self, client: &Client) -> Result<Value, ClientError> {
        let path = match (self.all_tenants, self.queries) {
            (false, false) => USAGE.path,
            (false, true) => USAGE_QUERIES.path,
            (true, false) => CLUSTER_USAGE.path,
            (true, true) => CLUSTER_USAGE_QUERIES.path,
        };
        let own = if self.queries {
            ("limit", self.limit.unwrap_or(DEFAULT_LIMIT).to_string())
        } else {
            ("by", self.names().join(",").replace("label,value", "label"))
        };
        let (from, to) = self.days();
        let mut parameters = vec![own];
        parameters.extend(from.map(|day| ("from", day.to_string())));
        parameters.extend(to.map(|day| ("to", day.to_string())));
        let target = with_query(path, parameters.iter().map(|(name, value)| (*name, value.as_str())));
        let response = client.send(Request::get(target).body(Bytes::new())?).await?;
        if !response.status().is_success() {
            let text = String::from_utf8_lossy(response.body()).trim_end().to_owned();
            return Err(ClientError::Status { status: response.status(), text });
        }
        Ok(serde_json::from_slice(response.body())?)
    }

    fn days(&self) -> (Option<Date>, Option<Date>) {
        (self.from.or(self.month), self.to.or(self.month.map(Date::last_of_month)))
    }

    /// The members that name a row, in the order in which the server sorts.
    fn names(&self) -> Vec<&'static str> {
        let default = [if self.all_tenants { Column::Tenant } else { Column::Day }];
        let by = if self.by.is_empty() { &default[..] } else { &self.by };
        let all = [
            (Column::Day, "day"),
            (Column::Tenant, "tenant"),
            (Column::Service, "service"),
            (Column::Key, "key"),
            (Column::Label, "label"),
            (Column::Label, "value"),
        ];
        all.into_iter().filter(|(column, _)| by.contains(column)).map(|(_, name)| name).collect()
    }

    fn sum_table(&self, rows: &[Value], total: &Value) -> Table {
        let names = self.names();
        let mut table = Table::new(&[&names[..], &FIGURES.map(|(column, _)| column)].concat());
        let figures = |row: &Value| {
            FIGURES.map(|(column, member)| {
                let number = number(&row[member]);
                if column.ends_with("_bytes") { Cell::bytes(number) } else { Cell::count(number) }
            })
        };
        for row in rows {
            table
                .add(names.iter().map(|name| self.name_cell(text(&row[name]))).chain(figures(row)).collect());
        }
        // Programs sum the rows themselves. Each label has all stored lines, so its rows have no common total.
        if self.output.format == Format::Text && rows.len() > 1 && !self.by.contains(&Column::Label) {
            let title = (0..names.len()).map(|place| Cell::text(if place == 0 { "total" } else { "" }));
            table.add(title.chain(figures(total)).collect());
        }
        table
    }

    fn reason_table(&self, rows: &[Value]) -> Table {
        let names = self.names();
        let mut table = Table::new(&[&names[..], &["reason", "dropped_bytes", "dropped_lines"]].concat());
        for row in rows {
            for (reason, dropped) in row["dropped"].as_object().into_iter().flatten() {
                let mut cells = Vec::from_iter(names.iter().map(|name| self.name_cell(text(&row[name]))));
                let bytes = number(&dropped["bytes"]);
                let lines = number(&dropped["lines"]);
                cells.extend([self.name_cell(reason), Cell::bytes(bytes), Cell::count(lines)]);
                table.add(cells);
            }
        }
        table
    }

    fn query_table(&self, queries: &[Value]) -> Table {
        let mut table = Table::new(&["scanned_bytes", "runs", "seconds", "tenant", "key", "query"]);
        for query in queries {
            let seconds = query["seconds"].as_f64().unwrap_or_default();
            let mut cells = vec![
                Cell::bytes(number(&query["scannedBytes"])),
                Cell::count(number(&query["runs"])),
                Cell { text: format!("{seconds:.1}"), value: seconds.into() },
            ];
            cells.extend(["tenant", "key", "query"].map(|name| self.name_cell(text(&query[name]))));
            table.add(cells);
        }
        table
    }

    async fn noisiest_patterns(&self, client: &Client) -> Result<Table, Failure> {
        let (from, to) = self.days();
        let last = to.map_or(Ok(now().day()), utc_day)?;
        let start = from.map_or(Ok(last), utc_day)?.start();
        let end = last.next().start();
        let range = Range { start, end: end.min(now()) };
        if range.is_empty() {
            return Err(Failure::Usage("the first day is after the last one, or after today".to_owned()));
        }
        let patterns = client.patterns(ALL_SERVICES, &range.parameters()).await?;
        if patterns.is_empty() {
            note(format_args!("No pattern has enough lines {range}."));
        }
        let mut table = Table::new(&["lines", "level", "pattern"]);
        for pattern in patterns.iter().take(self.limit.unwrap_or(DEFAULT_LIMIT).into()) {
            table.add(vec![
                Cell::count(pattern.rows()),
                self.name_cell(&pattern.level),
                self.name_cell(&pattern.text),
            ]);
        }
        Ok(table)
    }

    /// Tenants choose names. One must not control an operator's terminal, start a new row or column, or run as a formula in
    /// a spreadsheet.
    fn name_cell(&self, name: &str) -> Cell {
        match self.output.format {
            Format::Csv if name.starts_with(['=', '+', '-', '@']) => {
                Cell::text(format!("'{}", escape_cell(name)))
            }
            Format::Csv | Format::Raw => Cell::text(escape_cell(name)),
            Format::Text if name.is_empty() => Cell::text("-"),
            _ => Cell::text(name),
        }
    }

    fn print(&self, table: &Table) -> Result<(), Failure> {
        table.write(&mut Out::new(self.output.color), self.output.format)
    }
}

fn escape_cell(text: &str) -> String {
    escape(text).replace('\n', "\\n").replace('\t', "\\t")
}

fn parse_day(text: &str) -> Result<Date, String> {
    Date::strptime("%Y-%m-%d", text).map_err(|_| "write a day as 2026-11-30".to_owned())
}

/// Returns the first day of the month.
fn parse_month(text: &str) -> Result<Date, String> {
    parse_day(&format!("{text}-01")).map_err(|_| "write a month as 2026-11".to_owned())
}

fn utc_day(date: Date) -> Result<Day, Failure> {
    date.strftime("%Y%m%d").to_string().parse().map_err(|_| Failure::Usage(format!("{date} is out of range")))
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}
