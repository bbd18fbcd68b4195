//! Contents of an arena between two freezes: sorted chunks, and a head that collects new rows.

use std::sync::Arc;

use larch_types::{PushStamp, Timestamp};

use crate::batch::{Batch, RowView, read_extras};
use crate::format::MAX_CHUNK_ROWS;
use crate::hash_index::HashIndex;
use crate::memory::budget::{ArenaBudget, ArenaLimits, ArenaUsage};
use crate::memory::push::{ApplyOutcome, PushPart};
use crate::memory::snapshot::Snapshot;
use crate::memory::sorted_chunk::SortedChunk;
use crate::page::stamps::RowStamp;
use crate::reader::chunk::Chunk;
use crate::row::{Row, RowIdentity};
use crate::streams::SharedStreams;

/// The head is closed at this size, which equals the size of chunks in segments.
const HEAD_BYTES: usize = 1 << 20;

/// Maximum number of rows. They are numbered with 32 bits, and the hash index reserves one value. The memory
/// limits apply long before.
const MAX_ROWS: u32 = u32::MAX - 1;

#[derive(Default)]
pub(crate) struct Generation {
    pub(crate) streams: Arc<SharedStreams>,
    /// Sorted chunks, each with the number of its first row.
    sorted: Vec<(u32, SortedChunk)>,
    /// Rows that arrived after the last sorted chunk, in order of arrival.
    head: Batch,
    /// Number of sorted rows.
    head_start: u32,
    identities: HashIndex,
    raw_bytes: usize,
    times: Option<(Timestamp, Timestamp)>,
    /// The head as a readable chunk, until the next row arrives.
    head_chunk: Option<Arc<Chunk>>,
}

impl Generation {
    pub(crate) fn rows(&self) -> u32 {
        self.head_start + self.head.len() as u32
    }

    pub(crate) fn budget(&self, limits: ArenaLimits) -> ArenaBudget {
        ArenaBudget::of(limits, self.rows() as usize, self.raw_bytes, &self.streams.read())
    }

    /// Adds the rows of a part with checked labels. `identities` belong to its rows.
    pub(crate) fn apply(&mut self, part: &PushPart<'_>, identities: &[RowIdentity]) -> ApplyOutcome {
        let mut pushed = ApplyOutcome::default();
        let stream = self.stream_of(part);
        self.identities.prefetch(identities.iter().map(|identity| identity.0));
        for (index, (row, identity)) in part.rows.iter().zip(identities).enumerate() {
            let stamp = stamp_of(part.stamp, part.first_index, index);
            if row.check().is_err() || self.rows() == MAX_ROWS {
                pushed.unfit += 1;
            } else if self.push(stream, row, *identity, stamp) {
                pushed.rows += 1;
            } else {
                pushed.duplicates += 1;
                pushed.duplicate_bytes += row.line.len();
                pushed.duplicate_metadata_bytes += row.raw_bytes() - row.line.len();
            }
        }
        pushed
    }

    fn stream_of(&self, part: &PushPart<'_>) -> u32 {
        let known = self.streams.read().find(part.id);
        known.unwrap_or_else(|| self.streams.write().add(part.id, part.labels))
    }

    /// Adds a row. Returns false if it is a duplicate.
    fn push(&mut self, stream: u32, row: &Row<'_>, identity: RowIdentity, stamp: RowStamp) -> bool {
        if let Some(known) = self.find(stream, row, identity) {
            self.keep_smaller_stamp(known, stamp);
            return false;
        }
        self.identities.insert(identity.0, self.rows());
        self.head.push(stream, row, identity, Some(stamp));
        self.head_chunk = None;
        self.raw_bytes += row.raw_bytes();
        let (first, last) = self.times.unwrap_or((row.timestamp, row.timestamp));
        self.times = Some((first.min(row.timestamp), last.max(row.timestamp)));
        if self.head.buffer_bytes() >= HEAD_BYTES || self.head.len() >= MAX_CHUNK_ROWS {
            self.close_head();
        }
        true
    }

