//! A chunk whose matching rows are being sent.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use larch_segment::{Chunk, Decoder, ReadError};

/// If more than one row in this many matches, all lines of the chunk are rebuilt.
const FEW_ROWS: usize = 8;

pub(super) struct OpenChunk {
    chunk: Arc<Chunk>,
    /// The matching rows, ascending.
    rows: Vec<u32>,
    /// Their lines, if they are few. Rebuilding all lines would take milliseconds.
    lines: OnceLock<Vec<Box<[u8]>>>,
}

impl OpenChunk {
    pub(super) const fn new(chunk: Arc<Chunk>, rows: Vec<u32>) -> Self {
        Self { chunk, rows, lines: OnceLock::new() }
    }

    pub(super) fn line(&self, row: usize, decoder: &mut Decoder) -> Result<&[u8], ReadError> {
        let place = self.rows.binary_search(&(row as u32)).ok();
        let Some(place) = place.filter(|_| self.rows.len() * FEW_ROWS < self.chunk.rows()) else {
            return Ok(self.chunk.lines(decoder)?.get(row));
        };
        if let Some(lines) = self.lines.get() {
            return Ok(&lines[place]);
        }
        let picked = self.chunk.pick_lines(&self.rows, decoder)?;
        Ok(&self.lines.get_or_init(|| (0..self.rows.len()).map(|place| picked.get(place).into()).collect())
            [place])
    }
}

impl Deref for OpenChunk {
    type Target = Chunk;

    fn deref(&self) -> &Chunk {
        &self.chunk
    }
}
