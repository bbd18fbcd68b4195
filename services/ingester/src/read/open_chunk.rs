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
    /// Their lines, if they are few. Rebuilding all lines from templates would take a millisecond.
    lines: OnceLock<Vec<Box<[u8]>>>,
}

impl OpenChunk {
    pub(super) const fn new(chunk: Arc<Chunk>, rows: Vec<u32>) -> Self {
        Self { chunk, rows, lines: OnceLock::new() }
    }

    pub(super) fn line(&self, row: usize, decoder: &mut Decoder) -> Result<&[u8], ReadError> {
        let lines = self.chunk.lines(decoder)?;
        if lines.slot_columns().is_some()
            && self.rows.len() * FEW_ROWS < lines.len()
            && let Ok(place) = self.rows.binary_search(&(row as u32))
        {
            let pick = || {
                let picked = lines.pick(&self.rows);
                (0..self.rows.len()).map(|place| picked.get(place).into()).collect()
            };
            return Ok(&self.lines.get_or_init(pick)[place]);
        }
        Ok(lines.get(row))
    }
}

impl Deref for OpenChunk {
    type Target = Chunk;

    fn deref(&self) -> &Chunk {
        &self.chunk
    }
}
