//! Evaluates log queries: selects rows and sorts them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use larch_types::{Direction, PushStamp, RowOrder, Span, StreamId, Timestamp};

use crate::ast::LogExpr;
use crate::budget::{Memory, QueryBudget};
use crate::build;
use crate::check::check_log_stages;
use crate::eval::Identity;
use crate::eval::streams::Streams;
use crate::eval::{EntryLabels, EvalError, EvalLimits, InputRow, LabelSet, LogRow, OrderedRow, Origin};
use crate::order::{front_filters, run_order};
use crate::stage::{Hints, Pipeline, Row};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogParams {
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
    pub direction: Direction,
    /// Maximum number of rows in the result.
    pub limit: usize,
    /// Minimum time between two rows of the result. Rows that are closer to the previous one are dropped.
    /// Zero keeps all rows.
    pub interval: Span,
    /// The time that templates see.
    pub now: Timestamp,
}

/// The evaluation of a log query. Add all rows, then call `finish`.
#[derive(Debug)]
pub struct LogEvaluation {
    params: LogParams,
    streams: Streams,
    stages: Arc<Stages>,
    buffer: RowBuffer,
    memory: Memory,
    passed: u64,
    duplicates: u64,
}

#[derive(Debug)]
struct Stages {
    /// The line filters in front of all other stages.
    filters: Pipeline,
    /// The other stages.
    others: Pipeline,
}

impl LogEvaluation {
    /// Refuses invalid queries before any row is read.
    pub fn new(expr: &LogExpr, params: LogParams, limits: &EvalLimits) -> Result<Self, EvalError> {
        check_log_stages(expr)?;
        let mut filters = run_order(&expr.pipeline);
        let others = filters.split_off(front_filters(&filters));
        let streams = Streams::new(&expr.matchers)?;
        let filters = build::pipeline(filters, &Hints::all())?;
        let stages = Stages { filters, others: build::pipeline(others, &Hints::all())? };
        let memory = Memory::new(limits.max_memory);
        let stages = Arc::new(stages);
        let buffer = RowBuffer::default();
        Ok(Self { params, streams, stages, buffer, memory, passed: 0, duplicates: 0 })
    }

    /// Also counts the memory in a shared budget.
    #[must_use]
    pub fn within(mut self, budget: &Arc<QueryBudget>) -> Self {
        self.memory = Memory::of(budget);
        self
    }

    /// Returns an empty evaluation of the same query, for another thread. `absorb` combines them.
    pub fn clone_empty(&self) -> Self {
        Self {
            params: self.params,
            streams: self.streams.clone_empty(),
            stages: Arc::clone(&self.stages),
            buffer: RowBuffer::default(),
            memory: Memory::of(self.memory.budget()),
            passed: 0,
            duplicates: 0,
        }
    }

    /// Adds the rows of another evaluation of the same query.
    pub fn absorb(&mut self, other: Self) -> Result<(), EvalError> {
        let Self { streams, buffer, passed, duplicates, mut memory, .. } = other;
        self.passed += passed;
        self.duplicates += duplicates;
        for (rank, rows) in buffer.by_time {
            if rank > self.last_rank() {
                break;
            }
            for (identity, row) in rows {
                if self.buffer.merge_duplicate(rank, identity, row.order) {
                    // Both evaluations counted this row as new.
                    self.duplicates += 1;
                    self.passed -= 1;
                    continue;
                }
                let Some(labels) = streams.labels(row.stream) else { continue };
                let stream = self.streams.add(row.id, labels, &mut self.memory)?;
                memory.give_back(row.row.bytes());
                self.memory.take(row.row.bytes())?;
                self.buffer.insert(rank, identity, BufferedRow { stream, ..row });
            }
            let dropped = self.buffer.evict(&self.params);
            self.memory.give_back(dropped);
        }
        Ok(())
    }

    /// Whether a row after this time, in the direction of the query, could still be in the result. If not,
    /// callers that read in this order can stop.
    pub fn wants_behind(&self, time: Timestamp) -> bool {
        self.params.rank(time) < self.last_rank()
    }

    /// The greatest [rank](LogParams::rank) that can still be in the answer.
    pub fn last_rank(&self) -> i64 {
        if !self.params.interval.is_zero() {
            return self.buffer.last_thinned;
        }
        if self.buffer.rows < self.params.limit {
            return i64::MAX;
        }
        self.buffer.by_time.last_key_value().map_or(i64::MIN, |(last, _)| *last)
    }

