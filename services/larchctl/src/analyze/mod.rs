//! `larchctl analyze`: reports on errors, speed and security from JSON lines, in one pass and bounded memory.

mod files;
mod record;
mod report;
mod tally;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::Path;

use clap::Args;
use larch_client::Direction;
use larch_types::Timestamp;

use self::record::{FieldArgs, Record};
use self::report::{Report, ReportArgs, Section};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::rows::{PAGE_ROWS, RowReader, Selection};
use crate::syntax::parse_log_query;
use crate::terminal::{
    Cell, Format, Out, OutputArgs, Progress, Style, Table, check_complete, counted, escape, note,
};
use crate::times::{Range, RangeArgs};

const EXAMPLES: &str = r#"Examples:
  larchctl analyze '{app="shop"}' --since 1d
  larchctl analyze app.log app.log.1.gz --report speed,security
  kubectl logs deploy/shop | larchctl analyze --report all --user 7
  larchctl analyze api.log --report all --duration-field tookMs --exception-field faultKind --route-field url

Files are read whole unless you give a time range. Lines that are no JSON objects are skipped."#;

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct AnalyzeArgs {
    /// A query for lines, or files: plain, gzip or zstd, also from `larchctl export` [default: stdin]
    #[arg(value_name = "QUERY|FILE")]
    sources: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    report: ReportArgs,
    #[command(flatten)]
    filters: FilterArgs,
    #[command(flatten)]
    fields: FieldArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// A record must pass all of them.
#[derive(Debug, Args)]
#[command(next_help_heading = "Filters")]
struct FilterArgs {
    /// Only records whose message contains this text, in any letter case
    #[arg(long, value_name = "TEXT", value_parser = |text: &str| Ok::<_, String>(text.to_lowercase()))]
    contains: Option<String>,
    /// Only records of this user
    #[arg(long, value_name = "ID")]
    user: Option<String>,
    /// Only records with one of these levels, such as ERROR, in any letter case
    #[arg(long, value_name = "LEVELS", value_delimiter = ',')]
    level: Vec<String>,
}

impl AnalyzeArgs {
    pub(crate) fn run(&self) -> Result<(), Failure> {
        let mut report = Report::new(&self.report, &self.fields);
        let mut warnings = BTreeSet::new();
        match self.sources.as_slice() {
            [query] if is_query(query) => block_on(self.read_server(query, &mut report, &mut warnings))?,
            sources if sources.iter().any(|source| is_query(source)) => {
                return Err(Failure::Usage(
                    "give either one query or files. Put single quotes around a query".to_owned(),
                ));
            }
            [] if io::stdin().is_terminal() => {
                return Err(Failure::Usage(
                    r#"give a query such as '{app="shop"}' or files, or pipe lines to stdin"#.to_owned(),
                ));
            }
            [] => block_on(async { self.read_files(&["-".to_owned()], &mut report) })?,
            paths => block_on(async { self.read_files(paths, &mut report) })?,
        }
        report.warnings().iter().for_each(|warning| note(format_args!("warning: {warning}")));
        let mut out = Out::new(self.output.color);
        match self.output.format {
            Format::Text => write_text(&mut out, &report.sections())?,
            format => to_table(report.sections()).write(&mut out, format)?,
        }
        check_complete(&warnings)
    }

    async fn read_server(
        &self,
        query: &str,
        report: &mut Report<'_>,
        warnings: &mut BTreeSet<String>,
    ) -> Result<(), Failure> {
        let query = parse_log_query(query)?;
        let range = self.range.resolve()?;
        let selection = Selection { query, range, direction: Direction::Forward };
        let mut reader = RowReader::new(&self.connect.connect()?, selection, None);
        let progress = Progress::new(range.length().nanos().unsigned_abs());
        while !reader.is_finished() {
            let rows = reader.next(PAGE_ROWS).await?;
            for row in &rows {
                self.add(Record::from_row(row), None, report);
            }
            if let Some(last) = rows.last() {
                let done = last.timestamp.since(range.start).nanos().unsigned_abs();
                progress.set(done, counted(report.read, "record"));
            }
        }
        *warnings = reader.warnings;
        Ok(())
    }

    fn read_files(&self, paths: &[String], report: &mut Report<'_>) -> Result<(), Failure> {
        let range = match self.range {
            RangeArgs { since: None, from: None, to: None } => None,
            RangeArgs { since: None, from: None, to: Some(end) } => {
                Some(Range { start: Timestamp::EPOCH, end })
            }
            range => Some(range.resolve()?),
        };
        for path in paths.iter().map(Path::new) {
            files::read_lines(crate::input::open_input(path)?, |line| {
                self.add(line.and_then(Record::from_line), range, report)
            })
            .map_err(|error| Failure::input(path, error))?;
        }
        Ok(())
    }

    fn add(&self, record: Option<Record>, range: Option<Range>, report: &mut Report<'_>) {
        let Some(record) = record else {
            report.skipped += 1;
            return;
        };
        report.read += 1;
        if let Some(range) = range {
            let time = record.time(&self.fields.time_field);
            report.without_time += u64::from(time.is_none());
            if !time.is_some_and(|time| (range.start..range.end).contains(&time)) {
                return;
            }
        }
        if self.filters.accept(&record, &self.fields) {
            report.add(&record);
        }
    }
}

impl FilterArgs {
    fn accept(&self, record: &Record, fields: &FieldArgs) -> bool {
        let is_in_message = |text: &String| {
            record.text(&fields.message_field).is_some_and(|message| message.to_lowercase().contains(text))
        };
        let is_user = |user: &String| record.text(&fields.user_field).is_some_and(|id| id == *user);
        self.contains.as_ref().is_none_or(is_in_message)
            && self.user.as_ref().is_none_or(is_user)
            && (self.level.is_empty() || record.is_one_of(&fields.level_field, &self.level))
    }
}

fn is_query(source: &str) -> bool {
    source.trim_start().starts_with('{')
}

fn write_text(out: &mut Out, sections: &[Section]) -> Result<(), Failure> {
    let figures = sections.iter().flat_map(|section| &section.figures);
    let width = figures.map(|(_, value)| value.text.len()).max().unwrap_or(0);
    for (index, section) in sections.iter().enumerate() {
        if index > 0 {
            out.line("")?;
        }
        out.line(out.paint(Style::BOLD, &section.title))?;
        if let Some(reason) = section.why_empty {
            out.line(format_args!("  {reason}"))?;
            continue;
        }
        for (name, value) in &section.figures {
            out.line(format_args!("  {:>width$}  {}", value.text, escape(&name.text).replace('\n', "\\n")))?;
        }
    }
    out.flush()
}

fn to_table(sections: Vec<Section>) -> Table {
    let mut table = Table::new(&["section", "name", "value"]);
    for section in sections {
        for (name, value) in section.figures {
            table.add(vec![Cell::text(section.key), name, value]);
        }
    }
    table
}
