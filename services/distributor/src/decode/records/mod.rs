//! Decodes the formats that send single records instead of streams: Seq, Elasticsearch and plain lines.
//!
//! Time and labels come from the fields of each record and from the URL. A bad record is reported with its place in
//! the request, and does not affect the others.

mod bulk;
mod collector;
mod document;
mod lines;
mod object;
mod options;
mod seq;
mod template;
mod time;

use std::borrow::Cow;

use bytes::Bytes;

use super::{Allowance, DecodeError};
use crate::pushed::PushedStream;
pub(crate) use bulk::BulkAction;
use collector::Collector;
pub(crate) use collector::{InvalidRecord, RecordContext};
pub(crate) use options::{LabelField, MAX_FIELDS, RecordOptions};
pub(crate) use time::separate_repetitions;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordFormat {
    /// `{"Events": […]}`.
    SeqEvents,
    /// The Compact Log Event Format of Seq: one event per line.
    Clef,
    /// Elasticsearch's pairs of action and document.
    Bulk,
    /// A single document for Elasticsearch.
    Document,
    /// Text or JSON, with one record per line.
    Lines,
    /// Like `Lines`, or one object or array that spans the body.
    Json,
}

/// A decoded push.
#[derive(Debug, Default)]
pub(crate) struct Decoded {
    pub(crate) streams: Vec<PushedStream>,
    pub(crate) invalid: Vec<InvalidRecord>,
    /// The action of each record of a bulk request.
    pub(crate) actions: Vec<BulkAction>,
}

impl From<Vec<PushedStream>> for Decoded {
    fn from(streams: Vec<PushedStream>) -> Self {
        Self { streams, ..Self::default() }
    }
}

impl Decoded {
    /// For OTLP: reports those of its `records` that have not become rows.
    pub(crate) fn report_invalid_attributes(&mut self, records: usize) {
        let rows: usize = self.streams.iter().map(|stream| stream.entries.len()).sum();
        let invalid =
            |_| InvalidRecord { record: None, bytes: 0, reason: larch_decode::INVALID_ATTRIBUTE.to_owned() };
        self.invalid.extend((rows..records).map(invalid));
    }
}

/// Invalid UTF-8 becomes U+FFFD, which has three bytes.
const MAX_REPLACED_FACTOR: usize = 3;

pub(crate) fn read_records(
    body: &Bytes,
    format: RecordFormat,
    context: RecordContext<'_>,
    allowance: &Allowance<'_>,
) -> Result<Decoded, DecodeError> {
    let Ok(text) = std::str::from_utf8(body) else {
        let invalid: usize = body.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
        allowance.take_copies(0, body.len() + invalid * MAX_REPLACED_FACTOR)?;
        let repaired = Bytes::from(Cow::into_owned(String::from_utf8_lossy(body)));
        return read_records(&repaired, format, context, allowance);
    };
    // Programs on Windows begin with a byte order mark.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut collector = Collector::new(body, context, allowance);
    let mut actions = Vec::new();
    match format {
        RecordFormat::SeqEvents => seq::read_events(text, &mut collector)?,
        RecordFormat::Clef => seq::read_clef(text, &mut collector)?,
        RecordFormat::Bulk => actions = bulk::read_bulk(text, &mut collector)?,
        RecordFormat::Document => bulk::read_document(text, &mut collector)?,
        RecordFormat::Lines => lines::read_lines(text, &mut collector)?,
        RecordFormat::Json => lines::read_json(text, &mut collector)?,
    }
    let (streams, invalid) = collector.finish();
    Ok(Decoded { streams, invalid, actions })
}

#[cfg(test)]
mod tests;
