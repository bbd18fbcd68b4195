//! A line before, inside and after the stages.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;
use larch_types::{Labels, Timestamp};
use xxhash_rust::xxh3::xxh3_128;

use crate::fields::{Fields, clear_buffer};
use crate::stream::Stream;

/// A source has a stream for each level and output, so rarely more than twenty.
const MAX_CACHED_STREAMS: usize = 256;

/// A line of a source.
#[derive(Debug, Clone, Copy)]
pub struct Line<'a> {
    pub stream: &'a Arc<Stream>,
    /// Without the line break.
    pub text: &'a [u8],
    pub timestamp: Timestamp,
    /// Whether the source recorded the timestamp, as Docker and the journal do.
    pub has_own_timestamp: bool,
    pub metadata: &'a [(String, String)],
    /// An offset or a counter. Sampling hashes it.
    pub position: u64,
    /// The time of reading. A replay passes the same value again.
    pub now: Timestamp,
}

/// A finished entry.
#[derive(Debug, Clone, Copy)]
pub struct Row<'a> {
    pub stream: &'a Arc<Stream>,
    pub text: &'a [u8],
    pub timestamp: Timestamp,
    /// Whether the timestamp is from the source or the text. Several rows may then have the same one.
    pub has_own_timestamp: bool,
    /// Sorted by name, without empty values.
    pub metadata: &'a [(String, String)],
    /// The position of the entry's first line.
    pub position: u64,
}

/// A line while stages change it.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    /// The labels of the source. They are also the first extracted values.
    pub(crate) source: Arc<Stream>,
    pub(crate) labels: Fields,
    pub(crate) extracted: Fields,
    pub(crate) metadata: Fields,
    pub(crate) text: Vec<u8>,
    pub(crate) timestamp: Timestamp,
    pub(crate) has_own_timestamp: bool,
    pub(crate) position: u64,
    pub(crate) now: Timestamp,
}

impl Entry {
    pub(crate) fn empty(source: Arc<Stream>) -> Self {
        Self {
            source,
            labels: Fields::default(),
            extracted: Fields::default(),
            metadata: Fields::default(),
            text: Vec::new(),
            timestamp: Timestamp::EPOCH,
            has_own_timestamp: false,
            position: 0,
            now: Timestamp::EPOCH,
        }
    }

    /// Replaces the content and keeps the buffers.
    pub(crate) fn load(&mut self, line: &Line<'_>) {
        if !Arc::ptr_eq(&self.source, line.stream) {
            self.source = Arc::clone(line.stream);
        }
        self.labels.clear();
        self.extracted.clear();
        self.metadata.clear();
        for (name, value) in line.metadata {
            self.metadata.set(name, value.as_bytes());
        }
        clear_buffer(&mut self.text);
        self.text.extend_from_slice(line.text);
        self.timestamp = line.timestamp;
        self.has_own_timestamp = line.has_own_timestamp;
        self.position = line.position;
        self.now = line.now;
    }

    pub(crate) fn label(&self, name: &str) -> Option<&[u8]> {
        self.labels.get(self.source.labels(), name).filter(|value| !value.is_empty())
    }

    pub(crate) fn all_labels(&self) -> BTreeMap<&str, &[u8]> {
        self.labels.all(self.source.labels())
    }

    /// Identifies the current labels without building them.
    pub(crate) fn labels_id(&self) -> u128 {
        if self.labels.is_empty() {
            self.source.id()
        } else {
            self.source.id() ^ xxh3_128(self.labels.as_bytes())
        }
    }

    /// An extracted value.
    pub(crate) fn value(&self, name: &str) -> Option<&[u8]> {
        self.extracted.get(self.source.labels(), name)
    }

    pub(crate) fn all_values(&self) -> BTreeMap<&str, &[u8]> {
        self.extracted.all(self.source.labels())
    }

    /// The input of a stage: the extracted value that its `source` names, or else the line.
    pub(crate) fn input(&self, source: Option<&str>) -> Option<&[u8]> {
        source.map_or(Some(&self.text), |name| self.value(name))
    }

    pub(crate) fn set_time(&mut self, timestamp: Timestamp) {
        self.timestamp = timestamp;
        self.has_own_timestamp = true;
    }
}

/// The streams that the stages have made from the labels of a source.
#[derive(Debug, Default)]
pub(crate) struct StreamCache(HashMap<u128, Arc<Stream>>);

impl StreamCache {
    pub(crate) fn stream_of<'a>(&'a mut self, entry: &'a Entry) -> &'a Arc<Stream> {
        if entry.labels.is_empty() {
            return &entry.source;
        }
        if self.0.len() > MAX_CACHED_STREAMS {
            self.0.clear();
        }
        self.0.entry(entry.labels_id()).or_insert_with(|| {
            let pairs =
                entry.all_labels().into_iter().map(|(name, value)| (name, String::from_utf8_lossy(value)));
            // The names come from a map, and stages set no empty name.
            Stream::new(Labels::from_pairs(pairs).unwrap_or_default())
        })
    }
}
