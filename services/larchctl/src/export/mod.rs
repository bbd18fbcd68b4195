//! `export`: writes all lines of a query into a file, or into a folder of Parquet files, oldest first.
//!
//! The range is cut into parts, which are read in parallel into a work folder and joined at the end. A checkpoint in that
//! folder says how far each part is, so the same command continues after any interruption.

mod checkpoint;
mod parquet;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use checkpoint::{Checkpoint, Part, WorkFolder};
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_client::{Client, Direction, Row};
use larch_logql::LogExpr;
use larch_types::{ByteSize, Span, Timestamp};
use parquet::{PartWriter, is_parquet};
use tokio::time::Instant;

use crate::complete::selectors;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::record::Record;
use crate::rows::{PAGE_ROWS, RowReader, Selection};
use crate::syntax::parse_log_query;
use crate::terminal::{Progress, counted, note, warn};
use crate::times::{Range, RangeArgs, format_utc};

/// More parts than readers even out parts with few and with many lines.
const PARTS_PER_READER: i64 = 4;

/// Well below the default of `max_query_length`.
const MAX_PART: Span = Span::from_days(7);

/// An interruption repeats about so much work.
const CHECKPOINT_EVERY: Duration = Duration::from_millis(500);

/// After so long, `--since 1d` more likely means a new export than the unfinished one.
const MAX_AGE: Span = Span::from_days(1);

/// The progress bar counts so many steps for each part.
const STEPS: f64 = 1000.0;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl export '{app="shop"}' shop.jsonl --since 1d
  larchctl export '{env="prod"}' november.jsonl.zst --from 2026-11-01 --to 2026-12-01
  larchctl export '{app="shop"}' shop.parquet --since 7d

After an interruption, run the same command again. For stdout, use `larchctl query --limit 0 -o jsonl`."#)]
pub(crate) struct ExportArgs {
    /// LogQL, in single quotes
    #[arg(add = selectors())]
    query: String,
    /// Gets one JSON object per line. The endings .zst and .gz compress it, and .parquet gives a folder of Parquet files
    file: PathBuf,
    /// Number of requests at a time
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=64))]
    parallel: u8,
    /// Replaces the file, and discards an unfinished export to it that cannot be continued
    #[arg(short, long)]
    force: bool,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

struct Export<'a> {
    client: Client,
    query: LogExpr,
    file: &'a Path,
    folder: WorkFolder,
    checkpoint: RefCell<Checkpoint>,
    progress: Progress,
}

pub(crate) fn run(args: &ExportArgs) -> Result<(), Failure> {
    let query = parse_log_query(&args.query)?;
    let range = args.range.resolve()?;
    let file = args.file.as_path();
    check_target(file, &query)?;
    block_on(async {
        let client = args.connect.connect_if_reachable().await?;
        let server = args.connect.resolve(0)?;
        let source = format!("{query} at {} {}", server.endpoint, server.options.tenant.unwrap_or_default());
        let folder = WorkFolder::lock(file)?;
        let unfinished = match load_unfinished(&folder, &source, range, args) {
            Err(_) if args.force => None,
            unfinished => unfinished?,
        };
        let checkpoint = match unfinished {
            Some(checkpoint) => {
                let rows = counted(checkpoint.rows(), "line");
                let range = checkpoint.range();
                note(format_args!("Continuing after {rows} of the range {range}."));
                checkpoint
            }
            None if (file.is_file() || file.is_dir()) && !args.force => {
                folder.remove()?;
                return Err(Failure::input(file, "the file exists; --force replaces it"));
            }
            None => Checkpoint::new(source, &cut(&client, &query, range, args.parallel).await),
        };
        folder.save(&checkpoint)?;
        if is_parquet(file) && checkpoint.rows() == 0 {
            folder.reset_files()?;
        }
        let parts = checkpoint.parts.len();
        let progress = Progress::new(parts as u64 * STEPS as u64);
        let export = Export { client, query, file, folder, checkpoint: RefCell::new(checkpoint), progress };
        let reads = stream::iter(0..parts).map(|index| export.read_part(index));
        reads.buffer_unordered(args.parallel.into()).try_collect::<()>().await?;
        export.finish().await
    })
}

