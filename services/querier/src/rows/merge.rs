//! Merges rows of several sources in the order of time and removes duplicates.
//!
//! Copies of a row have the same time, so only the rows of one time are in memory at once. Rows of the same
//! time have no defined order. The code that returns rows sorts them by stream and push.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use larch_logql::Identity;
use larch_proto::Direction;
use larch_rpc::CallError;
use larch_runtime::Clock;
use larch_types::{ByteSize, ErrorKind, StreamId, Timestamp};

use super::budget::Budget;
use super::row::QueryRow;
use super::source::Source;
use super::statistics::{RowTotals, SegmentTotals, nanos};
use super::stream::Streams;

/// Limits on one batch: some milliseconds of work for an evaluation.
const BATCH_ROWS: usize = 4096;
const BATCH_BYTES: usize = 1 << 20;

/// After this many rows the merge yields to other tasks, so that short queries are not delayed.
const YIELD_AFTER_ROWS: usize = 256;

/// The first batch is small, because many queries need few rows. Each further batch is twice as large.
const FIRST_BATCH_ROWS: usize = 128;

pub(crate) struct MergedRows {
    sources: Vec<Source>,
    direction: Direction,
    batch_rows: usize,
    streams: Streams,
    budget: Budget,
    /// Limit on the bytes of lines and metadata; 0 means no limit.
    max_bytes: u64,
    totals: RowTotals,
    clock: Arc<dyn Clock>,
    /// Rows of one time, each with the number of its read.
    group: Vec<(usize, QueryRow)>,
    segments: SegmentTotals,
}

impl MergedRows {
    pub(super) fn new(
        sources: Vec<Source>,
        direction: Direction,
        streams: Streams,
        budget: Budget,
        max_bytes: u64,
        clock: Arc<dyn Clock>,
        segments: SegmentTotals,
    ) -> Self {
        let totals = RowTotals::default();
        let group = Vec::new();
        Self { sources, direction, batch_rows: 0, streams, budget, max_bytes, totals, clock, group, segments }
    }

    /// Streams of all rows so far.
    pub(crate) fn streams(&self) -> &Streams {
        &self.streams
    }

    pub(crate) fn totals(&self) -> RowTotals {
        let mut totals = self.totals;
        for source in &self.sources {
            totals.source_batches += source.received.batches;
            totals.source_rows += source.received.rows;
            totals.source_bytes += source.received.bytes;
        }
        totals
    }

    pub(crate) fn segment_totals(&self) -> &SegmentTotals {
        &self.segments
    }

    /// Returns the next rows, with all rows of each time. `None` after the last one.
    pub(crate) async fn next_batch(&mut self) -> Result<Option<Vec<QueryRow>>, CallError> {
        let begun = self.clock.monotonic();
        let batch = self.fill_batch().await;
        self.totals.fetch_ns += nanos(self.clock.monotonic().since(begun));
        let batch = batch?;
        Ok((!batch.is_empty()).then_some(batch))
    }

