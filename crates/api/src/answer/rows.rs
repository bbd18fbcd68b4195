//! Answers with a flat list of rows, each with its cursor.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use larch_proto::{EntryBatch, Pair, ResultLabels, RowPlace};

use super::Statistics;
use super::body::{Envelope, JsonBody};
use super::label_text::{object, pairs};
use super::logs::without_replacements;
use super::numbers::whole;
use super::statistics::{Fractions, statistics};
use super::strings::{Escaping, string, string_array};
use crate::cursor::write_cursor;

#[derive(Debug, Clone)]
pub struct PageRow {
    pub place: RowPlace,
    line: Bytes,
    labels: Arc<ResultLabels>,
}

/// A row and its neighbours, oldest first.
#[derive(Debug, Clone)]
pub struct RowContext {
    pub before: Vec<PageRow>,
    pub row: Option<PageRow>,
    pub after: Vec<PageRow>,
}

impl PageRow {
    /// Returns `None` if an entry lacks its place or its labels.
    pub fn of_batch(batch: EntryBatch) -> Option<Vec<Self>> {
        let mut labels = Vec::with_capacity(batch.labels.len());
        for mut one in batch.labels {
            one.stream.iter_mut().for_each(without_replacements);
            labels.push(Arc::new(one));
        }
        let mut rows = Vec::with_capacity(batch.entries.len());
        for (index, entry) in batch.entries.into_iter().enumerate() {
            let labels = Arc::clone(labels.get(entry.labels as usize)?);
            rows.push(Self { place: *batch.places.get(index)?, line: entry.line, labels });
        }
        Some(rows)
    }
}

/// The answer of `/larch/api/v1/rows`.
pub fn row_page(
    rows: Vec<PageRow>,
    next: Option<RowPlace>,
    stats: &Statistics,
    warnings: &[String],
) -> JsonBody {
    let mut begin = Vec::new();
    let streams = write_head(&mut begin, rows.iter(), warnings);
    begin.extend_from_slice(b",\"rows\":[");
    let mut end = b"]".to_vec();
    if let Some(next) = next {
        end.extend_from_slice(b",\"next\":\"");
        write_cursor(&mut end, next);
        end.push(b'"');
    }
    write_end(&mut end, stats);
    let rows = streams.into_iter().zip(rows).collect();
    JsonBody::list(Envelope { begin, end }, rows, |out, (stream, row)| write_row(out, stream, &row))
}

/// The answer of `/larch/api/v1/context`.
pub fn row_context(context: &RowContext, stats: &Statistics, warnings: &[String]) -> JsonBody {
    let RowContext { before, row, after } = context;
    let mut out = Vec::new();
    let mut streams = write_head(&mut out, before.iter().chain(row).chain(after), warnings).into_iter();
    let mut write_rows = |out: &mut Vec<u8>, rows: &[PageRow]| {
        for (index, (row, stream)) in rows.iter().zip(&mut streams).enumerate() {
            out.extend((index > 0).then_some(b','));
            write_row(out, stream, row);
        }
    };
    out.extend_from_slice(b",\"before\":[");
    write_rows(&mut out, before);
    out.extend_from_slice(if row.is_some() { b"],\"row\":" } else { b"]" });
    write_rows(&mut out, row.as_slice());
    out.extend_from_slice(b",\"after\":[");
    write_rows(&mut out, after);
    out.push(b']');
    write_end(&mut out, stats);
    JsonBody::whole(out)
}

/// Writes the answer up to the end of `streams`. Returns the index of each row's stream.
fn write_head<'a>(
    out: &mut Vec<u8>,
    rows: impl Iterator<Item = &'a PageRow>,
    warnings: &[String],
) -> Vec<usize> {
    out.extend_from_slice(b"{\"status\":\"success\",");
    if !warnings.is_empty() {
        out.extend_from_slice(b"\"warnings\":");
        string_array(out, warnings);
        out.push(b',');
    }
    out.extend_from_slice(b"\"data\":{\"streams\":[");
    let mut known: HashMap<&[Pair], usize> = HashMap::new();
    let mut indexes = Vec::new();
    for row in rows {
        let new = known.len();
        let index = *known.entry(&row.labels.stream).or_insert(new);
        if index == new {
            out.extend((new > 0).then_some(b','));
            object(out, pairs(&row.labels.stream), Escaping::Plain);
        }
        indexes.push(index);
    }
    out.push(b']');
    indexes
}

fn write_row(out: &mut Vec<u8>, stream: usize, row: &PageRow) {
    out.extend_from_slice(b"{\"stream\":");
    whole(out, stream);
    out.extend_from_slice(b",\"time\":\"");
    whole(out, row.place.timestamp().nanos());
    out.extend_from_slice(b"\",\"line\":");
    string(out, &row.line, Escaping::Plain);
    for (key, labels) in [(",\"metadata\":", &row.labels.metadata), (",\"parsed\":", &row.labels.parsed)] {
        if !labels.is_empty() {
            out.extend_from_slice(key.as_bytes());
            object(out, pairs(labels), Escaping::Plain);
        }
    }
    out.extend_from_slice(b",\"cursor\":\"");
    write_cursor(out, row.place);
    out.extend_from_slice(b"\"}");
}

fn write_end(out: &mut Vec<u8>, stats: &Statistics) {
    out.extend_from_slice(b",\"stats\":");
    statistics(out, stats, Fractions::SixDigits);
    out.extend_from_slice(b"}}\n");
}
