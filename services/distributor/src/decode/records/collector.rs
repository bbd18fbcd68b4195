//! Numbers the records of a request and sorts them into streams.

use std::borrow::Cow;
use std::collections::HashMap;

use bytes::Bytes;
use larch_ingest_rules::IngestRules;
use larch_types::Timestamp;

use super::object::{JsonMember, find, text_of};
use super::options::{LabelField, RecordOptions};
use super::time::{TimeReader, separate_repetitions};
use crate::decode::{Allowance, DecodeError};
use crate::pushed::{PushedEntry, PushedLabels, PushedPair, PushedStream, PushedTime};

/// The label for Elasticsearch's index.
const INDEX: &str = "index";
/// The metadata for Elasticsearch's `_id`. It keeps equal documents with different ids distinct.
pub(super) const DOCUMENT_ID: &str = "document_id";
/// The metadata that keeps equal records of different requests distinct.
pub(super) const PUSH_ID: &str = "larch_push";

#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordContext<'c> {
    pub(crate) options: &'c RecordOptions,
    pub(crate) now: Timestamp,
    /// Whether the tenant may push structured metadata.
    pub(crate) allows_metadata: bool,
    pub(crate) rules: Option<&'c IngestRules>,
}

/// A record that cannot be decoded.
#[derive(Debug)]
pub(crate) struct InvalidRecord {
    /// Its place in the request, from 0.
    pub(crate) record: Option<u32>,
    pub(crate) bytes: usize,
    pub(crate) reason: String,
}

/// A decoded record.
pub(super) struct Row {
    /// `None` for the time of arrival.
    pub(super) time: Option<PushedTime>,
    pub(super) line: Bytes,
    pub(super) metadata: Vec<PushedPair>,
}

pub(super) struct Collector<'c> {
    body: &'c Bytes,
    pub(super) context: RecordContext<'c>,
    pub(super) allowance: &'c Allowance<'c>,
    pub(super) times: TimeReader,
    /// Without those that would reveal a hidden value under another name.
    label_fields: Vec<&'c LabelField>,
    streams: Vec<PushedStream>,
    /// Index of the stream for each key.
    places: HashMap<String, usize>,
    /// The values of a record's label fields and its index, separated by NUL, which JSON cannot contain.
    key: String,
    /// The key and the stream of the previous record, which most records share.
    previous: Option<(String, usize)>,
    invalid: Vec<InvalidRecord>,
    records: u32,
    has_untimed: bool,
}

impl<'c> Collector<'c> {
    pub(super) fn new(body: &'c Bytes, context: RecordContext<'c>, allowance: &'c Allowance<'c>) -> Self {
        let reveals = |wanted: &LabelField| {
            context.rules.is_some_and(|rules| rules.misses_copy(&wanted.field, &wanted.label))
        };
        Self {
            body,
            context,
            allowance,
            times: TimeReader::new(context.options.time_offset),
            label_fields: context.options.label_fields.iter().filter(|wanted| !reveals(wanted)).collect(),
            streams: Vec::new(),
            places: HashMap::new(),
            key: String::new(),
            previous: None,
            invalid: Vec::new(),
            records: 0,
            has_untimed: false,
        }
    }

    /// Borrowed text must be a part of the body, and is not copied.
    pub(super) fn share(&self, text: Cow<'_, str>) -> Result<Bytes, DecodeError> {
        match text {
            Cow::Borrowed(part) => Ok(self.body.slice_ref(part.as_bytes())),
            Cow::Owned(copy) => self.allowance.take_copies(0, copy.len()).map(|()| copy.into()),
        }
    }