    fn find(&self, stream: u32, row: &Row<'_>, identity: RowIdentity) -> Option<u32> {
        self.identities.find(identity.0, |number| {
            let known = self.row(number);
            known.stream == stream && known.identity == identity && known.is_same_row(row)
        })
    }

    fn row(&self, number: u32) -> RowView<'_> {
        match number.checked_sub(self.head_start) {
            Some(row) => self.head.row(row as usize),
            None => {
                let (start, sorted) = &self.sorted[self.sorted_chunk_of(number)];
                sorted.row_by_arrival((number - start) as usize)
            }
        }
    }

    /// Index of the sorted chunk that contains the row.
    fn sorted_chunk_of(&self, number: u32) -> usize {
        self.sorted.partition_point(|(start, _)| *start <= number) - 1
    }

    /// Of duplicates, the row with the smallest stamp is kept.
    fn keep_smaller_stamp(&mut self, number: u32, stamp: RowStamp) {
        if self.row(number).stamp.is_some_and(|known| known <= stamp) {
            return;
        }
        match number.checked_sub(self.head_start) {
            Some(row) => {
                self.head.set_stamp(row as usize, stamp);
                self.head_chunk = None;
            }
            None => {
                let place = self.sorted_chunk_of(number);
                let (start, sorted) = &mut self.sorted[place];
                sorted.set_stamp((number - *start) as usize, stamp);
            }
        }
    }

    fn close_head(&mut self) {
        if self.head.is_empty() {
            return;
        }
        self.sorted.push((self.head_start, SortedChunk::new(&self.head)));
        self.head_start += self.head.len() as u32;
        self.head.clear();
        self.head_chunk = None;
    }

    pub(crate) fn snapshot(&mut self) -> Snapshot {
        let readable =
            |(_, sorted): &mut (u32, SortedChunk)| Arc::clone(sorted.apply_stamp_overrides().chunk());
        let mut chunks: Vec<Arc<Chunk>> = self.sorted.iter_mut().map(readable).collect();
        if !self.head.is_empty() {
            let make = || Arc::clone(SortedChunk::new(&self.head).chunk());
            let head = self.head_chunk.get_or_insert_with(make);
            chunks.push(Arc::clone(head));
        }
        Snapshot::new(Arc::clone(&self.streams), chunks)
    }

    /// Closes the head and returns the rows of all chunks.
    pub(crate) fn into_batches(mut self) -> Vec<Arc<Batch>> {
        self.close_head();

        self.sorted.iter_mut().map(|(_, sorted)| Arc::clone(sorted.apply_stamp_overrides().batch())).collect()
    }

    pub(crate) fn usage(&self) -> ArenaUsage {
        let streams = self.streams.read();
        let sorted: usize = self.sorted.iter().map(|(_, sorted)| sorted.memory_bytes()).sum();
        let rows = sorted + self.head.memory_bytes() + self.identities.memory_bytes();
        ArenaUsage {
            rows: u64::from(self.rows()),
            raw_bytes: self.raw_bytes,
            streams: streams.len(),
            stream_bytes: streams.memory_bytes(),
            memory_bytes: rows + streams.memory_bytes(),
            times: self.times,
        }
    }
}

impl RowView<'_> {
    /// Whether this is `row`, apart from the stream. The level is not part of a row's identity.
    fn is_same_row(&self, row: &Row<'_>) -> bool {
        if self.timestamp != row.timestamp || self.line != row.line {
            return false;
        }
        let mut metadata = Vec::new();
        read_extras(self.extras, &mut metadata);
        metadata == row.metadata
    }
}

/// Stamp of a row in a part of a push.
const fn stamp_of(stamp: PushStamp, first_index: u32, row: usize) -> RowStamp {
    RowStamp { stamp, index: first_index.saturating_add(row as u32) }
}
