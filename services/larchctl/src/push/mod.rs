//! `push`: sends the lines of files or stdin.

pub(crate) mod batch;

use std::io::{BufRead, Read, Write};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use batch::Batch;
use clap::Args;
use futures_util::future::{Either, select};
use larch_client::{Client, LabelSet, PushFormat};
use larch_types::{ByteSize, Span, Timestamp};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::input::open_input;
use crate::process::{block_on_with_grace, now};
use crate::record::Record;
use crate::syntax::format_labels;
use crate::terminal::{counted, note};

/// A line waits at most so long for others to share its push.
const MAX_DELAY: Duration = Duration::from_millis(250);

/// After Ctrl-C, the writer of the pipe usually ends too. Its last lines get this time to arrive, and then to be sent.
const LAST_LINES: Duration = Duration::from_millis(500);
const GRACE: Duration = Duration::from_secs(5);

/// Lines that are read while a push is on its way.
const QUEUED_LINES: usize = 256;

/// Far above any line with its labels that a server accepts.
const MAX_RECORD_BYTES: u64 = 64 << 20;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  make 2>&1 | larchctl push --tee -l app=build
  larchctl push -l app=shop -l env=test shop.log shop.log.1.gz
  larchctl push --exported shop.jsonl.zst"#)]
pub(crate) struct PushArgs {
    /// Plain, gzip or zstd. Lines get the label `filename`. Without a file, or with -, it reads stdin
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// A label of the lines; repeat it for more [default: job=larchctl]
    #[arg(short, long = "label", value_name = "NAME=VALUE", value_parser = parse_label)]
    labels: Vec<(String, String)>,
    /// The input comes from `larchctl export`. Lines keep their times and labels, instead of getting the current time
    #[arg(long)]
    exported: bool,
    /// Also copies the input to stdout, even if the server fails
    #[arg(long)]
    tee: bool,
    /// Longer lines are split
    #[arg(long, value_name = "SIZE", default_value = "250KB", conflicts_with = "exported")]
    max_line_size: ByteSize,
    #[command(flatten)]
    connect: ConnectArgs,
}

struct Entry {
    labels: Arc<LabelSet>,
    timestamp: Timestamp,
    line: Vec<u8>,
    metadata: LabelSet,
}

pub(crate) fn run(mut args: PushArgs) -> Result<(), Failure> {
    if args.files.is_empty() {
        args.files.push("-".into());
    }
    if args.labels.is_empty() && !args.exported {
        args.labels.push(("job".to_owned(), "larchctl".to_owned()));
    }
    if let Some((name, _)) = args.labels.iter().find(|(_, value)| value.contains(',') && value.contains('='))
    {
        crate::terminal::note(format_args!(
            "warning: the comma is part of the label {name}; repeat -l for more labels"
        ));
    }
    // A typo in the last name must not leave half of the files pushed.
    for file in args.files.iter().filter(|file| *file != Path::new("-")) {
        std::fs::metadata(file).map_err(|error| Failure::input(file, error))?;
    }
    block_on_with_grace(GRACE, async |stop| {
        let (client, tees) = match args.connect.connect_if_reachable().await {
            Err(failure) if !args.tee => return Err(failure),
            client => (client, args.tee),
        };
        let selector = (!args.exported).then(|| format_labels(&LabelSet::from_iter(args.labels.clone())));
        let (sender, mut entries) = channel(QUEUED_LINES);
        let reader = tokio::task::spawn_blocking(move || read_all(&args, &sender));
        let sent = match client {
            Ok(client) => send_all(&client, &mut entries, &stop).await,
            Err(failure) => Err(failure),
        };
        let Totals { rows, refused_pushes } = match sent {
            // An exit would kill the writer of the pipe, such as a build.
            Err(failure) if tees => {
                drop(entries);
                note("warning: the push has failed. The copy to stdout goes on.");
                stop.run_until_cancelled(reader).await;
                return Err(failure);
            }
            totals => totals?,
        };
        if refused_pushes > 0 {
            return Err(Failure::Command(format!(
                "the server refused some of the {}",
                counted(rows, "line")
            )));
        }
        let hint = selector
            .filter(|_| rows > 0)
            .map(|selector| format!(" To see them: larchctl query '{selector}'"));
        note(format_args!("Pushed {}.{}", counted(rows, "line"), hint.unwrap_or_default()));
        if stop.is_cancelled() {
            return Err(Failure::Interrupted);
        }
        reader.await.map_err(|error| Failure::Command(format!("cannot read the input: {error}")))?
    })
}

#[derive(Default)]
struct Totals {
    rows: u64,
    refused_pushes: u64,
}

