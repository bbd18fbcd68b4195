//! Bytes of the lines of each stream in chunks with metadata. The index has only their sum with the metadata, but
//! volumes count lines alone.
//!
//! `(streams varint · bytes varint*)*`, with one entry for each chunk. Chunks without metadata list no streams.

use std::sync::Arc;

use crate::error::{Corrupt, Section};
use crate::wire::{Cursor, put_varint};

#[derive(Default)]
pub(crate) struct LineBytesBuilder {
    out: Vec<u8>,
    has_any: bool,
}

impl LineBytesBuilder {
    /// `streams` has the bytes of each stream, or is empty if the chunk has no metadata.
    pub(crate) fn add_chunk(&mut self, streams: &[u64]) {
        self.has_any |= !streams.is_empty();
        put_varint(&mut self.out, streams.len() as u64);
        for bytes in streams {
            put_varint(&mut self.out, *bytes);
        }
    }

    /// Returns the encoded section, or `None` if no chunk has metadata.
    pub(crate) fn finish(self) -> Option<Vec<u8>> {
        self.has_any.then_some(self.out)
    }
}

/// Decoded section.
#[derive(Debug, Clone)]
pub(crate) struct LineBytes {
    bytes: Arc<[u32]>,
    /// Start of each chunk in `bytes`, and the end of the last.
    starts: Arc<[usize]>,
}

impl LineBytes {
    pub(crate) fn new(section: &[u8], chunks: usize) -> Result<Self, Corrupt> {
        let mut cursor = Cursor::new(section, Section::LineBytes);
        let mut bytes = Vec::new();
        let mut starts = vec![0];
        for _ in 0..chunks {
            for _ in 0..cursor.count()? {
                bytes.push(cursor.u32()?);
            }
            starts.push(bytes.len());
        }
        cursor.finish()?;
        Ok(Self { bytes: bytes.into(), starts: starts.into() })
    }

    /// One number for each stream with rows in the chunk. Panics if the chunk does not exist.
    pub(crate) fn of_chunk(&self, chunk: u32) -> &[u32] {
        &self.bytes[self.starts[chunk as usize]..self.starts[chunk as usize + 1]]
    }
}
