//! Decodes the surviving rows of a chunk and runs them through the pipeline, in the order of the answer.

use larch_logql::InputRow;
use larch_segment::{Chunk, Decoder, ReadError, RowStamp, Stamps};
use larch_types::{PushStamp, RowOrder, Timestamp};

use crate::collectors::logs::{LogEntries, LogQuery, Survivors};
use crate::operators::label_needles::NeedlePages;
use crate::scan::chunk_rows::ChunkRows;
use crate::scan::error::ReadFailure;
use crate::scan::metadata::{MetadataUse, RowsMetadata};
use crate::scan::row_lists::keep_rows;

/// The fetched pages of a chunk. If the query has line filters, lines are fetched first, and the other pages
/// only if rows survive.
#[derive(Clone, Copy)]
pub struct ChunkPages<'a> {
    /// Has lines and times.
    pub first: &'a Chunk,
    /// Has metadata, levels and times. One of the two has stamps if they are needed.
    pub rest: &'a Chunk,
}

/// Rows in the first block to decode. Each further block is four times as large. Small blocks are
/// inefficient, because decoding scattered lines also costs time for the lines between them.
const FIRST_BLOCK_ROWS: usize = 256;

/// A survivor. Sorts in the order of the answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RankedRow {
    /// The position of its time in the order of the answer.
    rank: i64,
    row: u32,
}

/// The columns that decide the order of rows.
#[derive(Clone, Copy)]
struct OrderColumns<'a> {
    times: &'a [i64],
    /// `None` if the order of pushes does not matter.
    stamps: Option<&'a Stamps>,
}

impl LogQuery {
    /// Adds the surviving rows of a chunk to the result.
    ///
    /// Fails with [`ReadError::NotFetched`] if the order of rows depends on stamps and they were not fetched.
    /// `entries` is unchanged then, and the caller repeats the call with stamps.
    pub fn read_survivors(
        &self,
        rows: &ChunkRows,
        survivors: &Survivors,
        pages: ChunkPages<'_>,
        decoder: &mut Decoder,
        entries: &mut LogEntries,
    ) -> Result<(), ReadFailure> {
        let times = pages.first.times()?;
        let needle_pages = NeedlePages { lines: pages.first, metadata: pages.rest };
        let last_rank = self.last_rank();
        let is_wanted = |row: usize| {
            times.get(row).is_some_and(|time| self.params.rank(Timestamp::from_nanos(*time)) <= last_rank)
        };
        let wanted = keep_rows(survivors.rows.clone(), is_wanted);
        let mut selection = self.selector.select(
            wanted,
            (rows, needle_pages),
            &mut entries.readings,
            &self.budget,
            decoder,
        )?;
        let undecided = std::mem::take(&mut selection.undecided);
        let undecided = self.label_needles.select_planned(undecided, rows, needle_pages, decoder)?;
        let all_pass = undecided.is_empty();
        let ranked = self.rank_rows(&selection.passed_and(undecided), all_pass, times)?;
        let stamps = if self.has_all_stamps || needs_stamps(rows, times, &ranked) {
            Some(match pages.first.stamps(decoder) {
                Err(ReadError::NotFetched(_)) => pages.rest.stamps(decoder)?,
                stamps => stamps?,
            })
        } else {
            None
        };
        let order = OrderColumns { times, stamps };
        let mut remaining = ranked.as_slice();
        let mut block_rows = FIRST_BLOCK_ROWS;
        // Other threads may lower the last rank at any time.
        while let Some(next) = remaining.first()
            && next.rank <= self.last_rank()
        {
            let (block, rest) = remaining.split_at(block_rows.min(remaining.len()));
            self.read_block(rows, block, order, pages, decoder, entries)?;
            self.publish_rank(entries);
            remaining = rest;
            block_rows *= 4;
        }
        Ok(())
    }

