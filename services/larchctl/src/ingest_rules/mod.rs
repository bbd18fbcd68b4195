//! `larchctl ingest-rules`: shows what rules for incoming lines would do, without changing anything.

pub(crate) mod effect;
mod file;

use std::io::{BufRead, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{Args, Subcommand};
use effect::{Effect, effect_on};
use larch_client::{Direction, LabelSet, Row};
use larch_ingest_rules::{IngestRules, RuleRun};
use larch_types::Span;

use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::input::open_input;
use crate::process::{block_on, now};
use crate::push::parse_label;
use crate::rows::{PAGE_ROWS, RowReader, Selection};
use crate::syntax::{format_labels, parse_log_query};
use crate::terminal::{Cell, ColorArgs, Format, Out, Style, Table, counted, escape, warn};
use crate::times::RangeArgs;

/// No ingester takes a longer line. Longer ones are split.
const MAX_LINE_BYTES: u64 = 16 << 20;

#[derive(Debug, Subcommand)]
pub(crate) enum IngestRulesCommand {
    /// Show what ingest rules would do to the lines of files, or to stored lines
    Test(TestArgs),
}

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl ingest-rules test overrides.yaml shop.log -l service_name=shop
  larchctl ingest-rules test overrides.yaml --tenant acme --query '{env="prod"}' --since 1h
  echo kim@example.org | larchctl ingest-rules test larch.yaml

LARCH_INGEST_RULES_KEY replaces the ingest_rules_key of the file."#)]
pub(crate) struct TestArgs {
    /// A server's configuration, an overrides file, or a file with only `ingest_rules`
    #[arg(value_name = "RULES")]
    rules: PathBuf,
    /// Plain, gzip or zstd. Without a file or --query, it reads stdin
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// A label of the lines of files, for the selectors of the rules; repeat it for more
    #[arg(short, long = "label", value_name = "NAME=VALUE", value_parser = parse_label)]
    labels: Vec<(String, String)>,
    /// Takes the newest stored lines of this query instead of files
    #[arg(long, conflicts_with_all = ["files", "labels"])]
    query: Option<String>,
    /// Maximum number of stored lines
    #[arg(short = 'n', long, value_name = "N", default_value_t = 10_000, requires = "query")]
    limit: usize,
    /// Number of dropped or changed lines to print
    #[arg(long, value_name = "N", default_value_t = 20)]
    show: u64,
    #[command(flatten)]
    color: ColorArgs,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// Prints the effect on each line, and then the totals.
struct Report<'r> {
    run: RuleRun<'r>,
    out: Out,
    to_show: u64,
    lines: u64,
    dropped: u64,
    changed: u64,
    refused: u64,
}

impl IngestRulesCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let Self::Test(args) = self;
        let (tenant, limits) = file::read_limits(&args.rules, args.connect.resolve(0)?.options.tenant)?;
        let rules = IngestRules::new(&limits).map_err(|error| Failure::input(&args.rules, error))?;
        let run = RuleRun::new(&rules, &tenant, &|| false);
        let out = Out::new(args.color);
        let mut report =
            Report { run, out, to_show: args.show, lines: 0, dropped: 0, changed: 0, refused: 0 };
        match (&args.query, args.files.as_slice()) {
            (Some(query), _) => block_on(args.read_stored(query, &mut report))?,
            (None, []) => args.read_file(Path::new("-"), &mut report)?,
            (None, files) => files.iter().try_for_each(|file| args.read_file(file, &mut report))?,
        }
        report.finish()
    }
}

impl TestArgs {
    fn read_file(&self, path: &Path, report: &mut Report<'_>) -> Result<(), Failure> {
        let mut input = open_input(path)?;
        let labels = Arc::new(LabelSet::from_iter(self.labels.clone()));
        let mut timestamp = now();
        loop {
            let mut bytes = Vec::new();
            let read = input.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut bytes);
            if read.map_err(|error| Failure::input(path, error))? == 0 {
                return Ok(());
            }
            // With one time, sampling would keep all equal lines or none.
            timestamp = timestamp.plus(Span::from_nanos(1));
            let line = String::from_utf8_lossy(&bytes).trim_end_matches(['\r', '\n']).to_owned();
            let labels = Arc::clone(&labels);
            let metadata = LabelSet::new();
            let parsed = LabelSet::new();
            report.add(&Row { timestamp, labels, metadata, parsed, line, cursor: None })?;
        }
    }

    async fn read_stored(&self, query: &str, report: &mut Report<'_>) -> Result<(), Failure> {
        let query = parse_log_query(query)?;
        let range = self.range.resolve()?;
        let selection = Selection { query, range, direction: Direction::Backward };
        let mut reader = RowReader::new(&self.connect.connect()?, selection, None).with_limit(self.limit);
        let mut left = self.limit;
        while left > 0 && !reader.is_finished() {
            let rows = reader.next(left.min(PAGE_ROWS)).await?;
            left -= rows.len();
            rows.iter().try_for_each(|row| report.add(row))?;
        }
        warn(&reader.warnings);
        Ok(())
    }
}

impl Report<'_> {
    fn add(&mut self, row: &Row) -> Result<(), Failure> {
        self.lines += 1;
        let rules = self.run.rules();
        let (title, new) = match effect_on(&mut self.run, row) {
            Ok(Effect::None) => return Ok(()),
            Ok(Effect::Dropped { rule }) => {
                self.dropped += 1;
                (format!("dropped by {}", rules.rule(rule).name), None)
            }
            Ok(Effect::Changed { row, by }) => {
                self.changed += 1;
                let names: Vec<&str> = by.places().map(|rule| rules.rule(rule).name.as_str()).collect();
                (format!("changed by {}", names.join(", ")), Some(row))
            }
            Err(error) => {
                self.refused += 1;
                (format!("refused, because {error}"), None)
            }
        };
        if self.to_show == 0 {
            return Ok(());
        }
        self.to_show -= 1;
        let has_other_pairs =
            new.as_ref().is_some_and(|new| (&new.labels, &new.metadata) != (&row.labels, &row.metadata));
        self.out.line(self.out.paint(Style::DIM, &title))?;
        self.out.line(self.out.paint(Style::RED, &format!("- {}", shown(row, has_other_pairs))))?;
        match new {
            Some(new) => {
                self.out.line(self.out.paint(Style::GREEN, &format!("+ {}", shown(&new, has_other_pairs))))
            }
            None => Ok(()),
        }
    }

    fn finish(mut self) -> Result<(), Failure> {
        let mut table = Table::new(&["rule", "action", "lines", "bytes"]);
        for (rule, count) in self.run.counts() {
            let name = Cell::text(&rule.name);
            let action = Cell::text(rule.action.as_str());
            table.add(vec![name, action, Cell::count(count.lines), Cell::bytes(count.bytes)]);
        }
        let Self { lines, dropped, changed, refused, .. } = self;
        self.out.line(format_args!(
            "\nOf {}, {dropped} dropped, {changed} changed, {refused} refused.",
            counted(lines, "line")
        ))?;
        table.write(&mut self.out, Format::Text)?;
        self.out.flush()
    }
}

fn shown(row: &Row, with_pairs: bool) -> String {
    let mut text = row.line.replace('\n', "\\n");
    if with_pairs {
        text = format!("{} {} {text}", format_labels(&row.labels), format_labels(&row.metadata));
    }
    escape(&text).into_owned()
}