async fn send_all(
    client: &Client,
    entries: &mut Receiver<Entry>,
    stop: &CancellationToken,
) -> Result<Totals, Failure> {
    let mut totals = Totals::default();
    let mut interrupted = pin!(async {
        stop.cancelled().await;
        tokio::time::sleep(LAST_LINES).await;
    });
    loop {
        let mut entry = match select(interrupted.as_mut(), pin!(entries.recv())).await {
            Either::Right((Some(entry), _)) => entry,
            _ => return Ok(totals),
        };
        let mut batch = Batch::default();
        let deadline = Instant::now() + MAX_DELAY;
        loop {
            batch.add(&entry.labels, entry.timestamp, &entry.line, &entry.metadata);
            if batch.is_full() || Instant::now() >= deadline {
                break;
            }
            let Ok(Some(next)) = timeout_at(deadline, entries.recv()).await else { break };
            entry = next;
        }
        totals.rows += batch.rows;
        match client.push(PushFormat::Protobuf, batch.take_body()?).await.map_err(Failure::from) {
            // The server has stored the valid lines of this push.
            Err(Failure::Usage(reason)) => {
                note(format_args!("refused: {reason}"));
                totals.refused_pushes += 1;
            }
            result => result?,
        }
    }
}

/// Ends early if the receiver is gone, and nobody reads the copy.
fn read_all(args: &PushArgs, sender: &Sender<Entry>) -> Result<(), Failure> {
    let max_bytes = if args.exported { MAX_RECORD_BYTES } else { args.max_line_size.as_u64().max(1) };
    let mut last_time = Timestamp::MIN;
    let mut tees = args.tee;
    for file in &args.files {
        let mut labels = LabelSet::from_iter(args.labels.clone());
        if !args.exported && file != Path::new("-") {
            labels.entry("filename".to_owned()).or_insert_with(|| file.display().to_string());
        }
        let labels = Arc::new(labels);
        let mut input = open_input(file)?;
        for number in 1_u64.. {
            let failed =
                |problem: &dyn std::fmt::Display| Failure::input(file, format!("line {number}: {problem}"));
            let Some(mut line) = read_line(&mut input, max_bytes).map_err(|error| failed(&error))? else {
                break;
            };
            // The push goes on if nobody reads the copy.
            tees = tees && std::io::stdout().write_all(&line).is_ok();
            line.pop_if(|byte| *byte == b'\n').and_then(|_| line.pop_if(|byte| *byte == b'\r'));
            let entry = if args.exported {
                exported_entry(&line, &labels)
                    .map_err(|error| failed(&format!("not a line of `larchctl export`: {error}")))?
            } else {
                // The server merges equal lines with equal times.
                last_time = now().max(last_time.plus(Span::from_nanos(1)));
                Entry { labels: Arc::clone(&labels), timestamp: last_time, line, metadata: LabelSet::new() }
            };
            if sender.blocking_send(entry).is_err() && !tees {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// The next line with its line feed, or its next `max_bytes` and the rest of a character. `None` at the end.
fn read_line(input: &mut impl BufRead, max_bytes: u64) -> std::io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    input.by_ref().take(max_bytes).read_until(b'\n', &mut line)?;
    // A character has at most three more bytes, and then a line feed may follow.
    for _ in 0..4 {
        if line.last().is_none_or(|byte| *byte == b'\n') {
            break;
        }
        let Some(&next @ (b'\n' | 0x80..=0xbf)) = input.fill_buf()?.first() else { break };
        line.push(next);
        input.consume(1);
    }
    Ok((!line.is_empty()).then_some(line))
}

fn exported_entry(text: &[u8], added_labels: &LabelSet) -> Result<Entry, String> {
    let record: Record<'_> = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    let mut labels = record.labels.into_owned();
    let mut metadata = record.metadata.into_owned();
    labels.extend(added_labels.clone());
    // The server detects it again. As pushed metadata, it would make the row differ from its original.
    metadata.remove("detected_level");
    let timestamp = crate::times::parse_time(&record.timestamp)?;
    Ok(Entry { labels: Arc::new(labels), timestamp, line: record.line.into_owned().into_bytes(), metadata })
}

pub(crate) fn parse_label(text: &str) -> Result<(String, String), String> {
    let is_name = |name: &str| {
        name.starts_with(|first: char| !first.is_ascii_digit())
            && name.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
    };
    match text.split_once('=') {
        Some((name, value)) if is_name(name) && !value.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("write a label as app=shop. Its name may have letters, digits and _".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_split_between_characters() {
        let mut input = "abcd\nabc€d\n\nend".as_bytes();
        let lines = std::iter::from_fn(|| read_line(&mut input, 4).unwrap())
            .map(|line| String::from_utf8(line).unwrap());
        assert_eq!(Vec::from_iter(lines), ["abcd\n", "abc€", "d\n", "\n", "end"]);
    }
}
