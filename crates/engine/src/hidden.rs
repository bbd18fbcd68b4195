//! Rows that queries must not return: expired ones, and those that a delete request matches.
//!
//! All readers use this module, and the compactor uses it to remove rows permanently. So they always agree.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use larch_limits::Retention;
use larch_logql::{
    Expr, InputRow, LabelMatcher, LivePipeline, LogExpr, ParseError, QueryBudget, RegexError,
    RequiredNeedles, parse_log, scans,
};
use larch_segment::{Chunk, Decoder};
use larch_types::{ByteSize, Labels, PushStamp, RowOrder, StreamId, Timestamp, TombstoneId};

use crate::error::ReadFailure;

/// The rules for the rows of one tenant at one moment.
#[derive(Debug, Default)]
pub struct HiddenRows {
    expiry: Option<Expiry>,
    deletes: Vec<DeletedRows>,
}

#[derive(Debug)]
struct Expiry {
    retention: Retention,
    now: Timestamp,
}

/// The rows that a delete request matches.
#[derive(Debug)]
pub struct DeletedRows {
    id: TombstoneId,
    expr: LogExpr,
    matchers: Vec<LabelMatcher>,
    /// Texts that the line of a matching row contains.
    needles: RequiredNeedles,
    /// Inclusive.
    start: Timestamp,
    /// Exclusive.
    end: Timestamp,
}

