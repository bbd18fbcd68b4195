//! Answers counting queries from histograms instead of rows. Ingesters and segments store the number of rows
//! and bytes for each stream and minute.
//!
//! Rows must still be read where a query separates rows within a minute, and where sources may have copies of
//! the same row. If these are too many, [`count`] returns a [`CountRefusal`], and the caller reads all rows.

mod ask;
mod borders;
mod table;
mod uncounted;

use std::sync::Arc;

use larch_proto::{CountedLabels, Selector};
use larch_rpc::CallError;
use larch_types::{Span, StreamId, TenantId, Timestamp};

use crate::rows::{AnswerHead, MergedRows, OpenRows, QueryContext, Read};

pub(crate) use borders::Borders;
pub(crate) use uncounted::UncountedRanges;

/// Which rows to count, and how to group them.
pub(crate) struct CountQuery {
    pub(crate) any_of: Vec<Selector>,
    /// The counts separate rows on different sides of a border.
    pub(crate) borders: Borders,
    /// Labels that the counts keep apart.
    pub(crate) labels: CountedLabels,
}

/// Counts, and the rows that are not in them.
pub(crate) struct CountResult {
    pub(crate) counts: Counts,
    pub(crate) rows: MergedRows,
    /// `rows` may also contain counted rows. Only rows in these ranges are uncounted.
    pub(crate) ranges: UncountedRanges,
    pub(crate) heads: Vec<AnswerHead>,
}

/// Counts by stream, level and time.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    streams: Vec<CountedStream>,
    /// Sorted by stream, level and time.
    cells: Vec<StreamCell>,
}

#[derive(Debug)]
pub(crate) struct CountedStream {
    pub(crate) tenant: TenantId,
    /// Canonical labels, as stored.
    pub(crate) text: Box<str>,
    /// Hash of the labels in the result.
    pub(crate) id: StreamId,
}

/// Count of one stream and level.
#[derive(Debug)]
pub(crate) struct StreamCell {
    /// Index of the stream.
    stream: u32,
    /// Also `None` if the query does not need levels.
    pub(crate) level: Option<Arc<str>>,
    pub(crate) cell: Cell,
}

/// Count of rows without a border between them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cell {
    /// A time on the same side of all borders as the rows.
    pub(crate) time: Timestamp,
    pub(crate) rows: u64,
    pub(crate) line_bytes: u64,
}

impl Counts {
    /// Number of streams with counts.
    pub(crate) fn streams(&self) -> usize {
        self.by_stream().count()
    }

    /// Returns each stream with its counts.
    pub(crate) fn by_stream(&self) -> impl Iterator<Item = (&CountedStream, &[StreamCell])> {
        let by_stream = self.cells.chunk_by(|one, other| one.stream == other.stream);
        by_stream.map(|cells| (&self.streams[cells[0].stream as usize], cells))
    }
}

/// If more than one row in this many is uncounted, all rows are read instead.
const MAX_UNCOUNTED: u64 = 4;

/// If the reads of uncounted rows would take more than a quarter of a query's memory, one read of all rows is better.
const READ_SHARE: u64 = 4;

/// Why a query cannot be answered from counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CountRefusal {
    #[error("the query needs more than the number, size, labels and level of rows")]
    Query,
    #[error("the query searches for an id, so it reads only the chunks that can have it")]
    Id,
    #[error("too many windows of the query start or end within a minute")]
    Borders,
    #[error("some segments have no histograms")]
    NoCounts,
    #[error("{uncounted} of {total} rows have no exact count, so they would have to be read")]
    Gaps { total: u64, uncounted: u64 },
}

/// Counts the rows of a query. Returns the reason if reading the rows is better.
pub(crate) async fn count(
    context: &QueryContext,
    query: &CountQuery,
) -> Result<Result<CountResult, CountRefusal>, CallError> {
    let Some(cells) = query.borders.cells() else { return Ok(Err(CountRefusal::Borders)) };
    if uncounted::partial_read_bytes(&query.any_of, &cells.partial) * context.tenants.len() as u64
        > context.memory.limit().as_u64() / READ_SHARE
    {
        return Ok(Err(CountRefusal::Borders));
    }
    let Some((mut table, mut heads)) = ask::ask(context, query, &cells).await? else {
        return Ok(Err(CountRefusal::NoCounts));
    };
    table.deduplicate();
    let (counted, gap_rows) = (table.counted_rows(), table.gap_rows());
    if gap_rows > counted / MAX_UNCOUNTED {
        return Ok(Err(CountRefusal::Gaps { total: counted.saturating_add(gap_rows), uncounted: gap_rows }));
    }
    let (counts, gaps) = table.finish();
    let reads = uncounted::plan_reads(&query.any_of, &cells.partial, &gaps);
    let ranges = UncountedRanges::new(cells.partial, gaps);
    let OpenRows { rows, heads: row_heads } = context.open(&reads).await?;
    heads.extend(row_heads);
    Ok(Ok(CountResult { counts, rows, ranges, heads }))
}

/// Counts rows in buckets of this width, or in a single one for zero. Where reading the rows is better, all of them
/// are uncounted.
pub(crate) async fn count_buckets(
    context: &QueryContext,
    any_of: &[Selector],
    width: Span,
    range: (Timestamp, Timestamp),
) -> Result<CountResult, CallError> {
    let borders = Borders::of_buckets(width, range);
    let query = CountQuery { any_of: any_of.to_vec(), borders, labels: CountedLabels::default() };
    if let Ok(result) = count(context, &query).await? {
        return Ok(result);
    }
    let OpenRows { rows, heads } = context.open(&[Read::all(query.any_of, range)]).await?;
    Ok(CountResult { counts: Counts::default(), rows, ranges: UncountedRanges::all(), heads })
}
