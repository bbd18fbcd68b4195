//! Parameters of a live tail, and the frames of its websocket.

use std::sync::Arc;

use larch_logql::{
    Expr, LabelSet, LineFilter, LineOp, LineOperand, LogExpr, LogRow, ParseError, Stage, check_stages,
    parse_log,
};
use larch_routes::queries::TAIL_DELAY;
use larch_types::{ErrorKind, Span, Timestamp};

use crate::answer::{Escaping, number, object, string, string_array};
use crate::request::{EncodingFlags, Form, ParamError, limit, number_or, timestamp_or};

/// Maximum number of entries per frame, as in Loki.
pub const MAX_TAIL_FRAME_ENTRIES: usize = 100;

const DEFAULT_SINCE: Span = Span::from_hours(1);
/// In seconds.
const MAX_DELAY: i64 = TAIL_DELAY.max as i64;

/// Parameters of `tail`.
#[derive(Debug, Clone, PartialEq)]
pub struct TailRequest {
    /// Includes the old parameter `regexp` as a line filter.
    pub query: LogExpr,
    /// Delay before rows are sent, so that late rows can be sorted in.
    pub delay: Span,
    /// Maximum number of existing rows to send first.
    pub limit: u32,
    /// Start time of these rows.
    pub start: Timestamp,
}

/// Reasons to refuse the parameters, with Loki's texts.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum InvalidTail {
    #[error(transparent)]
    Query(#[from] ParseError),
    #[error(transparent)]
    Param(#[from] ParamError),
    #[error("delay_for can't be greater than {MAX_DELAY}")]
    Delay,
}

impl InvalidTail {
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::Invalid
    }
}

impl TailRequest {
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, InvalidTail> {
        let mut query = parse_log(form.get("query"))?;
        if !form.get("regexp").is_empty() {
            let operands = vec![LineOperand::Text(form.get("regexp").into())];
            query.pipeline.push(Stage::LineFilter(LineFilter { op: LineOp::Regex, operands }));
        }
        check_stages(&Expr::Log(query.clone()))?;
        let limit = limit(form.get("limit"))?;
        let start = timestamp_or(form.get("start"), now.minus(DEFAULT_SINCE)).map_err(ParamError::Start)?;
        let delay = number_or(form.get("delay_for"), 0)?;
        if !(0..=MAX_DELAY).contains(&delay) {
            return Err(InvalidTail::Delay);
        }
        Ok(Self { query, delay: Span::from_secs(delay), limit, start })
    }
}

/// Parses any bytes as a query string, for fuzzing.
pub fn fuzz_tail_request(bytes: &[u8]) -> bool {
    let form = Form::parse(&[], &String::from_utf8_lossy(bytes));
    form.is_ok_and(|form| TailRequest::read(&form, Timestamp::EPOCH).is_ok())
}

/// Format of frames.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TailShape {
    Current(EncodingFlags),
    /// Format of `/api/prom/tail`.
    Legacy,
}

/// A row that was dropped because the client reads too slowly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DroppedEntry {
    pub timestamp: Timestamp,
    /// Labels of its stream.
    pub labels: Arc<LabelSet>,
}

impl TailShape {
    /// Writes a frame of at most [`MAX_TAIL_FRAME_ENTRIES`] rows.
    pub fn frame(&self, rows: &[LogRow], dropped: &[DroppedEntry]) -> String {
        let mut out = Vec::from(b"{\"streams\":[");
        for (index, row) in rows.iter().enumerate() {
            separate(&mut out, index);
            match self {
                Self::Current(flags) => push_row(&mut out, row, flags.categorizes()),
                Self::Legacy => push_legacy_row(&mut out, row),
            }
        }
        out.push(b']');
        match self {
            Self::Current(flags) => {
                push_dropped(&mut out, dropped);
                if !flags.as_slice().is_empty() {
                    out.extend_from_slice(b",\"encodingFlags\":");
                    string_array(&mut out, flags.as_slice());
                }
            }
            Self::Legacy => push_legacy_dropped(&mut out, dropped),
        }
        out.push(b'}');
        // `out` is always valid UTF-8.
        String::from_utf8(out).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
    }
}

fn separate(out: &mut Vec<u8>, index: usize) {
    if index > 0 {
        out.push(b',');
    }
}

/// Writes a row as a stream with one entry.
fn push_row(out: &mut Vec<u8>, row: &LogRow, is_categorized: bool) {
    out.extend_from_slice(b"{\"stream\":");
    if is_categorized {
        push_labels(out, &row.labels.stream);
    } else {
        push_labels(out, &row.labels.all());
    }
    out.extend_from_slice(b",\"values\":[[\"");
    number(out, row.timestamp.nanos());
    out.extend_from_slice(b"\",");
    string(out, &row.line, Escaping::Html);
    if is_categorized {
        push_categories(out, row);
    }
    out.extend_from_slice(b"]]}");
}

fn push_categories(out: &mut Vec<u8>, row: &LogRow) {
    out.extend_from_slice(b",{");
    let mut count = 0;
    for (name, set) in [("structuredMetadata", &row.labels.metadata), ("parsed", &row.labels.parsed)] {
        if set.is_empty() {
            continue;
        }
        separate(out, count);
        count += 1;
        string(out, name.as_bytes(), Escaping::Plain);
        out.push(b':');
        push_labels(out, set);
    }
    out.push(b'}');
}

fn push_labels(out: &mut Vec<u8>, labels: &LabelSet) {
    object(out, labels.iter().map(|label| (&*label.name, &*label.value)), Escaping::Plain);
}

/// Writes the key only if rows were dropped.
fn push_dropped(out: &mut Vec<u8>, dropped: &[DroppedEntry]) {
    if dropped.is_empty() {
        return;
    }
    out.extend_from_slice(b",\"dropped_entries\":[");
    for (index, entry) in dropped.iter().enumerate() {
        separate(out, index);
        out.extend_from_slice(b"{\"timestamp\":\"");
        number(out, entry.timestamp.nanos());
        out.extend_from_slice(b"\",\"labels\":");
        push_labels(out, &entry.labels);
        out.push(b'}');
    }
    out.push(b']');
}

fn push_legacy_row(out: &mut Vec<u8>, row: &LogRow) {
    out.extend_from_slice(b"{\"labels\":");
    string(out, row.labels.all().to_string().as_bytes(), Escaping::Plain);
    out.extend_from_slice(b",\"entries\":[{\"ts\":\"");
    number(out, row.timestamp);
    out.extend_from_slice(b"\",\"line\":");
    string(out, &row.line, Escaping::Html);
    out.extend_from_slice(b"}]}");
}

fn push_legacy_dropped(out: &mut Vec<u8>, dropped: &[DroppedEntry]) {
    out.extend_from_slice(b",\"dropped_entries\":");
    if dropped.is_empty() {
        out.extend_from_slice(b"null");
        return;
    }
    out.push(b'[');
    for (index, entry) in dropped.iter().enumerate() {
        separate(out, index);
        out.extend_from_slice(b"{\"Timestamp\":\"");
        number(out, entry.timestamp);
        out.extend_from_slice(b"\",\"Labels\":");
        string(out, entry.labels.to_string().as_bytes(), Escaping::Plain);
        out.push(b'}');
    }
    out.push(b']');
}

#[cfg(test)]
mod tests;