/// The query of a delete request is invalid.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum InvalidDelete {
    #[error(transparent)]
    Query(#[from] ParseError),
    #[error(transparent)]
    Matcher(#[from] RegexError),
}

impl DeletedRows {
    /// Fails if the query is not a log query.
    pub fn new(
        id: TombstoneId,
        query: &str,
        (start, end): (Timestamp, Timestamp),
    ) -> Result<Self, InvalidDelete> {
        let expr = parse_log(query)?;
        let matchers = expr.matchers.iter().map(LabelMatcher::new).collect::<Result<_, _>>()?;
        let found = scans(&Expr::Log(expr.clone())).into_iter().next().map(|scan| scan.needles);
        Ok(Self { id, expr, matchers, needles: found.unwrap_or_default(), start, end })
    }

    /// Texts that the line of a matching row contains.
    pub fn needles(&self) -> &RequiredNeedles {
        &self.needles
    }

    pub fn matches_stream(&self, labels: &Labels) -> bool {
        let matches = |matcher: &LabelMatcher| {
            matcher.matches(labels.get(matcher.name()).unwrap_or_default().as_bytes())
        };
        self.matchers.iter().all(matches)
    }

    fn touches(&self, first: Timestamp, last: Timestamp) -> bool {
        self.start <= last && first < self.end
    }

    /// Returns false if the line proves that the row does not match.
    fn may_match(&self, line: &[u8]) -> bool {
        self.needles.0.iter().all(|any_of| any_of.0.iter().any(|needle| needle.is_in(line)))
    }
}

impl HiddenRows {
    pub fn new(retention: Option<Retention>, now: Timestamp, deletes: Vec<DeletedRows>) -> Self {
        Self { expiry: retention.map(|retention| Expiry { retention, now }), deletes }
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

    /// Whether a delete request that is not in `applied` may match rows of the stream between these times, both inclusive.
    pub fn has_delete_for(
        &self,
        labels: &Labels,
        (first, last): (Timestamp, Timestamp),
        applied: &[TombstoneId],
    ) -> bool {
        let is_open = |delete: &&DeletedRows| delete.touches(first, last) && !applied.contains(&delete.id);
        self.deletes.iter().filter(is_open).any(|delete| delete.matches_stream(labels))
    }

    /// The delete requests that need the lines of rows between these times, both inclusive, with their needles.
    pub fn line_filters(
        &self,
        first: Timestamp,
        last: Timestamp,
    ) -> impl Iterator<Item = (TombstoneId, &RequiredNeedles)> {
        let needs_lines =
            move |delete: &&DeletedRows| !delete.expr.pipeline.is_empty() && delete.touches(first, last);
        self.deletes.iter().filter(needs_lines).map(|delete| (delete.id, delete.needles()))
    }

    /// Rows of the stream before this time have expired. `None` if they never do.
    pub fn expiry(&self, labels: &Labels) -> Option<Timestamp> {
        let expiry = self.expiry.as_ref()?;
        expiry.retention.expiry(labels, expiry.now)
    }

    /// Ids of all delete requests.
    pub fn deletes(&self) -> impl Iterator<Item = TombstoneId> {
        self.deletes.iter().map(|delete| delete.id)
    }
}

/// Memory for the rows that a delete request matches at once.
const MATCH_MEMORY: ByteSize = ByteSize::mib(256);

/// Rows that are matched at once.
const MATCH_ROWS: usize = 256;

/// Maximum number of streams to remember. When it is exceeded, the cache is cleared.
const MAX_STREAMS: usize = 100_000;

/// Finds the hidden rows of chunks. It remembers the rules of each stream.
pub struct RowHider {
    hidden: Arc<HiddenRows>,
    /// By the index of the delete request. Created on first use, because regexes take long to compile.
    pipelines: Vec<Option<LivePipeline>>,
    streams: HashMap<StreamId, Arc<StreamRules>>,
    /// Rows that were hidden by each delete request.
    deleted: Vec<u64>,
}

/// The rules for one stream.
#[derive(Debug)]
pub struct StreamRules {
    id: StreamId,
    labels: Labels,
    expiry: Timestamp,
    /// Indexes of the delete requests whose selector matches.
    deletes: Vec<usize>,
}

impl RowHider {
    pub fn new(hidden: Arc<HiddenRows>) -> Self {
        let pipelines = hidden.deletes.iter().map(|_| None).collect();
        let deleted = vec![0; hidden.deletes.len()];
        Self { hidden, pipelines, streams: HashMap::new(), deleted }
    }

    /// The number of rows that each delete request has hidden so far. A row counts for each request that matches it.
    pub fn deleted_rows(&self) -> impl Iterator<Item = (TombstoneId, u64)> {
        self.hidden.deletes().zip(self.deleted.iter().copied())
    }

    /// The rules for a stream. `labels` is only called for unknown streams.
    pub fn stream<E>(
        &mut self,
        id: StreamId,
        labels: impl FnOnce() -> Result<Labels, E>,
    ) -> Result<Arc<StreamRules>, E> {
        if let Some(known) = self.streams.get(&id) {
            return Ok(Arc::clone(known));
        }
        let labels = labels()?;
        let expiry = self.hidden.expiry(&labels).unwrap_or(Timestamp::MIN);
        let deletes = self.hidden.deletes.iter().enumerate();
        let deletes = deletes.filter(|(_, delete)| delete.matches_stream(&labels)).map(|(index, _)| index);
        let rules = Arc::new(StreamRules { id, expiry, deletes: deletes.collect(), labels });
        if self.streams.len() >= MAX_STREAMS {
            self.streams.clear();
        }
        self.streams.insert(id, Arc::clone(&rules));
        Ok(rules)
    }

    /// Passes the visible parts of a range of rows to `found`. The rows belong to the stream and are sorted by time.
    /// Delete requests in `applied` are skipped.
    ///
    /// Needs the times of the chunk, and all columns if a delete request touches them.
    pub fn visible(
        &mut self,
        rules: &StreamRules,
        chunk: &Chunk,
        rows: Range<usize>,
        applied: &[TombstoneId],
        decoder: &mut Decoder,
        found: &mut impl FnMut(Range<usize>),
    ) -> Result<(), ReadFailure> {
        let times = chunk.times()?.get(rows.clone()).ok_or(ReadFailure::Plan)?;
        let before = |time: Timestamp| rows.start + times.partition_point(|row| *row < time.nanos());
        let mut next = before(rules.expiry);
        let mut deleted = Vec::new();
        for index in &rules.deletes {
            let delete = &self.hidden.deletes[*index];
            if applied.contains(&delete.id) {
                continue;
            }
            let range = before(delete.start).max(next)..before(delete.end);
            if range.is_empty() {
                continue;
            }
            let before_delete = deleted.len();
            if delete.expr.pipeline.is_empty() {
                deleted.extend(range);
            } else {
                let pipeline = pipeline_of(&mut self.pipelines[*index], &delete.expr)?;
                find_deleted(pipeline, delete, rules, chunk, range, decoder, &mut deleted)?;
            }
            self.deleted[*index] += (deleted.len() - before_delete) as u64;
        }
        deleted.sort_unstable();
        deleted.dedup();
        for row in deleted {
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

impl StreamRules {
    /// Whether rows between these times, both inclusive, can be hidden.
    pub fn touches(&self, hidden: &HiddenRows, first: Timestamp, last: Timestamp) -> bool {
        first < self.expiry || self.deletes.iter().any(|index| hidden.deletes[*index].touches(first, last))
    }

    /// Whether all rows between these times, both inclusive, are hidden, whatever their lines are.
    pub fn hides_all(&self, hidden: &HiddenRows, first: Timestamp, last: Timestamp) -> bool {
        let mut deletes = self.deletes.iter().map(|index| &hidden.deletes[*index]);
        last < self.expiry
            || deletes
                .any(|delete| delete.expr.pipeline.is_empty() && delete.start <= first && last < delete.end)
    }
}

fn pipeline_of<'p>(
    known: &'p mut Option<LivePipeline>,
    expr: &LogExpr,
) -> Result<&'p mut LivePipeline, ReadFailure> {
    if let Some(pipeline) = known {
        return Ok(pipeline);
    }
    Ok(known.insert(LivePipeline::new(expr, &QueryBudget::new(MATCH_MEMORY))?))
}

/// Adds the rows that the query of the delete request returns.
fn find_deleted(
    pipeline: &mut LivePipeline,
    delete: &DeletedRows,
    rules: &StreamRules,
    chunk: &Chunk,
    range: Range<usize>,
    decoder: &mut Decoder,
    deleted: &mut Vec<usize>,
) -> Result<(), ReadFailure> {
    let lines = chunk.lines(decoder)?;
    let candidates: Vec<usize> = range.filter(|row| delete.may_match(lines.get(*row))).collect();
    for rows in candidates.chunks(MATCH_ROWS) {
        let mut metadata = Vec::with_capacity(rows.len());
        for row in rows {
            metadata.push(chunk.row_metadata(*row, decoder)?);
        }
        let (times, levels) = (chunk.times()?, chunk.levels(decoder)?);
        let input = rows.iter().zip(&metadata).map(|(row, metadata)| InputRow {
            stream: rules.id,
            labels: &rules.labels,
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
        let matching = pipeline.run(input, Timestamp::from_nanos(times[rows[0]]))?;
        deleted.extend(matching.into_iter().map(|(place, _)| rows[place]));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
