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

use larch_engine::CountedRows;
use larch_proto::{CountedLabels, Selector};
use larch_rpc::CallError;
use larch_types::{Span, StreamId, TenantId, Timestamp};

use crate::rows::{AnswerHead, QueryContext, Read};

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
    /// They have no time in common. They cover all uncounted rows, and may also return counted ones.
    pub(crate) reads: Vec<Read>,
    pub(crate) uncounted: UncountedRanges,
    pub(crate) heads: Vec<AnswerHead>,
}

/// Counts by stream, level and time.
#[derive(Debug)]
pub(crate) struct Counts {
    pub(crate) streams: Vec<CountedStream>,
    /// Sorted by stream, level and time.
    pub(crate) cells: Vec<StreamCell>,
}

#[derive(Debug)]
pub(crate) struct CountedStream {
    pub(crate) tenant: TenantId,
    /// Canonical labels, as stored.
    pub(crate) text: String,
    /// Hash of the labels in the result.
    pub(crate) id: StreamId,
}

/// Count of one stream and level.
#[derive(Debug)]
pub(crate) struct StreamCell {
    /// Index of the stream.
    pub(crate) stream: u32,
    /// Also `None` if the query does not need levels.
    pub(crate) level: Option<Arc<str>>,
    /// No border is between these rows.
    pub(crate) rows: CountedRows,
}

/// If more than one row in this many is uncounted, all rows are read instead.
const MAX_UNCOUNTED: u64 = 4;

/// Why a query cannot be answered from counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CountRefusal {
    #[error("the query needs more than the number, size, labels and level of rows")]
    Query,
    #[error("the query searches for an id, so it reads only the chunks that can have it")]
    Id,
    #[error("the query has too many selectors")]
    Selectors,
    #[error("too many windows of the query start or end within a minute")]
    Borders,
    #[error("most streams have too few rows for histograms, or some rows are deleted or have expired")]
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
    let Some((mut table, heads)) = ask::ask(context, query, &cells).await? else {
        return Ok(Err(CountRefusal::NoCounts));
    };
    table.deduplicate();
    let counted = table.counted_rows();
    let gap_rows = table.gap_rows();
    if gap_rows > counted / MAX_UNCOUNTED {
        return Ok(Err(CountRefusal::Gaps { total: counted.saturating_add(gap_rows), uncounted: gap_rows }));
    }
    let (counts, gaps) = table.finish();
    let reads = uncounted::plan_reads(&query.any_of, &cells.partial, &gaps, counted);
    Ok(Ok(CountResult { counts, reads, uncounted: UncountedRanges::new(cells.partial, gaps), heads }))
}

impl CountQuery {
    /// Counts rows in buckets of this width, or in a single one for zero.
    pub(crate) fn of_buckets(any_of: &[Selector], width: Span, range: (Timestamp, Timestamp)) -> Self {
        Self {
            any_of: any_of.to_vec(),
            borders: Borders::of_buckets(width, range),
            labels: CountedLabels::default(),
        }
    }
}