fn check_target(file: &Path, query: &LogExpr) -> Result<(), Failure> {
    let problem = if is_parquet(file) && file.is_dir() {
        (!parquet::is_export(file))
            .then_some("this folder has other files than those of an export: choose another name")
    } else if file == Path::new("-") || std::fs::metadata(file).is_ok_and(|found| !found.is_file()) {
        Some("an export needs a regular file; for stdout, use `larchctl query --limit 0 -o jsonl`")
    } else {
        let is_compressed =
            file.extension().is_some_and(|ending| ["zst", "zstd", "gz"].iter().any(|known| ending == *known));
        (is_compressed && is_parquet(&file.with_extension("")))
            .then_some("Parquet is compressed already: end the name with .parquet")
    };
    match problem {
        Some(problem) => Err(Failure::input(file, problem)),
        None if is_parquet(file) => parquet::check_query(query),
        None => Ok(()),
    }
}

/// Fails if the folder has an export that these arguments do not continue.
///
/// `--since` and a missing `--to` mean other times in each run, so only the times that the user has named must agree.
fn load_unfinished(
    folder: &WorkFolder,
    source: &str,
    range: Range,
    args: &ExportArgs,
) -> Result<Option<Checkpoint>, Failure> {
    let Some(checkpoint) = folder.load()? else { return Ok(None) };
    let old = checkpoint.range();
    let RangeArgs { from, to, .. } = args.range;
    let has_same_start = from.map_or(old.length() == range.length(), |from| from == old.start);
    let problem = if checkpoint.source != source || !has_same_start || to.is_some_and(|to| to != old.end) {
        "has other arguments"
    } else if old.end.plus(MAX_AGE) < range.end {
        "has a range that ended more than a day ago"
    } else {
        return Ok(Some(checkpoint));
    };
    let [start, end] = [old.start, old.end].map(format_utc);
    let text = format!(
        "an unfinished export to this file {problem}: {} --from {start} --to {end}. Use these, or discard it with --force",
        checkpoint.source.trim_end()
    );
    Err(Failure::input(&args.file, text))
}

/// The borders of the parts. They divide the time between the first and the last line of the selected streams.
async fn cut(client: &Client, query: &LogExpr, range: Range, readers: u8) -> Vec<Timestamp> {
    let mut ends = [range.start, range.end];
    for (end, direction) in ends.iter_mut().zip([Direction::Forward, Direction::Backward]) {
        let selection =
            Selection { query: LogExpr { pipeline: Vec::new(), ..query.clone() }, range, direction };
        // The whole range may be too long for one query. Its parts show all other errors.
        let rows = RowReader::new(client, selection, None).with_limit(1).take(1).await.unwrap_or_default();
        *end = rows.first().map_or(*end, |row| row.timestamp);
    }
    let [first, last] = ends;
    let length = Span::from_nanos(last.since(first).nanos() / (i64::from(readers) * PARTS_PER_READER) + 1);
    let mut borders = vec![range.start];
    let mut border = range.start;
    while border < range.end {
        let next = if border < first {
            first
        } else if border <= last {
            border.plus(length)
        } else {
            range.end
        };
        border = next.min(border.plus(MAX_PART)).min(range.end);
        borders.push(border);
    }
    borders
}

