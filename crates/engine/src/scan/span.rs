//! Row ranges of a chunk. The rows of a stream are adjacent and sorted by time, so a time range selects one
//! row range per stream.

use std::ops::Range;

use crate::scan::chunk_rows::{ChunkRows, StreamRows};
use crate::scan::error::ReadFailure;

/// Adjacent rows of one stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RowSpan {
    /// Index in [`ChunkRows::streams`].
    pub(crate) stream: usize,
    pub(crate) rows: Range<u32>,
}

/// Finds the rows with times from `first` to `last`, both inclusive.
pub(crate) fn find_spans(
    streams: &[StreamRows],
    times: &[i64],
    (first, last): (i64, i64),
) -> Result<Vec<RowSpan>, ReadFailure> {
    let mut spans = Vec::with_capacity(streams.len());
    for (stream, rows) in streams.iter().enumerate() {
        let start = rows.first_row as usize;
        let times = times.get(start..).and_then(|rest| rest.get(..rows.rows as usize));
        let times = times.ok_or(ReadFailure::Plan)?;
        let first = first.max(rows.first);
        let last = last.min(rows.last);
        let is_inside = times.first() >= Some(&first) && times.last() <= Some(&last);
        let (from, to) = if is_inside {
            (0, times.len())
        } else {
            (times.partition_point(|time| *time < first), times.partition_point(|time| *time <= last))
        };
        if from < to {
            spans.push(RowSpan { stream, rows: (start + from) as u32..(start + to) as u32 });
        }
    }
    Ok(spans)
}

/// The inclusive time range of a read, in nanoseconds.
pub(crate) fn time_range(rows: &ChunkRows) -> (i64, i64) {
    (rows.start.nanos(), rows.end.nanos().saturating_sub(1))
}

pub(crate) fn count_rows(spans: &[RowSpan]) -> u64 {
    spans.iter().map(|span| u64::from(span.rows.end - span.rows.start)).sum()
}

/// Lists all rows of the spans.
pub(crate) fn list_rows(spans: &[RowSpan]) -> Vec<u32> {
    let mut rows = Vec::with_capacity(count_rows(spans) as usize);
    spans.iter().for_each(|span| rows.extend(span.rows.clone()));
    rows
}

/// The selected rows of one span.
pub(crate) struct SpanRows<'s> {
    pub(crate) span: &'s RowSpan,
    /// Where the rows are in the list that was split.
    pub(crate) indexes: Range<usize>,
}

/// Splits a list of rows by span. `rows` must be sorted and contain only rows of the spans.
pub(crate) fn split_by_span<'s>(spans: &'s [RowSpan], rows: &[u32]) -> impl Iterator<Item = SpanRows<'s>> {
    let mut start = 0;
    spans.iter().filter_map(move |span| {
        let count = rows[start..].partition_point(|row| *row < span.rows.end);
        let indexes = start..start + count;
        start = indexes.end;
        (count > 0).then_some(SpanRows { span, indexes })
    })
}
