//! Rows that queries must not return: expired ones, and those that a delete request matches.
//!
//! All readers use this module, and the compactor uses it to remove rows permanently. So they always agree.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use larch_limits::Retention;
use larch_logql::{EvalError, InputRow, LabelMatcher, QueryBudget, RequiredNeedles, RowFilter, StopFlag};
use larch_segment::{Chunk, Decoder};
use larch_types::{ByteSize, DeleteRequestId, Labels, Matcher, PushStamp, RowOrder, StreamId, Timestamp};

use crate::scan::error::ReadFailure;

/// The expired and deleted rows of one tenant at one moment.
#[derive(Debug, Default)]
pub struct HiddenRows {
    expiry: Option<Arc<Expiry>>,
    deletes: Vec<DeletedRows>,
}

#[derive(Debug)]
struct Expiry {
    retention: Retention,
    now: Timestamp,
}

/// The rows that a delete request matches.
#[derive(Debug, Clone)]
pub struct DeletedRows {
    pub id: DeleteRequestId,
    pub filter: Arc<RowFilter>,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
}

/// The query of a delete request is invalid.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidDelete(String);

/// The id of a delete request in the API: eight hexadecimal digits.
pub fn request_id(id: DeleteRequestId) -> String {
    format!("{:08x}", id.as_u128() as u32)
}

impl DeletedRows {
    /// Compiles the query, whatever its size. Servers use [`DeletedRows::of`] with a cached filter.
    pub fn new(
        id: DeleteRequestId,
        query: &str,
        range: (Timestamp, Timestamp),
    ) -> Result<Self, InvalidDelete> {
        let filter = RowFilter::new(query, u64::MAX);
        if let Some(problem) = filter.problem() {
            return Err(InvalidDelete(problem.to_owned()));
        }
        Ok(Self::of(id, Arc::new(filter), range))
    }

    /// If the filter has a problem, reading a row that it could match fails.
    pub fn of(id: DeleteRequestId, filter: Arc<RowFilter>, (start, end): (Timestamp, Timestamp)) -> Self {
        Self { id, filter, start, end }
    }

    fn touches(&self, first: Timestamp, last: Timestamp) -> bool {
        self.start <= last && first < self.end
    }
}

impl HiddenRows {
    pub fn new(retention: Option<Retention>, now: Timestamp, deletes: Vec<DeletedRows>) -> Self {
        Self { expiry: retention.map(|retention| Arc::new(Expiry { retention, now })), deletes }
    }

    /// The same retention with only these delete requests, which are sorted.
    #[must_use]
    pub fn only(&self, ids: &[DeleteRequestId]) -> Self {
        let deletes = self.deletes.iter().filter(|delete| ids.binary_search(&delete.id).is_ok());
        Self { expiry: self.expiry.clone(), deletes: deletes.cloned().collect() }
    }

    /// Whether rows between these times, both inclusive, can be hidden.
    pub fn touches(&self, first: Timestamp, last: Timestamp) -> bool {
        self.may_expire(first) || self.may_be_deleted(first, last)
    }

    /// Whether rows from this time on can have expired.
    pub fn may_expire(&self, first: Timestamp) -> bool {
        let expiry = self.expiry.as_ref();
        let shortest = expiry.and_then(|expiry| Some(expiry.now.minus(expiry.retention.shortest()?)));
        shortest.is_some_and(|shortest| first < shortest)
    }

    /// Whether a delete request matches rows between these times, both inclusive.
    pub fn may_be_deleted(&self, first: Timestamp, last: Timestamp) -> bool {
        self.deletes.iter().any(|delete| delete.touches(first, last))
    }

    /// Selectors that together match all streams whose rows of this time have expired. An empty one matches every stream.
    pub fn expired_selectors(&self, time: Timestamp) -> Vec<&[(Matcher, LabelMatcher)]> {
        self.expiry
            .as_ref()
            .map_or_else(Vec::new, |expiry| expiry.retention.expired_selectors(time, expiry.now))
    }

    /// The delete requests for rows between these times, both inclusive.
    pub fn deletes_between(&self, first: Timestamp, last: Timestamp) -> impl Iterator<Item = &DeletedRows> {
        self.deletes.iter().filter(move |delete| delete.touches(first, last))
    }

    /// Whether a delete request may match rows of the stream between these times, both inclusive. After a stop, no further
    /// selector runs, and each counts as matching.
    pub fn has_delete_for(
        &self,
        labels: &Labels,
        (first, last): (Timestamp, Timestamp),
        stop: &StopFlag,
    ) -> bool {
        let mut touching = self.deletes.iter().filter(|delete| delete.touches(first, last));
        touching.any(|delete| stop.is_set() || delete.filter.matches_stream(labels))
    }

