//! Runs statements, and writes their results in the format that the flags ask for.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use larch_client::{Body, Client, ClientError, SqlStream, Statement};
use larch_types::{ByteSize, Timestamp};
use serde_json::{Map, Value};

use super::download::{Lines, next_piece, save};
use super::errors::{has_too_many_rows, statement_failure};
use super::script::Source;
use super::table::{Layout, text_of};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::terminal::{ColorArgs, Out, check_complete, counted, note, stdout_failure, warn};
use crate::times::{RangeArgs, format_utc};

#[derive(Debug, Args)]
pub(super) struct Runner {
    /// The text for $NAME in the statement. Repeat it for several
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parse_parameter)]
    parameters: Vec<(String, String)>,
    /// Format of the result [default: text, or the ending of --save]
    #[arg(short = 'o', long = "output", value_enum, value_name = "FORMAT")]
    format: Option<SqlFormat>,
    /// Writes the result into a .csv, .jsonl, .parquet or .arrow file, which appears only when it is complete
    #[arg(long, value_name = "FILE")]
    pub(super) save: Option<PathBuf>,
    /// Replaces the file of --save
    #[arg(long, requires = "save")]
    force: bool,
    /// Leaves out the number of rows and the time range
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    color: ColorArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    pub(super) connect: ConnectArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum SqlFormat {
    /// For people
    #[value(alias = "default", alias = "table")]
    Text,
    /// Only the values, with tabs between them
    Raw,
    /// One JSON object per line
    #[value(alias = "json", alias = "ndjson")]
    Jsonl,
    /// With a header
    Csv,
    /// A Parquet file
    Parquet,
    /// An Arrow IPC stream
    #[value(alias = "arrows")]
    Arrow,
}

/// Prints the formats `text` and `raw`.
struct Printer {
    out: Out,
    is_raw: bool,
    /// `None` before the first row.
    layout: Option<Layout>,
    rows: u64,
}

impl Runner {
    /// Finds mistakes in the flags before anybody types a statement.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let format = self.format()?;
        self.range.without_default()?;
        let Some(file) = &self.save else {
            if matches!(format, SqlFormat::Parquet | SqlFormat::Arrow) && io::stdout().is_terminal() {
                return Err(Failure::Usage("a terminal cannot show this format: add --save FILE".to_owned()));
            }
            return Ok(());
        };
        let found = std::fs::metadata(file).ok();
        if file == Path::new("-") || found.as_ref().is_some_and(|found| !found.is_file()) {
            return Err(Failure::input(
                file,
                "--save needs a regular file; without the flag, stdout gets the result",
            ));
        }
        if found.is_some() && !self.force {
            return Err(Failure::input(file, "the file exists; --force replaces it"));
        }
        Ok(())
    }

    /// Stops at the first failure.
    pub(super) async fn run_all(&self, statements: &[Source<'_>]) -> Result<(), Failure> {
        let format = self.format()?;
        let is_document = matches!(format, SqlFormat::Csv | SqlFormat::Parquet | SqlFormat::Arrow);
        if statements.len() > 1 && (is_document || self.save.is_some()) {
            return Err(Failure::Usage(
                "several statements need -o text, raw or jsonl, and no --save: run each on its own"
                    .to_owned(),
            ));
        }
        let client = self.connect.connect()?;
        let range = self.range.without_default()?;
        for source in statements {
            let text = source.text.to_owned();
            let parameters = self.parameters.clone();
            let statement = Statement { text, parameters, range: range.clone(), max_bytes_read: None };
            let failed = |error| statement_failure(error, *source);
            let summary = match format.streamed_as() {
                Some(name) => {
                    self.pass_on(client.stream_sql(&statement, name).await.map_err(failed)?).await?
                }
                None => Some(self.print(&client, &statement, failed).await?),
            };
            if let Some(summary) = summary.filter(|_| !self.quiet) {
                note(summary);
            }
        }
        Ok(())
    }

    fn format(&self) -> Result<SqlFormat, Failure> {
        let Some(file) = &self.save else { return Ok(self.format.unwrap_or(SqlFormat::Text)) };
        let ending = file.extension().and_then(|ending| SqlFormat::from_str(ending.to_str()?, true).ok());
        self.format.or(ending).filter(|format| format.streamed_as().is_some()).ok_or_else(|| {
            Failure::input(
                file,
                "--save writes csv, jsonl, parquet or arrow: name one in the ending, or with -o",
            )
        })
    }

    /// Writes a result as the server sends it. Returns the note for stderr.
    async fn pass_on(&self, SqlStream { range, body }: SqlStream) -> Result<Option<String>, Failure> {
        if let Some(file) = &self.save {
            let size = ByteSize::bytes(save(body, file).await?).to_iec();
            return Ok(Some(format!("Saved {size}{} to {}.", describe_range(range), file.display())));
        }
        copy_to_stdout(body, Out::new(self.color)).await?;
        let is_implicit = range.is_some() && self.range.since.is_none() && self.range.from.is_none();
        Ok(is_implicit.then(|| format!("The statement read the logs{}.", describe_range(range))))
    }

    /// Returns the note for stderr.
    async fn print(
        &self,
        client: &Client,
        statement: &Statement,
        failed: impl Fn(ClientError) -> Failure,
    ) -> Result<String, Failure> {
        let is_raw = self.format == Some(SqlFormat::Raw);
        let mut printer = Printer { out: Out::new(self.color), is_raw, layout: None, rows: 0 };
        let range = match client.sql(statement).await {
            Ok(table) => {
                printer.print(&table.columns, &table.rows)?;
                // A name without values and the subject of a note may be intended, but other warnings mean that rows are missing.
                let (names, others): (Vec<_>, Vec<_>) = table
                    .warnings
                    .iter()
                    .partition(|warning| warning.starts_with("no row ") || warning.starts_with("note: "));
                warn(names);
                check_complete(others)?;
                table.range
            }
            // Only the first format has warnings, and only the second has no limit.
            Err(error) if has_too_many_rows(&error) => {
                let SqlStream { range, body } =
                    client.stream_sql(statement, "jsonl").await.map_err(failed)?;
                printer.print_lines(Lines::new(body)).await?;
                range
            }
            Err(error) => return Err(failed(error)),
        };
        Ok(format!("{}{}.", counted(printer.rows, "row"), describe_range(range)))
    }
}

