//! Rows that have left an arena and wait for their flush.
//!
//! *Sealing* encodes them as a segment in memory. They then take a sixth of the memory, and queries read them like
//! stored rows. A flush encodes all parts once more as one segment, because small segments compress badly.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use larch_types::{Day, Timestamp};

use crate::footer::{Provenance, Totals};
use crate::memory::arena::FrozenArena;
use crate::memory::budget::ArenaUsage;
use crate::reader::Segment;
use crate::writer::{Effort, Input, SegmentWriter, WriteError, assemble};

/// Immutable rows. A part has no row twice, but two parts can have the same row. Clones share the rows.
#[derive(Clone)]
pub enum RowPart {
    Plain(Arc<FrozenArena>),
    Sealed(Arc<SealedRows>),
}

/// A segment that exists only in memory.
pub struct SealedRows {
    segment: Segment,
    object: Bytes,
    days: BTreeMap<Day, usize>,
}

/// Parts of one tenant, the oldest first.
#[derive(Clone, Default)]
pub struct RowParts(pub Vec<RowPart>);

impl SealedRows {
    pub const fn segment(&self) -> &Segment {
        &self.segment
    }

    /// All bytes of the segment.
    pub const fn object(&self) -> &Bytes {
        &self.object
    }
}

impl From<FrozenArena> for RowPart {
    fn from(rows: FrozenArena) -> Self {
        Self::Plain(Arc::new(rows))
    }
}

impl RowPart {
    pub fn usage(&self) -> ArenaUsage {
        match self {
            Self::Plain(rows) => *rows.usage(),
            Self::Sealed(rows) => {
                let totals = rows.segment.totals();
                let pages = rows.segment.tail_offset() as usize;
                let index = rows.segment.memory_bytes() as usize;
                ArenaUsage {
                    rows: totals.rows,
                    raw_bytes: totals.raw_bytes as usize,
                    streams: totals.streams as usize,
                    stream_bytes: index,
                    memory_bytes: pages + index,
                    times: Some((totals.first_time, totals.last_time)),
                }
            }
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Plain(one), Self::Plain(other)) => Arc::ptr_eq(one, other),
            (Self::Sealed(one), Self::Sealed(other)) => Arc::ptr_eq(one, other),
            _ => false,
        }
    }
}

impl RowParts {
    /// Sum over all parts. Parts mostly have the same streams, so `streams` is their maximum.
    pub fn usage(&self) -> ArenaUsage {
        let mut total = ArenaUsage::default();
        for usage in self.0.iter().map(RowPart::usage) {
            total.rows += usage.rows;
            total.raw_bytes += usage.raw_bytes;
            total.streams = total.streams.max(usage.streams);
            total.stream_bytes += usage.stream_bytes;
            total.memory_bytes += usage.memory_bytes;
            let ranges = total.times.into_iter().chain(usage.times);
            total.times = ranges.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)));
        }
        total
    }

    /// Number of rows per day, including duplicates.
    pub fn days(&self) -> BTreeMap<Day, usize> {
        let mut total = BTreeMap::new();
        for part in &self.0 {
            let days = match part {
                RowPart::Plain(rows) => &rows.days(),
                RowPart::Sealed(rows) => &rows.days,
            };
            for (day, rows) in days {
                *total.entry(*day).or_insert(0) += rows;
            }
        }
        total
    }

    /// Encodes all rows as one part.
    pub fn seal(&self, provenance: Provenance) -> Result<RowPart, WriteError> {
        let mut pieces = Vec::new();
        let put = |piece: &[u8]| {
            pieces.push(piece.to_vec());
            Ok::<(), WriteError>(())
        };
        self.write(|_| true, SegmentWriter::new(provenance, Effort::Sealed), put)?;
        let object = Bytes::from(pieces.concat());
        let segment = Segment::open(&object, object.len() as u64)?;
        Ok(RowPart::Sealed(Arc::new(SealedRows { segment, object, days: self.days() })))
    }

    /// Replaces the last parts by the result of sealing them. Does nothing if they are not here any more.
    pub fn replace(&mut self, inputs: &Self, sealed: RowPart) {
        let Some(start) = self.0.len().checked_sub(inputs.0.len()) else { return };
        if self.0[start..].iter().zip(&inputs.0).all(|(part, input)| part.is_same(input)) {
            self.0.truncate(start);
            self.0.push(sealed);
        }
    }

    /// Writes one segment with all rows whose timestamps pass. `put` receives the encoded bytes in order; its
    /// first error ends the write.
    pub fn write<E: From<WriteError>>(
        &self,
        passes: impl Fn(Timestamp) -> bool,
        writer: SegmentWriter,
        put: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<Totals, E> {
        let mut plain = Vec::new();
        let mut inputs = Vec::new();
        for part in &self.0 {
            match part {
                RowPart::Plain(rows) => plain.push((rows.streams.read(), &rows.batches)),
                RowPart::Sealed(rows) => inputs.push(Input::of_segment(&rows.segment, &rows.object)?),
            }
        }
        for (streams, batches) in &plain {
            inputs.push(Input::of_batches(streams, batches)?);
        }
        assemble(inputs, passes, writer, put)
    }
}