    /// The number of rows that passed the pipeline.
    pub fn passed(&self) -> u64 {
        self.passed
    }

    /// The number of duplicate rows.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Adds rows of any streams and times. Rows outside the query are skipped.
    pub fn add<'r>(&mut self, rows: impl IntoIterator<Item = InputRow<'r>>) -> Result<(), EvalError> {
        let mut work = Row::within(self.params.now, self.memory.budget());
        for row in rows {
            self.add_row(&row, false, &mut work)?;
        }
        Ok(())
    }

    /// Like `add`, for rows that pass the first [`front_filters`] stages.
    pub fn add_filtered<'r>(
        &mut self,
        rows: impl IntoIterator<Item = InputRow<'r>>,
    ) -> Result<(), EvalError> {
        let mut work = Row::within(self.params.now, self.memory.budget());
        for row in rows {
            self.add_row(&row, true, &mut work)?;
        }
        Ok(())
    }

    fn add_row<'r>(
        &mut self,
        row: &InputRow<'r>,
        is_filtered: bool,
        work: &mut Row<'r>,
    ) -> Result<(), EvalError> {
        let time = row.timestamp();
        if time < self.params.start || time >= self.params.end {
            return Ok(());
        }
        let rank = self.params.rank(time);
        if rank > self.last_rank() {
            return Ok(());
        }
        let Some(stream) = self.streams.place(row, &mut self.memory)? else { return Ok(()) };
        let identity = row.identity();
        let order = (row.order.stamp, row.order.index);
        if self.buffer.merge_duplicate(rank, identity, order) {
            self.duplicates += 1;
            return Ok(());
        }
        row.load_into(work);
        let passes = (is_filtered || self.stages.filters.run(work)) && self.stages.others.run(work);
        work.check()?;
        if !passes {
            return Ok(());
        }
        self.passed += 1;
        let labels = self.buffer.labels(stream, work);
        let shown = LogRow { timestamp: time, line: work.line().into(), labels };
        self.memory.take(shown.bytes())?;
        self.buffer.insert(rank, identity, BufferedRow { stream, id: row.stream, order, row: shown });
        let dropped = self.buffer.evict(&self.params);
        self.memory.give_back(dropped);
        Ok(())
    }

    /// Returns the rows in the direction of the query. Rows of one time are sorted by stream, in the same
    /// order for both directions. Within a stream, backward is the reverse of forward.
    pub fn finish(self) -> Vec<LogRow> {
        self.finish_with_origins().into_iter().map(|(_, row)| row).collect()
    }

    /// Returns `limit` rows and all others with the time of the last one, in the direction of the query. Rows of
    /// one time are in no defined order. Only for queries without an interval.
    pub fn finish_with_ties(self) -> Vec<OrderedRow> {
        let mut out = Vec::with_capacity(self.buffer.rows);
        for (identity, kept) in self.buffer.by_time.into_values().flatten() {
            let (stamp, index) = kept.order;
            let order = RowOrder { timestamp: kept.row.timestamp, stamp, index };
            out.push(OrderedRow { origin: Origin { stream: kept.id, identity }, order, row: kept.row });
        }
        out
    }

    /// Like `finish`, with the origin of each row.
    pub fn finish_with_origins(self) -> Vec<(Origin, LogRow)> {
        let ranks = self.streams.ranks();
        let is_backward = self.params.direction == Direction::Backward;
        let mut out: Vec<(Origin, LogRow)> = Vec::new();
        for rows in self.buffer.by_time.into_values() {
            let mut rows: Vec<(Identity, BufferedRow)> = rows.into_iter().collect();
            rows.sort_by(|(left_identity, left), (right_identity, right)| {
                // The identity makes the order stable for sources that do not keep the order of pushes.
                let within = left.order.cmp(&right.order).then(left_identity.cmp(right_identity));
                let within = if is_backward { within.reverse() } else { within };
                ranks[left.stream as usize].cmp(&ranks[right.stream as usize]).then(within)
            });
            for (identity, kept) in rows {
                if out.len() == self.params.limit {
                    return out;
                }
                let is_near = |(_, last): &(Origin, LogRow)| {
                    let apart = last.timestamp.since(kept.row.timestamp).nanos().saturating_abs();
                    apart < self.params.interval.nanos()
                };
                if !out.last().is_some_and(is_near) {
                    out.push((Origin { stream: kept.id, identity }, kept.row));
                }
            }
        }
        out
    }
}