impl SqlFormat {
    /// The name of the format in the API, if the server writes it.
    fn streamed_as(self) -> Option<&'static str> {
        match self {
            Self::Text | Self::Raw => None,
            Self::Jsonl => Some("jsonl"),
            Self::Csv => Some("csv"),
            Self::Parquet => Some("parquet"),
            Self::Arrow => Some("arrow"),
        }
    }
}

impl Printer {
    fn print(&mut self, names: &[String], rows: &[Vec<Value>]) -> Result<(), Failure> {
        self.rows += rows.len() as u64;
        if self.is_raw {
            let plain = |value: &Value| if value.is_null() { String::new() } else { text_of(value) };
            for row in rows {
                self.out.exact_line(&Vec::from_iter(row.iter().map(plain)).join("\t"))?;
            }
            return self.out.flush();
        }
        if rows.is_empty() {
            return Ok(());
        }
        if let Some(layout) = &mut self.layout {
            layout.widen(rows);
            return layout.write_rows(&mut self.out, rows);
        }
        let layout =
            self.layout.insert(Layout::new(names, rows, self.out.is_terminal.then(|| self.out.width())));
        layout.write_header(&mut self.out)?;
        layout.write_rows(&mut self.out, rows)
    }

    /// Prints JSON lines, each of which has all columns.
    async fn print_lines(&mut self, mut lines: Lines) -> Result<(), Failure> {
        while let Some(text) = lines.next().await? {
            let mut names = Vec::new();
            let mut rows = Vec::new();
            for line in text.lines() {
                let row: Map<String, Value> = serde_json::from_str(line).map_err(ClientError::from)?;
                if names.is_empty() {
                    names.extend(row.keys().cloned());
                }
                rows.push(row.into_values().collect());
            }
            self.print(&names, &rows)?;
        }
        Ok(())
    }
}

async fn copy_to_stdout(mut body: Body, mut out: Out) -> Result<(), Failure> {
    if out.is_terminal {
        let mut lines = Lines::new(body);
        while let Some(text) = lines.next().await? {
            out.exact_line(&text)?;
            out.flush()?;
        }
        return Ok(());
    }
    while let Some(piece) = next_piece(&mut body).await? {
        io::stdout().write_all(&piece).map_err(stdout_failure)?;
    }
    io::stdout().flush().map_err(stdout_failure)
}

/// ` from 2026-03-03T05:00:00Z to 2026-03-04T05:00:00Z`, in UTC like the times of the result.
fn describe_range(range: Option<[Timestamp; 2]>) -> String {
    let Some([start, end]) = range.map(|ends| ends.map(format_utc)) else { return String::new() };
    format!(" from {start:.19}Z to {end:.19}Z")
}

fn parse_parameter(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.strip_prefix('$').unwrap_or(text).split_once('=').filter(|(name, _)| !name.is_empty());
    pair.map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("write a name and a value: id=r-41")
}
