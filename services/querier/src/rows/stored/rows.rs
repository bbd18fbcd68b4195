//! Merges rows of planned chunks in the order of time.
//!
//! A chunk is opened shortly before the merge reaches its time range, so memory holds only chunks that
//! overlap in time. If the caller stops early, the other chunks are never read.

use std::collections::{BinaryHeap, HashMap, VecDeque};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesOrdered, StreamExt};
use larch_proto::{Direction, Pair, PlannedSegment};
use larch_rpc::CallError;
use larch_segment::Decoder;
use larch_types::{TenantId, Timestamp};

use super::open::{OpenChunk, open};
use crate::rows::budget::Budget;
use crate::rows::chunks::{PlannedUnits, ReadUnit, Reader, group_chunks, invalid_plan};
use crate::rows::row::QueryRow;
use crate::rows::stream::{Stream, Streams};

const BATCH_ROWS: usize = 4096;

/// Most levels whose texts rows share. Larch detects seven levels, but clients can push any.
const MAX_LEVELS: usize = 64;

pub(crate) struct StoredRows {
    reader: Arc<Reader>,
    tenant: TenantId,
    /// Streams of each planned segment.
    streams: Vec<Vec<PlannedStream>>,
    /// The next unit is last.
    unopened: Vec<ReadUnit>,
    /// Units that are being opened: the time of their first row, and their number of chunks.
    coming: VecDeque<(Timestamp, usize)>,
    opening: FuturesOrdered<BoxFuture<'static, Result<Vec<OpenChunk>, CallError>>>,
    /// How many chunks are opened in advance. Doubles from 1, because many queries need few rows.
    ahead: usize,
    max_ahead: usize,
    open: HashMap<u64, OpenChunk>,
    next_chunk: u64,
    /// Next row of each open chunk, as [`rank`](Self::rank) and the number of the chunk. The greatest rank is
    /// next.
    heads: BinaryHeap<(i128, u64)>,
    levels: HashMap<String, Arc<str>>,
    decoder: Decoder,
}

struct PlannedStream {
    text: String,
    interned: Option<Arc<Stream>>,
}

impl StoredRows {
    pub(crate) fn new(
        reader: Reader,
        tenant: TenantId,
        plan: Vec<PlannedSegment>,
        max_ahead: usize,
    ) -> Result<Self, CallError> {
        let PlannedUnits { streams, units: unopened } = group_chunks(plan, reader.direction)?;
        let stream = |text: String| PlannedStream { text, interned: None };
        let streams = streams.into_iter().map(|texts| texts.into_iter().map(stream).collect()).collect();
        Ok(Self {
            reader: Arc::new(reader),
            tenant,
            streams,
            unopened,
            coming: VecDeque::new(),
            opening: FuturesOrdered::new(),
            ahead: 1,
            max_ahead: max_ahead.max(1),
            open: HashMap::new(),
            next_chunk: 0,
            heads: BinaryHeap::new(),
            levels: HashMap::new(),
            decoder: Decoder::new(),
        })
    }

    /// Returns the next rows, or `None` after the last one.
    ///
    /// # Cancel safety
    /// The future can be dropped and the call repeated: it only waits while it has no rows.
    pub(crate) async fn next_batch(
        &mut self,
        streams: &mut Streams,
        budget: &mut Budget,
    ) -> Result<Option<Vec<QueryRow>>, CallError> {
        let mut batch = Vec::new();
        loop {
            if self.must_open() {
                if !batch.is_empty() {
                    return Ok(Some(batch));
                }
                self.open_next(budget).await?;
                continue;
            }
            match self.pop(streams, budget).await? {
                Some(row) => batch.push(row),
                None => return Ok((!batch.is_empty()).then_some(batch)),
            }
            if batch.len() == BATCH_ROWS {
                return Ok(Some(batch));
            }
        }
    }

    /// Sort key of a time: the next row has the greatest rank.
    fn rank(&self, time: i64) -> i128 {
        match self.reader.direction {
            Direction::Forward => -i128::from(time),
            Direction::Backward => i128::from(time),
        }
    }

    fn first_time(&self, unit: &ReadUnit) -> Timestamp {
        match self.reader.direction {
            Direction::Forward => unit.first,
            Direction::Backward => unit.last,
        }
    }

