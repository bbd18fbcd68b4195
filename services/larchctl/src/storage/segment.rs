//! `segment inspect` prints the contents of a segment file; `segment verify` checks all of its data.

use std::fmt::Write;
use std::path::PathBuf;

use bytes::Bytes;
use clap::{Args, Subcommand};
use larch_segment::{Inspection, Segment, inspect, verify};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::report::{Report, ReportArgs};

/// Examine the file of one segment
#[derive(Debug, Subcommand)]
pub(crate) enum SegmentCommand {
    /// Show the origin of a segment, its totals and the sizes of its sections
    #[command(after_help = "Examples:\n  larchctl segment inspect 01KWEZ4N00A3F8R2T6V9X1Y5ZB.seg -o json")]
    Inspect(SegmentArgs),
    /// Read all data of a segment, and exit with 1 if it is damaged
    #[command(after_help = "Examples:\n  larchctl segment verify 01KWEZ4N00A3F8R2T6V9X1Y5ZB.seg")]
    Verify(SegmentArgs),
}

#[derive(Debug, Args)]
pub(crate) struct SegmentArgs {
    /// A segment from the store or from the disk of an ingester
    file: PathBuf,
    #[command(flatten)]
    report: ReportArgs,
}

impl SegmentCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let (Self::Inspect(SegmentArgs { file, report }) | Self::Verify(SegmentArgs { file, report })) =
            &self;
        let object = Bytes::from(std::fs::read(file).map_err(|error| Failure::input(file, error))?);
        let file = file.display();
        let damaged = |error: &dyn std::error::Error| Failure::Command(format!("{file}: {error}"));
        let (segment, verdict) = match self {
            Self::Inspect(_) => {
                (Segment::open(&object, object.len() as u64).map_err(|error| damaged(&error))?, None)
            }
            Self::Verify(_) => {
                let segment = verify(&object).map_err(|error| damaged(&error))?;
                let verdict = format!("{file}: good: {}", summary(&segment));
                (segment, Some(verdict))
            }
        };
        let inspection = inspect(&segment);
        let text = verdict.unwrap_or_else(|| as_text(&inspection));
        Report { text, json: as_json(&inspection), is_good: true }.print(*report)
    }
}

fn summary(segment: &Segment) -> String {
    let totals = segment.totals();
    format!("{} rows of {} streams in {} chunks", totals.rows, totals.streams, totals.chunks)
}

fn as_text(inspection: &Inspection) -> String {
    let Inspection { provenance, totals, object_bytes, tail_bytes, sizes } = inspection;
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        // Writing to a string does not fail.
        writeln!(text, "{name:12} {value}").unwrap_or_default();
    };
    line("segment", provenance.id.to_string());
    line("uploader", provenance.uploader.to_string());
    line("merged from", format!("{} segments", provenance.inputs.len()));
    line("siblings", provenance.siblings.len().to_string());
    line("deletes", provenance.applied_deletes.len().to_string());
    line("times", format!("{} to {}", totals.first_time, totals.last_time));
    line("rows", totals.rows.to_string());
    line("streams", totals.streams.to_string());
    line("chunks", totals.chunks.to_string());
    line("raw bytes", totals.raw_bytes.to_string());
    line("bytes", format!("{object_bytes}, of which the tail is {tail_bytes}"));
    for size in sizes {
        let name = size.section.map_or("unknown", |section| section.name());
        let share = 100.0 * size.bytes as f64 / (*object_bytes).max(1) as f64;
        let pages = if size.pages == 0 { String::new() } else { format!(" in {} pages", size.pages) };
        line("", format!("{name:14} {:>12} {share:>6.2} %{pages}", size.bytes));
    }
    text
}

fn as_json(inspection: &Inspection) -> Value {
    let Inspection { provenance, totals, object_bytes, tail_bytes, sizes } = inspection;
    let texts = |ids: &mut dyn Iterator<Item = String>| ids.collect::<Vec<String>>();
    let mut sections = Vec::new();
    for size in sizes {
        let name = size.section.map_or("unknown", |section| section.name());
        sections.push(json!({ "name": name, "pages": size.pages, "bytes": size.bytes }));
    }
    json!({
        "segment": provenance.id.to_string(),
        "uploader": provenance.uploader.to_string(),
        "inputs": texts(&mut provenance.inputs.iter().map(ToString::to_string)),
        "siblings": texts(&mut provenance.siblings.iter().map(ToString::to_string)),
        "deletes": texts(&mut provenance.applied_deletes.iter().map(ToString::to_string)),
        "first_time": totals.first_time.to_string(),
        "last_time": totals.last_time.to_string(),
        "rows": totals.rows,
        "streams": totals.streams,
        "chunks": totals.chunks,
        "raw_bytes": totals.raw_bytes,
        "bytes": object_bytes,
        "tail_bytes": tail_bytes,
        "sections": sections,
    })
}