impl Export<'_> {
    async fn read_part(&self, index: usize) -> Result<(), Failure> {
        let part: Part = self.checkpoint.borrow().parts[index].clone();
        if part.is_read {
            Ok(())
        } else if is_parquet(self.file) {
            self.write_parquet(index, part).await
        } else {
            self.write_lines(index, part).await
        }
    }

    async fn write_parquet(&self, index: usize, mut part: Part) -> Result<(), Failure> {
        let files = self.folder.files_path();
        let mut writer = PartWriter::new(&self.client, &self.query, &files, index);
        while !part.is_read {
            writer.advance(&mut part).await?;
            self.save(index, &part, &BTreeSet::new())?;
        }
        Ok(())
    }

    async fn write_lines(&self, index: usize, mut part: Part) -> Result<(), Failure> {
        let path = self.folder.part_path(index);
        let failed = |error| Failure::write(&path, error);
        let mut file = checkpoint::open_at(&path, part.bytes)?;
        let position = part
            .position
            .as_deref()
            .map(str::parse)
            .transpose()
            .map_err(|error| Failure::input(&path, error))?;
        let selection =
            Selection { query: self.query.clone(), range: part.range(), direction: Direction::Forward };
        // The first page is saved at once, so that even a run that fails soon makes progress.
        let mut reader = RowReader::new(&self.client, selection, position);
        let mut next_save = Instant::now();
        while !part.is_read {
            let rows = reader.next(PAGE_ROWS).await?;
            if let Some(last) = rows.last() {
                let bytes = encode(&rows, self.file).map_err(failed)?;
                file.write_all(&bytes).map_err(failed)?;
                part.rows += rows.len() as u64;
                part.bytes += bytes.len() as u64;
                part.reached = last.timestamp.nanos();
            }
            part.is_read = reader.is_finished();
            if part.is_read || Instant::now() >= next_save {
                file.sync_data().map_err(failed)?;
                part.position = reader.position().map(ToString::to_string);
                self.save(index, &part, &reader.warnings)?;
                next_save = Instant::now() + CHECKPOINT_EVERY;
            }
        }
        Ok(())
    }

    fn save(&self, index: usize, part: &Part, warnings: &BTreeSet<String>) -> Result<(), Failure> {
        let mut checkpoint = self.checkpoint.borrow_mut();
        checkpoint.parts[index] = part.clone();
        checkpoint.warnings.extend(warnings.iter().cloned());
        let steps: f64 = checkpoint.parts.iter().map(|part| part.share() * STEPS).sum();
        self.progress.set(steps as u64, summary(&checkpoint));
        // A part without lines is quickly read again.
        if part.rows > 0 { self.folder.save(&checkpoint) } else { Ok(()) }
    }

    async fn finish(self) -> Result<(), Failure> {
        let mut checkpoint = self.checkpoint.into_inner();
        if is_parquet(self.file) {
            let files = self.folder.files_path();
            let mut bytes = checkpoint.bytes();
            if checkpoint.rows() == 0 {
                bytes = PartWriter::new(&self.client, &self.query, &files, 0)
                    .write_empty(checkpoint.range())
                    .await?;
            }
            // A later run must not read the parts without lines again.
            self.folder.save(&checkpoint)?;
            parquet::publish(&files, bytes, self.file)?;
            self.folder.remove()?;
        } else {
            let empty = encode(&[], self.file).map_err(|error| Failure::write(self.file, error))?;
            self.folder.join(&mut checkpoint, &empty, self.file)?;
        }
        drop(self.progress);
        note(format_args!(
            "Exported {} {} to {}.",
            summary(&checkpoint),
            checkpoint.range(),
            self.file.display()
        ));
        warn(&checkpoint.warnings);
        if checkpoint.warnings.is_empty() {
            Ok(())
        } else {
            Err(Failure::Command("the file may lack lines".to_owned()))
        }
    }
}

fn summary(checkpoint: &Checkpoint) -> String {
    let bytes = ByteSize::bytes(checkpoint.bytes());
    format!("{} ({})", counted(checkpoint.rows(), "line"), bytes.to_iec())
}

/// Each page is compressed on its own, because a sequence of frames is a valid file in both formats.
fn encode(rows: &[Row], file: &Path) -> std::io::Result<Vec<u8>> {
    let mut text = Vec::new();
    for row in rows {
        serde_json::to_writer(&mut text, &Record::of(row))?;
        text.push(b'\n');
    }
    match file.extension().and_then(|ending| ending.to_str()) {
        Some("zst" | "zstd") => zstd::bulk::compress(&text, zstd::DEFAULT_COMPRESSION_LEVEL),
        Some("gz") => {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(&text)?;
            encoder.finish()
        }
        _ => Ok(text),
    }
}