impl LogParams {
    /// The order of rows: those with a smaller rank come first.
    pub fn rank(&self, time: Timestamp) -> i64 {
        match self.direction {
            Direction::Forward => time.nanos(),
            // Inverting the bits works like a negation, without overflow.
            Direction::Backward => !time.nanos(),
        }
    }
}

/// The order of rows with the same stream and time.
type PushOrder = (PushStamp, u32);

#[derive(Debug)]
struct BufferedRow {
    stream: u32,
    id: StreamId,
    order: PushOrder,
    row: LogRow,
}

/// The best rows so far. Rows with equal timestamps are kept or dropped together, because their order is only
/// known when all rows have been added.
#[derive(Debug)]
struct RowBuffer {
    by_time: BTreeMap<i64, HashMap<Identity, BufferedRow>>,
    rows: usize,
    /// With an interval: rows with a greater rank cannot be in the result.
    last_thinned: i64,
    /// Rows added since `last_thinned` was computed.
    rows_since: usize,
    /// The labels of each stream, shared by rows whose stages do not change them.
    stream_labels: Vec<Option<Arc<LabelSet>>>,
}

/// With an interval, `last_thinned` is computed again after this many rows, or after as many as the limit.
const MIN_ROWS_SINCE: usize = 64;

impl Default for RowBuffer {
    fn default() -> Self {
        Self {
            by_time: BTreeMap::new(),
            rows: 0,
            last_thinned: i64::MAX,
            rows_since: 0,
            stream_labels: Vec::new(),
        }
    }
}

impl RowBuffer {
    /// Whether the row is a duplicate. The copy that was pushed first decides its order.
    fn merge_duplicate(&mut self, rank: i64, identity: Identity, order: PushOrder) -> bool {
        let Some(known) = self.by_time.get_mut(&rank).and_then(|rows| rows.get_mut(&identity)) else {
            return false;
        };
        known.order = known.order.min(order);
        true
    }

    fn insert(&mut self, rank: i64, identity: Identity, row: BufferedRow) {
        self.by_time.entry(rank).or_default().insert(identity, row);
        self.rows += 1;
    }

    /// Drops rows that cannot be in the result, and returns their size in bytes.
    fn evict(&mut self, params: &LogParams) -> usize {
        let is_thinned = !params.interval.is_zero();
        if is_thinned {
            self.rows_since += 1;
            if self.rows_since < params.limit.max(MIN_ROWS_SINCE) {
                return 0;
            }
            self.rows_since = 0;
            self.last_thinned = self.last_thinned(params);
        }
        let mut dropped = 0;
        while let Some(last) = self.by_time.last_entry() {
            let is_needed = match is_thinned {
                true => *last.key() <= self.last_thinned,
                false => self.rows - last.get().len() < params.limit,
            };
            if is_needed {
                break;
            }
            let rows = last.remove();
            self.rows -= rows.len();
            dropped += rows.values().map(|kept| kept.row.bytes()).sum::<usize>();
        }
        dropped
    }

    /// Returns the rank of the last row that is shown if no more rows are added, or the greatest rank if
    /// there are too few rows. More rows can only make it smaller. With an interval of 10 and a limit of 3:
    ///
    /// ```text
    /// 0 4 12 19 25 31      shows 0 12 25
    /// 0 4 10 12 19 25 31   shows 0 10 25
    /// 0 4 10 12 19 20 25   shows 0 10 20
    /// ```
    fn last_thinned(&self, params: &LogParams) -> i64 {
        let mut next = i64::MIN;
        let mut last = i64::MIN;
        for _ in 0..params.limit {
            let Some((rank, _)) = self.by_time.range(next..).next() else { return i64::MAX };
            last = *rank;
            next = last.saturating_add(params.interval.nanos());
        }
        last
    }

    fn labels(&mut self, stream: u32, row: &Row<'_>) -> EntryLabels {
        let mut labels = EntryLabels::of(row);
        let place = stream as usize;
        if self.stream_labels.len() <= place {
            self.stream_labels.resize(place + 1, None);
        }
        match &self.stream_labels[place] {
            Some(known) if *known == labels.stream => labels.stream = known.clone(),
            _ => self.stream_labels[place] = Some(labels.stream.clone()),
        }
        labels
    }
}

impl LogRow {
    /// The approximate memory.
    pub(crate) fn bytes(&self) -> usize {
        // The row, its identity, and its share of the tables.
        const ROW_BYTES: usize = std::mem::size_of::<BufferedRow>() + 64;
        ROW_BYTES + self.line.len() + self.labels.metadata.bytes() + self.labels.parsed.bytes()
    }
}
