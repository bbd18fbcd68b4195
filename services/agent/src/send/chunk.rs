//! Rows in the protobuf encoding of Loki's pushes. A row is encoded once, and a push only concatenates chunks.
//!
//! ```text
//! Push   { 1: repeated Stream }
//! Stream { 1: labels, 2: repeated Entry }
//! Entry  { 1: { 1: seconds, 2: nanos }, 2: line, 3: repeated { 1: name, 2: value } }
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use larch_pipeline::Stream;
use larch_types::{Monotonic, Timestamp};
use prost::encoding::{decode_varint, encoded_len_varint};

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// Counts the unacknowledged bytes of some steps. Clones share the count.
#[derive(Debug, Clone, Default)]
pub(crate) struct Receipt(Arc<AtomicUsize>);

/// Consecutive rows of one stream.
#[derive(Debug)]
pub(crate) struct Chunk {
    pub(crate) stream: Arc<Stream>,
    /// When the first row was read.
    pub(crate) created: Monotonic,
    pub(crate) rows: u64,
    entries: Vec<u8>,
    receipt: Receipt,
}

impl Receipt {
    pub(crate) fn open_bytes(&self) -> usize {
        self.0.load(Ordering::Acquire)
    }
}

impl Chunk {
    pub(crate) fn new(stream: &Arc<Stream>, created: Monotonic, receipt: &Receipt, capacity: usize) -> Self {
        let stream = Arc::clone(stream);
        let receipt = receipt.clone();
        Self { stream, created, rows: 0, entries: Vec::with_capacity(capacity), receipt }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn push(&mut self, timestamp: Timestamp, line: &[u8], metadata: &[(String, String)]) {
        let seconds = timestamp.nanos().div_euclid(NANOS_PER_SECOND) as u64;
        let nanos = timestamp.nanos().rem_euclid(NANOS_PER_SECOND) as u64;
        let time_bytes = 2 + encoded_len_varint(seconds) + encoded_len_varint(nanos);
        let pair_bytes =
            |(name, value): &(String, String)| field_bytes(name.len()) + field_bytes(value.len());
        let metadata_bytes: usize = metadata.iter().map(|pair| field_bytes(pair_bytes(pair))).sum();

        let out = &mut self.entries;
        begin_field(out, 2, field_bytes(time_bytes) + field_bytes(line.len()) + metadata_bytes);
        begin_field(out, 1, time_bytes);
        for (tag, number) in [(1, seconds), (2, nanos)] {
            out.push(tag << 3);
            write_varint(out, number);
        }
        write_field(out, 2, line);
        for pair in metadata {
            begin_field(out, 3, pair_bytes(pair));
            write_field(out, 1, pair.0.as_bytes());
            write_field(out, 2, pair.1.as_bytes());
        }
        self.rows += 1;
    }

    /// Ends the chunk, and adds it to its receipt.
    pub(crate) fn seal(&mut self) {
        // Queues are bounded by the length of their chunks.
        if self.entries.capacity() > self.entries.len() + self.entries.len() / 4 {
            self.entries.shrink_to_fit();
        }
        self.receipt.0.fetch_add(self.bytes(), Ordering::AcqRel);
    }

    /// Declares that the rows need not be sent again. Dropping a chunk does not, so a stop loses nothing.
    pub(crate) fn settle(self) {
        self.receipt.0.fetch_sub(self.bytes(), Ordering::AcqRel);
    }

    /// Keeps the rows that fit into `max_bytes`, but at least one, and returns the others.
    pub(super) fn split(&mut self, max_bytes: usize) -> Option<Self> {
        let mut end = 0;
        let mut rows = 0;
        while end < self.entries.len() {
            let length = decode_varint(&mut &self.entries[end + 1..]).ok()?;
            let next = end + field_bytes(length as usize);
            if next > max_bytes && rows > 0 {
                let mut rest = Self::new(&self.stream, self.created, &self.receipt, 0);
                rest.entries = self.entries.split_off(end);
                rest.rows = self.rows - rows;
                self.rows = rows;
                self.entries.shrink_to_fit();
                return Some(rest);
            }
            end = next;
            rows += 1;
        }
        None
    }
}

/// Appends a stream to a push.
pub(super) fn write_stream(out: &mut Vec<u8>, labels: &str, chunks: &[Chunk]) {
    begin_field(out, 1, field_bytes(labels.len()) + chunks.iter().map(Chunk::bytes).sum::<usize>());
    write_field(out, 1, labels.as_bytes());
    for chunk in chunks {
        out.extend_from_slice(&chunk.entries);
    }
}

/// Size of a field with this many bytes of content.
fn field_bytes(length: usize) -> usize {
    1 + encoded_len_varint(length as u64) + length
}

fn write_field(out: &mut Vec<u8>, tag: u8, content: &[u8]) {
    begin_field(out, tag, content.len());
    out.extend_from_slice(content);
}

fn begin_field(out: &mut Vec<u8>, tag: u8, length: usize) {
    out.push(tag << 3 | 2);
    write_varint(out, length as u64);
}

fn write_varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}
