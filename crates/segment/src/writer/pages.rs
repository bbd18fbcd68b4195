//! Arranges pages in the object. Pages of several chunks are grouped by column, so that one ranged read
//! fetches a column of all of them.
//!
//! ```text
//! times 0 | times 1 | times 2 | streams 0 | streams 1 | streams 2 | ... | wide 0 | wide 1 | wide 2
//! ```

use bytes::Bytes;
use larch_types::Timestamp;

use crate::batch::Batch;
use crate::format::{ChunkEntry, Column, PageEntry};
use crate::line_bytes::LineBytesBuilder;
use crate::metadata_names::NamesBuilder;
use crate::writer::chunk::{self, ChunkEncoder, Page};

/// Encoded size of a group: a good size for one request to an object store.
const GROUP_BYTES: usize = 4 << 20;

pub(super) struct PageWriter {
    /// Final bytes that were not handed out yet. Pages are not copied together, which would double their memory.
    out: Vec<Vec<u8>>,
    /// Length of the object.
    len: u64,
    entries: Vec<ChunkEntry>,
    names: NamesBuilder,
    line_bytes: LineBytesBuilder,
    /// Pages of the open group, with the numbers of their chunks.
    group: Vec<(usize, Page)>,
    group_bytes: usize,
}

impl PageWriter {
    pub(super) fn new(header: Vec<u8>) -> Self {
        Self {
            len: header.len() as u64,
            out: vec![header],
            entries: Vec::new(),
            names: NamesBuilder::default(),
            line_bytes: LineBytesBuilder::default(),
            group: Vec::new(),
            group_bytes: 0,
        }
    }

    pub(super) fn chunks(&self) -> u32 {
        self.entries.len() as u32
    }

    /// Encodes a batch, which must not be empty, as the next chunk.
    pub(super) fn add(&mut self, batch: &Batch, with: ChunkEncoder<'_>) {
        let (first, last) = batch.time_range(0..batch.len());
        let entry = ChunkEntry {
            rows: batch.len() as u32,
            raw_bytes: batch.raw_bytes() as u64,
            first_time: Timestamp::from_nanos(first),
            last_time: Timestamp::from_nanos(last),
            first_stream: batch.stream(0),
            last_stream: batch.stream(batch.len() - 1),
            pages: Vec::new(),
            encoded: Bytes::new(),
        };
        let (pages, names) = chunk::encode(batch, with);
        let mut line_bytes = Vec::new();
        if !names.is_empty() {
            for run in batch.runs() {
                line_bytes.push(run.range().map(|row| batch.line(row).len() as u64).sum::<u64>());
            }
        }
        self.add_encoded(entry, pages, &names, &line_bytes);
    }

    /// Appends the next chunk. Its entry has no pages yet. `line_bytes` is empty unless there are metadata names.
    pub(super) fn add_encoded(
        &mut self,
        entry: ChunkEntry,
        pages: Vec<Page>,
        names: &[Box<str>],
        line_bytes: &[u64],
    ) {
        let chunk = self.entries.len();
        self.entries.push(entry);
        self.names.add_chunk(names);
        self.line_bytes.add_chunk(line_bytes);
        for page in pages {
            self.group_bytes += page.bytes.len();
            self.group.push((chunk, page));
        }
        if self.group_bytes >= GROUP_BYTES {
            self.write_group();
        }
    }

    /// Appends the pages of the open group, sorted by column.
    pub(super) fn write_group(&mut self) {
        let mut group = std::mem::take(&mut self.group);
        self.group_bytes = 0;
        group.sort_by_key(|(_, page)| place_of(page.column));
        for (chunk, page) in group {
            let entry = PageEntry {
                column: page.column,
                offset: self.position(),
                len: page.bytes.len() as u64,
                checksum: page.checksum,
            };
            self.len += entry.len;
            self.out.push(page.bytes);
            self.entries[chunk].pages.push(entry);
        }
    }

    /// Current length of the object.
    pub(super) fn position(&self) -> u64 {
        self.len
    }

    pub(super) fn put(&mut self, bytes: &[u8]) {
        self.len += bytes.len() as u64;
        self.out.push(bytes.to_vec());
    }

    pub(super) fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.out).concat()
    }

    /// Passes complete groups to `put`. A small segment is written in one piece instead.
    pub(super) fn drain<E>(&mut self, put: &mut impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        if self.len >= GROUP_BYTES as u64 {
            self.out.drain(..).try_for_each(|piece| put(&piece))?;
        }
        Ok(())
    }

    /// Returns the directory, the metadata names and the line bytes of all chunks.
    pub(super) fn finish_pages(&mut self) -> (Vec<ChunkEntry>, NamesBuilder, LineBytesBuilder) {
        (
            std::mem::take(&mut self.entries),
            std::mem::take(&mut self.names),
            std::mem::take(&mut self.line_bytes),
        )
    }
}

/// Sort key of columns within a group: small columns first, lines last.
const fn place_of(column: Column) -> u64 {
    match column {
        // Beside the times, with which they are read.
        Column::Lengths => 0,
        Column::Head => Column::Narrow(0).code() - 1,
        other => other.code(),
    }
}
