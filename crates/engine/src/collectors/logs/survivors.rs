//! Runs the line filters of a log query over a chunk.

use larch_segment::{Chunk, Decoder};

use crate::collectors::logs::LogQuery;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::error::ReadFailure;
use crate::scan::span::{count_rows, find_spans, list_rows, time_range};

/// The rows of a chunk that pass the line filters, in ascending order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survivors {
    pub(crate) rows: Vec<u32>,
    /// Rows that the filters examined.
    rows_examined: u64,
}

impl Survivors {
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn rows_examined(&self) -> u64 {
        self.rows_examined
    }
}

impl LogQuery {
    /// Selects the rows that are in the time range and pass the line filters.
    ///
    /// `chunk` needs times, and lines if the query has filters.
    pub fn survivors(
        &self,
        rows: &ChunkRows,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Result<Survivors, ReadFailure> {
        let spans = find_spans(&rows.streams, chunk.times()?, time_range(rows))?;
        let rows_examined = count_rows(&spans);
        if spans.is_empty() {
            return Ok(Survivors { rows: Vec::new(), rows_examined });
        }
        let rows = if self.filters.is_empty() {
            list_rows(&spans)
        } else {
            self.filters.select_rows(&spans, chunk, decoder, &self.budget)?
        };
        Ok(Survivors { rows, rows_examined })
    }
}
