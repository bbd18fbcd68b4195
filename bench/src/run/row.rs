//! Generated rows, and their encoding as a push.

use std::collections::BTreeMap;

use prost::encoding::{bytes, string, uint64};

use crate::Result;
use crate::bodies::{DAY_SECONDS, NANOS_PER_SECOND, START_SECONDS};

pub(super) const HOUR_SECONDS: u64 = 3600;

pub(super) type Pairs = Vec<(&'static str, String)>;

#[derive(Default)]
pub(super) struct Row {
    /// Nanoseconds since 1970.
    pub(super) time: u64,
    pub(super) labels: Pairs,
    pub(super) line: String,
    pub(super) metadata: Pairs,
    /// Values that the generator has put into the line, by the names that a parser gives them. They are not pushed.
    pub(super) fields: Pairs,
    /// The level that the server must detect. Empty if no query returns it.
    pub(super) level: &'static str,
    /// A value in the line that few other lines have.
    pub(super) rare_value: Option<String>,
}

impl Row {
    /// The value of a label, of metadata or of a field.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        if name == "detected_level" {
            return Some(self.level);
        }
        find(&self.labels, name).or_else(|| find(&self.metadata, name)).or_else(|| find(&self.fields, name))
    }

    pub(super) fn number(&self, name: &str) -> Option<f64> {
        self.get(name)?.parse().ok()
    }

    /// Bytes of the line and its metadata.
    pub(super) fn size(&self) -> usize {
        self.line.len() + self.metadata.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>()
    }

    /// Records a field, and returns its value for the line.
    pub(super) fn field(&mut self, name: &'static str, value: impl ToString) -> String {
        let value = value.to_string();
        self.fields.push((name, value.clone()));
        value
    }

    /// The day of October 2026.
    pub(super) fn day(&self) -> u64 {
        1 + (self.time / NANOS_PER_SECOND - START_SECONDS) / DAY_SECONDS
    }

    /// For example `09:30:05`.
    pub(super) fn clock(&self) -> String {
        let seconds = self.time / NANOS_PER_SECOND % DAY_SECONDS;
        format!("{:02}:{:02}:{:02}", seconds / HOUR_SECONDS, seconds / 60 % 60, seconds % 60)
    }

    /// For example `2026-10-01T09:30:05.250`, with the separator `T` and three digits.
    pub(super) fn date_time(&self, separator: char, digits: usize) -> String {
        let fraction = self.time % NANOS_PER_SECOND / 10_u64.pow(9 - digits as u32);
        format!("2026-10-{:02}{separator}{}.{fraction:0digits$}", self.day(), self.clock())
    }
}

pub(super) fn find<'a>(pairs: &'a Pairs, name: &str) -> Option<&'a str> {
    pairs.iter().find(|(own, _)| *own == name).map(|(_, value)| value.as_str())
}

/// Encodes rows as protobuf in a snappy block. No label needs escapes.
pub(super) fn encode(rows: &[Row]) -> Result<Vec<u8>> {
    let mut streams: BTreeMap<&Pairs, Vec<u8>> = BTreeMap::new();
    let mut entry = Vec::<u8>::new();
    let mut part = Vec::<u8>::new();
    for row in rows {
        entry.clear();
        part.clear();
        uint64::encode(1, &(row.time / NANOS_PER_SECOND), &mut part);
        uint64::encode(2, &(row.time % NANOS_PER_SECOND), &mut part);
        bytes::encode(1, &part, &mut entry);
        string::encode(2, &row.line, &mut entry);
        for (name, value) in &row.metadata {
            part.clear();
            string::encode(1, &(*name).to_owned(), &mut part);
            string::encode(2, value, &mut part);
            bytes::encode(3, &part, &mut entry);
        }
        bytes::encode(2, &entry, streams.entry(&row.labels).or_default());
    }
    let mut push = Vec::<u8>::new();
    for (labels, entries) in streams {
        let labels: Vec<String> = labels.iter().map(|(name, value)| format!("{name}=\"{value}\"")).collect();
        part.clear();
        string::encode(1, &format!("{{{}}}", labels.join(", ")), &mut part);
        part.extend(entries);
        bytes::encode(1, &part, &mut push);
    }
    Ok(snap::raw::Encoder::new().compress_vec(&push)?)
}
