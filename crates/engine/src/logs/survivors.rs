//! Runs the line filters of a log query over a chunk.

use larch_segment::{Chunk, Decoder};

use crate::chunk_rows::ChunkRows;
use crate::error::ReadFailure;
use crate::logs::LogQuery;
use crate::span::{RowSpan, count_rows, find_spans, list_rows, time_range};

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
    /// `chunk` needs lines if the query has filters. It needs times unless the query has filters and
    /// `is_inside` says that the whole chunk is in the time range: most chunks do not contain the searched
    /// text, so their times are never fetched.
    pub fn survivors(
        &self,
        rows: &ChunkRows,
        is_inside: bool,
        chunk: &Chunk,
        decoder: &mut Decoder,
    ) -> Result<Survivors, ReadFailure> {
        let spans = if is_inside && self.has_filters() {
            spans_of_all_rows(rows, chunk.rows())?
        } else {
            find_spans(&rows.streams, chunk.times()?, time_range(rows))?
        };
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

fn spans_of_all_rows(rows: &ChunkRows, count: usize) -> Result<Vec<RowSpan>, ReadFailure> {
    let mut spans = Vec::with_capacity(rows.streams.len());
    for (stream, of_stream) in rows.streams.iter().enumerate() {
        let end = of_stream.first_row.checked_add(of_stream.rows).filter(|end| *end as usize <= count);
        let end = end.ok_or(ReadFailure::Plan)?;
        if of_stream.rows > 0 {
            spans.push(RowSpan { stream, rows: of_stream.first_row..end });
        }
    }
    Ok(spans)
}