    /// The delete requests that need the lines of rows between these times, both inclusive, with their needles.
    pub fn line_filters(
        &self,
        first: Timestamp,
        last: Timestamp,
    ) -> impl Iterator<Item = (DeleteRequestId, &RequiredNeedles)> {
        let needs_lines =
            move |delete: &&DeletedRows| !delete.filter.matches_all_rows() && delete.touches(first, last);
        self.deletes.iter().filter(needs_lines).map(|delete| (delete.id, delete.filter.needles()))
    }

    /// Rows of the stream before this time have expired. `None` if they never do.
    pub fn expiry(&self, labels: &Labels) -> Option<Timestamp> {
        let expiry = self.expiry.as_ref()?;
        expiry.retention.expiry(labels, expiry.now)
    }

    /// Indexes of the delete requests whose selector matches.
    fn matching(&self, labels: &Labels, budget: &QueryBudget) -> Result<Vec<u32>, EvalError> {
        let mut matching = Vec::new();
        for (index, delete) in (0..).zip(&self.deletes) {
            budget.check()?;
            matching.extend(delete.filter.matches_stream(labels).then_some(index));
        }
        Ok(matching)
    }

    /// Ids of all delete requests.
    pub fn deletes(&self) -> impl Iterator<Item = DeleteRequestId> {
        self.deletes.iter().map(|delete| delete.id)
    }
}

/// Memory for the row that a delete request works on, unless the caller has a budget.
const MATCH_MEMORY: ByteSize = ByteSize::mib(256);

/// Rows that are matched at once.
const MATCH_ROWS: usize = 256;

/// Maximum number of streams to remember. When it is exceeded, the cache is cleared.
const MAX_STREAMS: usize = 100_000;

/// The streams of a hider may name this many delete requests together, 4 bytes each. Callers keep the visibility of all
/// streams of a segment, so further streams find their requests again for each chunk.
const MAX_STREAM_DELETES: usize = 1 << 20;

/// Finds the hidden rows of chunks. It remembers the visibility of each stream.
///
/// Tenants define this work, so it must not run on async threads.
pub struct RowHider {
    hidden: Arc<HiddenRows>,
    budget: Arc<QueryBudget>,
    streams: HashMap<StreamId, Arc<StreamVisibility>>,
    stream_deletes: usize,
    last_request: Option<DeleteRequestId>,
    /// Rows that were hidden by each delete request.
    deleted: Vec<u64>,
}

/// The expiry and the delete requests that decide which rows of one stream are visible.
#[derive(Debug)]
pub struct StreamVisibility {
    id: StreamId,
    labels: Labels,
    expiry: Timestamp,
    /// Indexes of the delete requests whose selector matches. `None` beyond [`MAX_STREAM_DELETES`], and after a stop.
    deletes: Option<Vec<u32>>,
}

impl RowHider {
    pub fn new(hidden: Arc<HiddenRows>) -> Self {
        let budget = QueryBudget::new(MATCH_MEMORY);
        let deleted = vec![0; hidden.deletes.len()];
        Self { hidden, budget, streams: HashMap::new(), stream_deletes: 0, last_request: None, deleted }
    }

