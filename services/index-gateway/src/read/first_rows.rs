//! Narrows a plan to the first rows of a result, such as the newest 100 lines.
//!
//! The index knows the first and last timestamp of each stream in each chunk. Each of these is a row, so the
//! timestamps give a bound: for 100 newest rows, find a time at or after which a segment has at least 100 rows. Older
//! chunks cannot contribute. Only rows of a single segment count towards the bound, because several segments may contain
//! copies of the same row.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::num::NonZeroU64;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{Direction, SegmentEntry};
use larch_rpc::CallError;
use larch_segment::{Corrupt, SeriesSpan};
use larch_types::{Span, Timestamp};

use super::open::open_segment;
use crate::reader::{OpenSegment, PARALLEL_SEGMENTS, SegmentReader};

/// Segments that can contain the first rows, and the time range of these rows.
pub(crate) struct FirstSegments<'e> {
    pub(crate) segments: Vec<OpenSegment<'e>>,
    pub(crate) range: (Timestamp, Timestamp),
}

/// Opens segments in the order of the result until the remaining ones cannot contribute. It starts with one segment and
/// doubles the number each time, because the first segments usually suffice.
pub(crate) async fn find<'e>(
    reader: SegmentReader<'_>,
    entries: &'e [SegmentEntry],
    direction: Direction,
    limit: NonZeroU64,
) -> Result<FirstSegments<'e>, CallError> {
    let order = Order { direction, range: reader.selection.range() };
    let mut waiting: Vec<&SegmentEntry> = entries.iter().collect();
    // Sorted in reverse, so that `pop` returns the next segment.
    waiting.sort_by_key(|entry| order.first_of(entry));
    let mut opened = Vec::new();
    let mut bound = None;
    let mut batch_size = 1;
    loop {
        let mut next = Vec::new();
        while next.len() < batch_size
            && let Some(entry) = waiting.pop_if(|entry| bound <= Some(order.first_of(entry)))
        {
            next.push(entry);
        }
        if next.is_empty() {
            break;
        }
        let calls: Vec<_> = next.into_iter().map(|entry| open_segment(reader, entry)).collect();
        let batch: Vec<OpenSegment<'_>> = stream::iter(calls).buffered(batch_size).try_collect().await?;
        for segment in &batch {
            let own =
                order.bound(segment, limit.get()).map_err(|error| reader.corrupt(segment.entry, error))?;
            bound = bound.max(own);
        }
        opened.extend(batch);
        batch_size = (2 * batch_size).min(PARALLEL_SEGMENTS);
    }
    opened.retain(|segment| bound <= Some(order.first_of(segment.entry)));
    opened.sort_by_key(|segment| segment.entry.id);
    Ok(FirstSegments { segments: opened, range: order.range_from(bound) })
}

/// Order of the result. Timestamps map to ranks; rows with a higher rank come first.
struct Order {
    direction: Direction,
    range: (Timestamp, Timestamp),
}

impl Order {
    const fn rank(&self, time: Timestamp) -> i64 {
        match self.direction {
            Direction::Forward => !time.nanos(),
            Direction::Backward => time.nanos(),
        }
    }

    /// Highest rank that a row of the segment can have.
    const fn first_of(&self, entry: &SegmentEntry) -> i64 {
        match self.direction {
            Direction::Forward => self.rank(entry.first),
            Direction::Backward => self.rank(entry.last),
        }
    }

    /// Returns a rank that at least `limit` rows of the segment reach, or `None` if fewer rows are known.
    fn bound(&self, opened: &OpenSegment<'_>, limit: u64) -> Result<Option<i64>, Corrupt> {
        let mut known = KnownRows { limit, rows: 0, heap: BinaryHeap::new() };
        let mut walk = opened.segment.index().walk();
        let mut spans = Vec::new();
        for stream in opened.streams.iter() {
            walk.spans(stream, &mut spans)?;
            spans.iter().for_each(|span| self.add(span, &mut known));
        }
        Ok(known.bound())
    }

    fn add(&self, span: &SeriesSpan, known: &mut KnownRows) {
        let (start, end) = self.range;
        let is_in = |time: Timestamp| start <= time && time < end;
        let (near, far) = match self.direction {
            Direction::Forward => (span.first_time, span.last_time),
            Direction::Backward => (span.last_time, span.first_time),
        };
        let others = u64::from(span.rows).saturating_sub(1);
        match (is_in(near), is_in(far)) {
            (true, true) => {
                known.add(self.rank(near), 1);
                known.add(self.rank(far), others);
            }
            (true, false) => known.add(self.rank(near), 1),
            (false, true) => known.add(self.rank(far), 1),
            (false, false) => {}
        }
    }

    fn range_from(&self, bound: Option<i64>) -> (Timestamp, Timestamp) {
        let (start, end) = self.range;
        match (bound, self.direction) {
            (None, _) => (start, end),
            (Some(rank), Direction::Backward) => (start.max(Timestamp::from_nanos(rank)), end),
            (Some(rank), Direction::Forward) => {
                (start, end.min(Timestamp::from_nanos(!rank).plus(Span::from_nanos(1))))
            }
        }
    }
}

/// Keeps the highest ranks that together cover `limit` rows.
struct KnownRows {
    limit: u64,
    rows: u64,
    heap: BinaryHeap<Reverse<(i64, u64)>>,
}

impl KnownRows {
    fn add(&mut self, rank: i64, rows: u64) {
        let is_late = self.rows >= self.limit && self.bound() >= Some(rank);
        if rows == 0 || is_late {
            return;
        }
        self.heap.push(Reverse((rank, rows)));
        self.rows = self.rows.saturating_add(rows);
        while let Some(Reverse((_, least))) = self.heap.peek()
            && self.rows - least >= self.limit
        {
            self.rows -= least;
            self.heap.pop();
        }
    }

    fn bound(&self) -> Option<i64> {
        self.heap.peek().filter(|_| self.rows >= self.limit).map(|Reverse((rank, _))| *rank)
    }
}