    /// Adds the next record. `fields` and `index` give its labels.
    pub(super) fn add(
        &mut self,
        row: Row,
        fields: &[JsonMember<'_>],
        index: &str,
    ) -> Result<(), DecodeError> {
        self.allowance.take_one()?;
        let place = self.find_stream(fields, index)?;
        let Row { time, line, mut metadata } = row;
        // The time of arrival is unique already.
        if let Some(id) = &self.context.options.push_id
            && time.is_some()
            && metadata.iter().all(|pair| pair.name != DOCUMENT_ID)
        {
            self.allowance.take_copies(1, 0)?;
            metadata.push(PushedPair { name: Bytes::from_static(PUSH_ID.as_bytes()), value: id.clone() });
        }
        let time = time.unwrap_or(PushedTime::MISSING);
        self.has_untimed |= time == PushedTime::MISSING;
        self.streams[place].entries.push(PushedEntry { time, line, metadata, record: self.records });
        self.records += 1;
        Ok(())
    }

    /// Reports the next record, which has this size.
    pub(super) fn refuse(&mut self, bytes: usize, reason: &dyn ToString) -> Result<(), DecodeError> {
        self.allowance.take_one()?;
        self.invalid.push(InvalidRecord { record: Some(self.records), bytes, reason: reason.to_string() });
        self.records += 1;
        Ok(())
    }

    pub(super) fn finish(mut self) -> (Vec<PushedStream>, Vec<InvalidRecord>) {
        let RecordContext { options, now, .. } = self.context;
        if self.has_untimed {
            let first = options.arrivals.reserve(now, self.records);
            let entries = self.streams.iter_mut().flat_map(|stream| &mut stream.entries);
            for entry in entries.filter(|entry| entry.time == PushedTime::MISSING) {
                entry.time = PushedTime::from_nanos(first.saturating_add(entry.record.into()));
            }
        }
        for stream in &mut self.streams {
            separate_repetitions(&mut stream.entries);
        }
        (self.streams, self.invalid)
    }

    fn find_stream(&mut self, fields: &[JsonMember<'_>], index: &str) -> Result<usize, DecodeError> {
        self.write_key(fields, index);
        if let Some((_, place)) = self.previous.as_ref().filter(|(key, _)| *key == self.key) {
            return Ok(*place);
        }
        let place = self.stream_of_key()?;
        let previous = self.previous.get_or_insert_default();
        std::mem::swap(&mut previous.0, &mut self.key);
        previous.1 = place;
        Ok(place)
    }

    fn write_key(&mut self, fields: &[JsonMember<'_>], index: &str) {
        self.key.clear();
        let rules = self.context.rules;
        let mut filled_label = "";
        for wanted in &self.label_fields {
            // Alternatives for one label follow each other.
            if wanted.label != filled_label
                && let Some(value) = find(fields, &wanted.field)
                && !value.starts_with(['{', '['])
                && value != "\"\""
                && !rules
                    .is_some_and(|rules| rules.hides_by_neighbour(&wanted.field, |name| find(fields, name)))
            {
                self.key.push_str(&value[..value.floor_char_boundary(MAX_VALUE_BYTES)]);
                filled_label = &wanted.label;
            }
            self.key.push('\0');
        }
        self.key.push_str(index);
    }

    fn stream_of_key(&mut self) -> Result<usize, DecodeError> {
        if let Some(place) = self.places.get(&self.key) {
            return Ok(*place);
        }
        let labels = self.labels_of_key();
        let bytes: usize = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
        self.allowance.take_copies(1 + labels.len(), bytes + self.key.len())?;
        self.places.insert(self.key.clone(), self.streams.len());
        self.streams.push(PushedStream { labels: PushedLabels::Pairs(labels), entries: Vec::new() });
        Ok(self.streams.len() - 1)
    }

    fn labels_of_key(&self) -> Vec<(String, String)> {
        let mut labels = self.context.options.labels.clone();
        let label_fields = &self.label_fields;
        let mut add = |name: &str, value: Cow<'_, str>| {
            if !value.is_empty() && labels.iter().all(|(known, _)| known != name) {
                labels.push((name.to_owned(), value.into_owned()));
            }
        };
        let mut values = self.key.splitn(label_fields.len() + 1, '\0');
        let of_fields: Vec<&str> = values.by_ref().take(label_fields.len()).collect();
        add(INDEX, values.next().unwrap_or_default().into());
        for (wanted, value) in label_fields.iter().zip(of_fields) {
            add(&wanted.label, text_of(value));
        }
        labels
    }
}

/// Longer values of labels are cut. That is 32 times the default limit, which then refuses only their own records.
const MAX_VALUE_BYTES: usize = 64 << 10;