    /// Counts memory in this budget, and fails when it is stopped.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.budget = Arc::clone(budget);
        self
    }

    /// The delete request whose filter ran last. After a failure, it is the likely cause.
    pub fn last_request(&self) -> Option<DeleteRequestId> {
        self.last_request
    }

    /// The number of rows that each delete request has hidden so far. A row counts for each request that matches it.
    pub fn deleted_rows(&self) -> impl Iterator<Item = (DeleteRequestId, u64)> {
        self.hidden.deletes().zip(self.deleted.iter().copied())
    }

    /// The visibility of a stream. `labels` is only called for unknown streams.
    pub fn stream<E>(
        &mut self,
        id: StreamId,
        labels: impl FnOnce() -> Result<Labels, E>,
    ) -> Result<Arc<StreamVisibility>, E> {
        if let Some(known) = self.streams.get(&id) {
            return Ok(Arc::clone(known));
        }
        let labels = labels()?;
        let expiry = self.hidden.expiry(&labels).unwrap_or(Timestamp::MIN);
        let has_room = self.stream_deletes < MAX_STREAM_DELETES;
        let deletes = if has_room { self.hidden.matching(&labels, &self.budget).ok() } else { None };
        self.stream_deletes += deletes.as_ref().map_or(0, Vec::len);
        let visibility = Arc::new(StreamVisibility { id, expiry, deletes, labels });
        if self.streams.len() >= MAX_STREAMS {
            self.streams.clear();
        }
        self.streams.insert(id, Arc::clone(&visibility));
        Ok(visibility)
    }

    /// Passes the visible parts of a range of rows to `found`. The rows belong to the stream and are sorted by time.
    /// Delete requests in `applied`, which is sorted, are skipped.
    ///
    /// Needs the times of the chunk, and all columns if a delete request touches them.
    pub fn visible(
        &mut self,
        visibility: &StreamVisibility,
        chunk: &Chunk,
        rows: Range<usize>,
        applied: &[DeleteRequestId],
        decoder: &mut Decoder,
        found: &mut impl FnMut(Range<usize>),
    ) -> Result<(), ReadFailure> {
        let times = chunk.times()?.get(rows.clone()).ok_or(ReadFailure::Plan)?;
        let before = |time: Timestamp| rows.start + times.partition_point(|row| *row < time.nanos());
        let mut next = before(visibility.expiry);
        // By row of `rows`. Empty until a delete request touches one.
        let mut is_deleted = Vec::new();
        self.budget.check().map_err(EvalError::from)?;
        let indexes = match &visibility.deletes {
            Some(known) => Cow::Borrowed(known.as_slice()),
            None => Cow::Owned(self.hidden.matching(&visibility.labels, &self.budget)?),
        };
        for index in indexes.iter().map(|index| *index as usize) {
            let delete = &self.hidden.deletes[index];
            let range = before(delete.start).max(next)..before(delete.end);
            if range.is_empty() || applied.binary_search(&delete.id).is_ok() {
                continue;
            }
            self.budget.check().map_err(EvalError::from)?;
            self.last_request = Some(delete.id);
            is_deleted.resize(rows.len(), false);
            let deleted = find_deleted(delete, visibility, chunk, range, decoder, &self.budget)?;
            self.deleted[index] += deleted.len() as u64;
            deleted.into_iter().for_each(|row| is_deleted[row - rows.start] = true);
        }
        for (row, _) in rows.clone().zip(is_deleted).filter(|(_, is_deleted)| *is_deleted) {
            if next < row {
                found(next..row);
            }
            next = row + 1;
        }
        if next < rows.end {
            found(next..rows.end);
        }
        Ok(())
    }
}

impl StreamVisibility {
    /// Whether rows between these times, both inclusive, can be hidden.
    pub fn touches(&self, hidden: &HiddenRows, first: Timestamp, last: Timestamp) -> bool {
        let touches = |index: &u32| hidden.deletes[*index as usize].touches(first, last);
        first < self.expiry
            || self
                .deletes
                .as_ref()
                .map_or_else(|| hidden.may_be_deleted(first, last), |all| all.iter().any(touches))
    }

    /// Whether all rows between these times, both inclusive, are known to be hidden, whatever their lines are.
    pub fn hides_all(&self, hidden: &HiddenRows, first: Timestamp, last: Timestamp) -> bool {
        let mut deletes = self.deletes.iter().flatten().map(|index| &hidden.deletes[*index as usize]);
        last < self.expiry
            || deletes
                .any(|delete| delete.filter.matches_all_rows() && delete.start <= first && last < delete.end)
    }
}

/// The rows that the query of the delete request returns.
fn find_deleted(
    delete: &DeletedRows,
    visibility: &StreamVisibility,
    chunk: &Chunk,
    range: Range<usize>,
    decoder: &mut Decoder,
    budget: &Arc<QueryBudget>,
) -> Result<Vec<usize>, ReadFailure> {
    if delete.filter.matches_all_rows() {
        return Ok(range.collect());
    }
    let cannot_apply = |problem: &str| {
        let id = request_id(delete.id);
        EvalError::Filter(format!(
            "delete request {id} cannot be applied: {problem}; cancel it, or query another time range"
        ))
    };
    if let Some(problem) = delete.filter.problem() {
        return Err(cannot_apply(problem).into());
    }
    let mut deleted = Vec::new();
    let lines = chunk.lines(decoder)?;
    let candidates: Vec<usize> =
        range.filter(|row| delete.filter.needles().may_match(lines.get(*row))).collect();
    for rows in candidates.chunks(MATCH_ROWS) {
        let mut metadata = Vec::with_capacity(rows.len());
        for row in rows {
            metadata.push(chunk.row_metadata(*row, decoder)?);
        }
        let times = chunk.times()?;
        let levels = chunk.levels(decoder)?;
        let input = rows.iter().zip(&metadata).map(|(row, metadata)| InputRow {
            stream: visibility.id,
            labels: &visibility.labels,
            order: RowOrder {
                timestamp: Timestamp::from_nanos(times[*row]),
                // Only results with several rows are ordered.
                stamp: PushStamp(0),
                index: 0,
            },
            line: lines.get(*row),
            metadata,
            level: levels.get(*row),
        });
        let matching = delete.filter.matching_rows(input, Timestamp::from_nanos(times[rows[0]]), budget);
        let matching = matching.map_err(|error| match error {
            EvalError::Filter(problem) => cannot_apply(&problem),
            other => other,
        })?;
        deleted.extend(matching.into_iter().map(|place| rows[place]));
    }
    Ok(deleted)
}

#[cfg(test)]
mod tests;