    async fn fill_batch(&mut self) -> Result<Vec<QueryRow>, CallError> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        self.batch_rows = (2 * self.batch_rows).clamp(FIRST_BATCH_ROWS, BATCH_ROWS);
        let mut next_yield = YIELD_AFTER_ROWS;
        while batch.len() < self.batch_rows && bytes < BATCH_BYTES {
            if batch.len() >= next_yield {
                tokio::task::yield_now().await;
                next_yield = batch.len() + YIELD_AFTER_ROWS;
            }
            let Some(time) = self.next_time().await? else { break };
            let bytes_in_group = self.gather_time(time).await?;
            self.read_ties().await?;
            self.deduplicate();
            for (_, row) in self.group.drain(..) {
                let metadata = row.metadata_bytes();
                bytes += row.line.len() + metadata;
                self.totals.rows += 1;
                self.totals.line_bytes += row.line.len() as u64;
                self.totals.metadata_bytes += metadata as u64;
                batch.push(row);
            }
            self.budget.give_back(bytes_in_group);
            self.check_bytes()?;
        }
        Ok(batch)
    }

    async fn next_time(&mut self) -> Result<Option<Timestamp>, CallError> {
        let mut first: Option<Timestamp> = None;
        for source in &mut self.sources {
            let time = match source.next_buffered() {
                Some(time) => time,
                None => match source.peek(&mut self.streams, &mut self.budget).await? {
                    Some(time) => time,
                    None => continue,
                },
            };
            first = Some(match (first, self.direction) {
                (None, _) => time,
                (Some(first), Direction::Forward) => first.min(time),
                (Some(first), Direction::Backward) => first.max(time),
            });
        }
        Ok(first)
    }

    /// Moves all rows of this time into the group. Returns the memory that they take.
    async fn gather_time(&mut self, time: Timestamp) -> Result<usize, CallError> {
        let mut bytes_in_group = 0;
        for source in &mut self.sources {
            loop {
                let next = match source.next_buffered() {
                    None => source.peek(&mut self.streams, &mut self.budget).await?,
                    next => next,
                };
                let Some(row) = (if next == Some(time) { source.pop()? } else { None }) else { break };
                let bytes = row.bytes();
                self.budget.take(bytes)?;
                bytes_in_group += bytes;
                self.group.push((source.read, row));
            }
        }
        Ok(bytes_in_group)
    }

    /// Rows of one stream and time are ordered by push. The order is read only if there are different rows;
    /// copies of a single row do not need it.
    async fn read_ties(&mut self) -> Result<(), CallError> {
        let is_late = |row: &QueryRow| row.tie.is_none() && row.late.is_some();
        if self.group.len() < 2 || !self.group.iter().any(|(_, row)| is_late(row)) {
            return Ok(());
        }
        let mut rows_of: HashMap<StreamId, HashSet<Identity>> = HashMap::new();
        for (_, row) in &self.group {
            rows_of.entry(row.stream.id).or_default().insert(row.identity());
        }
        for (_, row) in &mut self.group {
            let has_others = rows_of.get(&row.stream.id).is_some_and(|rows| rows.len() > 1);
            if has_others
                && row.tie.is_none()
                && let Some(late) = &row.late
            {
                row.tie = late.read().await?;
            }
        }
        Ok(())
    }

    /// Keeps the copy that was pushed first.
    fn deduplicate(&mut self) {
        if self.group.len() < 2 {
            return;
        }
        let mut places: HashMap<Identity, usize> = HashMap::with_capacity(self.group.len());
        let mut unique: Vec<(usize, QueryRow)> = Vec::with_capacity(self.group.len());
        for (read, row) in self.group.drain(..) {
            let place = *places.entry(row.identity()).or_insert(unique.len());
            let Some((known_read, known)) = unique.get_mut(place) else {
                unique.push((read, row));
                continue;
            };
            // Two reads of a query can both return a row. That is not a duplicate.
            self.totals.duplicates += u64::from(*known_read == read);
            known.tie = match (known.tie, row.tie) {
                (Some(known), Some(other)) => Some(known.min(other)),
                (known, other) => known.or(other),
            };
            if known.level.is_none() {
                known.level = row.level;
            }
        }
        self.group = unique;
    }

    fn check_bytes(&self) -> Result<(), CallError> {
        refuse_bytes(self.totals.line_bytes + self.totals.metadata_bytes, self.max_bytes)
    }
}

/// Returns an error if a query has read too many bytes. A limit of 0 means no limit.
pub(crate) fn refuse_bytes(read: u64, max_bytes: u64) -> Result<(), CallError> {
    if max_bytes == 0 || read <= max_bytes {
        return Ok(());
    }
    let text = format!(
        "query too large to execute on a single querier: (query: {}, limit: {}); consider adding more specific \
         stream selectors, reduce the time range of the query, or adjust parallelization settings",
        ByteSize::bytes(read).to_iec(),
        ByteSize::bytes(max_bytes).to_iec()
    );
    Err(CallError::new(ErrorKind::Invalid, text))
}