    /// Whether an unopened unit can have the next row.
    fn must_open(&self) -> bool {
        let unopened = self.unopened.last().map(|unit| self.first_time(unit));
        let Some(next) = self.coming.front().map(|(time, _)| *time).or(unopened) else { return false };
        self.heads.peek().is_none_or(|(rank, _)| self.rank(next.nanos()) > *rank)
    }

    async fn open_next(&mut self, budget: &mut Budget) -> Result<(), CallError> {
        self.begin_opening();
        let Some(opened) = self.opening.next().await else { return Ok(()) };
        self.coming.pop_front();
        self.ahead = (self.ahead * 2).min(self.max_ahead);
        // Prefetches chunks while the caller uses the rows of this one.
        self.begin_opening();
        for chunk in opened? {
            let Some(next) = chunk.rows.last() else { continue };
            budget.take(chunk.bytes)?;
            self.heads.push((self.rank(next.time), self.next_chunk));
            self.open.insert(self.next_chunk, chunk);
            self.next_chunk += 1;
        }
        Ok(())
    }

    fn begin_opening(&mut self) {
        let mut chunks: usize = self.coming.iter().map(|(_, chunks)| chunks).sum();
        while chunks < self.ahead {
            let Some(unit) = self.unopened.pop() else { break };
            chunks += unit.chunks.len();
            self.coming.push_back((self.first_time(&unit), unit.chunks.len()));
            self.opening.push_back(Box::pin(open(Arc::clone(&self.reader), unit)));
        }
    }

    async fn pop(
        &mut self,
        streams: &mut Streams,
        budget: &mut Budget,
    ) -> Result<Option<QueryRow>, CallError> {
        let Some((_, number)) = self.heads.pop() else { return Ok(None) };
        let Some(chunk) = self.open.get_mut(&number) else { return Ok(None) };
        let Some(place) = chunk.rows.pop() else { return Ok(None) };
        let next = chunk.rows.last().map(|row| row.time);
        let planned = &mut self.streams[chunk.segment];
        let stream = intern(planned, place.stream, &self.tenant, streams, budget)?;
        let number_in_chunk = place.row as usize;
        let details = read_details(chunk, number_in_chunk, &mut self.levels, &mut self.decoder);
        let RowDetails { metadata, level } = match details {
            Ok(details) => details,
            Err(error) => return Err(chunk.stamps.report_unreadable(error).await),
        };
        let row = QueryRow {
            stream,
            timestamp: Timestamp::from_nanos(place.time),
            tie: None,
            late: Some(chunk.stamps.tie(place.row)),
            line: chunk.line(place),
            metadata,
            level,
        };
        match next {
            Some(time) => self.heads.push((self.rank(time), number)),
            None => {
                let closed = self.open.remove(&number);
                budget.give_back(closed.map_or(0, |chunk| chunk.bytes));
            }
        }
        Ok(Some(row))
    }
}

struct RowDetails {
    metadata: Vec<Pair>,
    level: Option<Arc<str>>,
}

fn read_details(
    chunk: &OpenChunk,
    row: usize,
    levels: &mut HashMap<String, Arc<str>>,
    decoder: &mut Decoder,
) -> Result<RowDetails, larch_segment::ReadError> {
    let pairs = chunk.details.row_metadata(row, decoder)?;
    let metadata = pairs.into_iter().map(|(name, value)| Pair { name: name.into(), value: value.into() });
    let metadata = metadata.collect();
    let Some(level) = chunk.details.levels(decoder)?.get(row) else {
        return Ok(RowDetails { metadata, level: None });
    };
    if let Some(known) = levels.get(level) {
        return Ok(RowDetails { metadata, level: Some(Arc::clone(known)) });
    }
    let shared: Arc<str> = level.into();
    if levels.len() < MAX_LEVELS {
        levels.insert(level.to_owned(), Arc::clone(&shared));
    }
    Ok(RowDetails { metadata, level: Some(shared) })
}

fn intern(
    planned: &mut [PlannedStream],
    place: u32,
    tenant: &TenantId,
    streams: &mut Streams,
    budget: &mut Budget,
) -> Result<Arc<Stream>, CallError> {
    let stream = planned.get_mut(place as usize).ok_or_else(invalid_plan)?;
    if let Some(interned) = &stream.interned {
        return Ok(Arc::clone(interned));
    }
    let interned = streams.intern(tenant, &stream.text, budget)?;
    stream.interned = Some(Arc::clone(&interned));
    Ok(interned)
}