    /// Returns the survivors that can still be in the answer, in its order.
    fn rank_rows(
        &self,
        survivors: &[u32],
        all_pass: bool,
        times: &[i64],
    ) -> Result<Vec<RankedRow>, ReadFailure> {
        let last_rank = self.last_rank();
        let mut ranked: Vec<RankedRow> = Vec::with_capacity(survivors.len());
        for row in survivors {
            let time = times.get(*row as usize).copied().ok_or(ReadFailure::Plan)?;
            let rank = self.params.rank(Timestamp::from_nanos(time));
            if rank <= last_rank {
                ranked.push(RankedRow { rank, row: *row });
            }
        }
        let limit = self.params.limit;
        if all_pass && self.params.interval.is_zero() && limit < ranked.len() {
            if limit == 0 {
                return Ok(Vec::new());
            }
            // A chunk has no copies, so `limit` rows are enough. Rows with the same time as the last one
            // stay, because rows of other chunks can decide which of them are in the answer.
            let (_, last, _) = ranked.select_nth_unstable(limit - 1);
            let last_rank = last.rank;
            ranked.retain(|row| row.rank <= last_rank);
        }
        ranked.sort_unstable();
        Ok(ranked)
    }

    fn read_block(
        &self,
        rows: &ChunkRows,
        block: &[RankedRow],
        order: OrderColumns<'_>,
        pages: ChunkPages<'_>,
        decoder: &mut Decoder,
        entries: &mut LogEntries,
    ) -> Result<(), ReadFailure> {
        let mut numbers: Vec<u32> = block.iter().map(|row| row.row).collect();
        numbers.sort_unstable();
        let lines = pages.first.pick_lines(&numbers, decoder)?;
        let columns = MetadataUse::ALL.decode(pages.rest, Some(&numbers), decoder)?;
        let metadata = RowsMetadata::of(&columns, &numbers);
        let mut inputs = Vec::with_capacity(block.len());
        for (place, row) in numbers.iter().enumerate() {
            let stream = &rows.streams[stream_of(rows, *row)].stream;
            let stamp = order.stamps.and_then(|stamps| stamps.get(*row as usize));
            let RowStamp { stamp, index } = stamp.unwrap_or(RowStamp { stamp: PushStamp(0), index: 0 });
            let timestamp = Timestamp::from_nanos(order.times[*row as usize]);
            inputs.push(InputRow {
                stream: stream.id,
                labels: stream.labels(),
                order: RowOrder { timestamp, stamp, index },
                line: lines.get(place),
                metadata: metadata.pairs(place),
                level: metadata.level(place),
            });
        }
        // In the order of the answer, so that the evaluation can reject later rows at once.
        inputs.sort_by_key(|row| self.params.rank(row.timestamp()));
        entries.evaluation.add_filtered(inputs)?;
        Ok(())
    }
}

/// The index of the row's stream in [`ChunkRows::streams`].
fn stream_of(rows: &ChunkRows, row: u32) -> usize {
    rows.streams.partition_point(|one| one.first_row <= row).saturating_sub(1)
}

/// Whether the order of pushes can matter: two rows have the same stream and time, or another source or chunk
/// may have a row or copy with them.
fn needs_stamps(rows: &ChunkRows, times: &[i64], ranked: &[RankedRow]) -> bool {
    let is_contested = |row: u32| {
        let contested = &rows.streams[stream_of(rows, row)].contested;
        contested.as_ref().is_some_and(|contested| contested.holds(times[row as usize]))
    };
    // Rows with the same stream and time are adjacent. A deleted row between them splits their stream into two entries.
    let id_of = |row: u32| rows.streams[stream_of(rows, row)].stream.id;
    let is_tied =
        |pair: &[RankedRow]| pair[0].rank == pair[1].rank && id_of(pair[0].row) == id_of(pair[1].row);
    ranked.windows(2).any(is_tied) || ranked.iter().any(|row| is_contested(row.row))
}
