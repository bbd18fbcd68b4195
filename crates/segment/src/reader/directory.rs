//! Directory entry of a single chunk. It is enough to read the chunk without the footer of its segment.

use std::borrow::Cow;

use bytes::Bytes;

use crate::error::{Corrupt, Section};
use crate::format::{ChunkEntry, PageEntry, PageRef, read_chunk};
use crate::reader::Columns;
use crate::reader::chunk::{Chunk, ChunkInfo};
use crate::wire::Cursor;

/// Location and size of a chunk and its pages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkDirectory<'a>(Cow<'a, ChunkEntry>);

impl<'a> ChunkDirectory<'a> {
    pub(crate) const fn of(entry: &'a ChunkEntry) -> Self {
        Self(Cow::Borrowed(entry))
    }

    pub(crate) fn entry(&self) -> &ChunkEntry {
        &self.0
    }

    /// The entry as in the directory section.
    pub fn encoded(&self) -> Bytes {
        self.0.encoded.clone()
    }

    pub fn info(&self) -> ChunkInfo {
        ChunkInfo::of_entry(&self.0)
    }

    /// Pages to fetch for these columns.
    pub fn pages(&self, columns: Columns) -> Vec<PageRef> {
        let mut pages = Vec::with_capacity(self.0.pages.len());
        pages.extend(self.all_pages().filter(|page| columns.has(page.column)));
        pages
    }

    pub fn all_pages(&self) -> impl ExactSizeIterator<Item = PageRef> {
        let to_ref = |page: &PageEntry| PageRef {
            column: page.column,
            range: page.offset..page.offset + page.len,
            checksum: None,
        };
        self.0.pages.iter().map(to_ref)
    }

    /// Creates the chunk from fetched pages.
    pub fn chunk(&self, pages: Vec<(PageRef, Bytes)>) -> Chunk {
        Chunk::of_pages(self.info(), self.0.pages.clone(), pages)
    }
}

impl ChunkDirectory<'static> {
    /// Decodes an entry of a segment with `object_len` bytes.
    pub fn decode(bytes: &Bytes, object_len: u64) -> Result<Self, Corrupt> {
        let mut cursor = Cursor::new(bytes, Section::Directory);
        let entry = read_chunk(&mut cursor, u32::MAX, object_len)?;
        cursor.finish()?;
        Ok(Self(Cow::Owned(ChunkEntry { encoded: bytes.clone(), ..entry })))
    }
}
