//! Reads matching rows in order, batch by batch.
//!
//! This is a k-way merge over chunks. A chunk is opened only when the merge reaches its time range, so memory holds only
//! chunks that overlap in time, and a query with a limit stops early. Rows that two sources have are one row.

use std::cmp::{Ordering, Reverse};
use std::collections::{BinaryHeap, HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{StreamExt, unfold};
use larch_proto::{Direction, NeedleGroup, Pair, Row, RowBatch, TieOrder};
use larch_rpc::{CallError, CallStream};
use larch_segment::{Chunk, ChunkInfo, Columns, Decoder, ReadError, RowIdentity, RowStamp};
use larch_types::{StreamId, StreamOrder, Timestamp};

use super::SelectedSource;
use super::first_rows::FirstRows;
use super::needles::{LabelledStreams, RowNeedles};
use super::open_chunk::OpenChunk;
use super::visible_rows::{Part, VisibleRows};
use crate::selection::VisibleSelection;
use crate::selection::source::Source;

/// Size of a batch: large enough to be worth a message, small enough to be buffered.
const BATCH_ROWS: usize = 4096;
const BATCH_BYTES: usize = 1 << 20;
/// After this many rows the merge yields to other tasks. They take a fraction of a millisecond.
const YIELD_AFTER_ROWS: u32 = 256;

pub(super) struct RowsQuery {
    pub(super) selection: VisibleSelection,
    pub(super) needles: Vec<NeedleGroup>,
    pub(super) direction: Direction,
    /// Number of rows; 0 means all. Rows with the time of the last one are added to them.
    pub(super) limit: u64,
}

/// Returns the rows sorted by time, stream order and push. Each batch is computed when the client is ready for it.
pub(super) async fn read(sources: Vec<Source>, query: RowsQuery) -> Result<CallStream<RowBatch>, CallError> {
    let merge = Merge::new(sources, query).await?;
    let batches = unfold(Some(merge), |state| async {
        let mut merge = state?;
        match merge.next_batch().await {
            Ok(None) => None,
            Ok(Some(batch)) => Some((Ok(batch), Some(merge))),
            Err(error) => Some((Err(error), None)),
        }
    });
    Ok(batches.boxed())
}

struct Merge {
    query: RowsQuery,
    needles: RowNeedles,
    sources: Vec<SelectedSource>,
    /// One for each source.
    first_rows: Vec<FirstRows>,
    /// One for each source.
    labelled: Vec<LabelledStreams>,
    /// Chunks that are not open yet. The next one is last.
    unopened: Vec<UnopenedChunk>,
    /// The remaining matching rows of each open chunk. The next one is last. `None` after the last row.
    open: Vec<Option<Vec<RowSortKey>>>,
    /// The next row of each open chunk.
    heads: BinaryHeap<MergeHead>,
    streams: Streams,
    /// Rows of one stream with the same time, without duplicates. The next one is last.
    ties: Vec<MergeHead>,
    /// How many rows the limit still allows.
    remaining: u64,
    /// Time of the last row that was sent.
    last: Option<i64>,
    decoder: Decoder,
    visible: VisibleRows,
}

struct UnopenedChunk {
    source: usize,
    number: usize,
    info: ChunkInfo,
}

/// The sort key of a row, and its place in its chunk.
#[derive(Debug, Clone, Copy)]
struct RowSortKey {
    time: i64,
    order: StreamOrder,
    /// Number of the stream in [`Streams`].
    stream: u32,
    stamp: RowStamp,
    row: u32,
}

#[derive(Clone)]
struct MergeHead {
    place: RowSortKey,
    source: usize,
    chunk: Arc<OpenChunk>,
    /// Index of the chunk in `Merge::open`.
    slot: usize,
    direction: Direction,
}

/// The streams of the result. Each source numbers its streams differently; here a stream has one number.
#[derive(Default)]
struct Streams {
    known: Vec<Stream>,
    by_id: HashMap<StreamId, u32>,
    /// By the index of the source and its own number of the stream.
    by_source: HashMap<(usize, u32), u32>,
}

struct Stream {
    id: StreamId,
    order: StreamOrder,
    labels: String,
}

/// A backward query reverses the order of times and of pushes, but not the order of streams.
fn compare(a: &RowSortKey, b: &RowSortKey, direction: Direction) -> Ordering {
    let forward = direction == Direction::Forward;
    let mirrored = |order: Ordering| if forward { order } else { order.reverse() };
    mirrored(a.time.cmp(&b.time))
        .then_with(|| (a.order, a.stream).cmp(&(b.order, b.stream)))
        .then_with(|| mirrored(a.stamp.cmp(&b.stamp)))
}

impl Merge {
    async fn new(sources: Vec<Source>, query: RowsQuery) -> Result<Self, CallError> {
        let mut selected = Vec::with_capacity(sources.len());
        let mut unopened = Vec::new();
        let needles = RowNeedles::new(&query.needles)?;
        let mut labelled = Vec::new();
        for (number, source) in sources.into_iter().enumerate() {
            let source = SelectedSource::new(source, &query.selection).await?;
            let mut chunks = source.chunks(&query.selection);
            if let Source::Segment(local) = &source.source
                && !chunks.is_empty()
            {
                let possible =
                    local.possible_chunks(&source.streams, &query.selection, &query.needles).await?;
                chunks.retain(|(chunk, _)| possible.chunks.contains(*chunk as u32));
            }
            for (chunk, info) in chunks {
                unopened.push(UnopenedChunk { source: number, number: chunk, info });
            }
            labelled.push(needles.labelled_streams(&source.source)?);
            selected.push(source);
        }
        match query.direction {
            Direction::Forward => unopened.sort_by_key(|chunk| Reverse(chunk.info.first_time)),
            Direction::Backward => unopened.sort_by_key(|chunk| chunk.info.last_time),
        }
        let remaining = if query.limit == 0 { u64::MAX } else { query.limit };
        Ok(Self {
            needles,
            labelled,
            visible: VisibleRows::new(&query.selection),
            first_rows: selected.iter().map(|_| FirstRows::new(query.limit, query.direction)).collect(),
            query,
            sources: selected,
            unopened,
            open: Vec::new(),
            heads: BinaryHeap::new(),
            streams: Streams::default(),
            ties: Vec::new(),
            remaining,
            last: None,
            decoder: Decoder::new(),
        })
    }

    async fn next_batch(&mut self) -> Result<Option<RowBatch>, CallError> {
        let mut batch = BatchBuilder::default();
        let mut rows: u32 = 0;
        while !batch.is_full() {
            rows += 1;
            if rows.is_multiple_of(YIELD_AFTER_ROWS) {
                tokio::task::yield_now().await;
            }
            let Some(head) = self.next_row().await? else { break };
            // All rows with the time of the last one are sent. Other nodes may have copies of some of them, so the caller
            // has to decide which of them are within the limit.
            if self.remaining == 0 && self.last != Some(head.place.time) {
                self.ties.clear();
                self.heads.clear();
                self.unopened.clear();
                break;
            }
            self.last = Some(head.place.time);
            let pushed = batch.push(&head.chunk, head.place, &self.streams, &mut self.decoder);
            pushed.map_err(|error| self.sources[head.source].source.unreadable(&error))?;
            self.remaining = self.remaining.saturating_sub(1);
        }
        Ok(batch.finish())
    }

    async fn next_row(&mut self) -> Result<Option<MergeHead>, CallError> {
        if let Some(head) = self.ties.pop() {
            return Ok(Some(head));
        }
        let Some(first) = self.next_head().await? else { return Ok(None) };
        if self.sources.len() == 1 {
            return Ok(Some(first));
        }
        let time = first.place.time;
        let stream = first.place.stream;
        let is_tie = |head: &MergeHead| (head.place.time, head.place.stream) == (time, stream);
        let mut ties = vec![first];
        loop {
            if self.must_open() {
                self.open_due_chunks().await?;
            }
            if !self.heads.peek().is_some_and(is_tie) {
                break;
            }
            ties.extend(self.take_head());
        }
        self.ties = self.deduplicate(ties)?;
        Ok(self.ties.pop())
    }

    /// Removes copies of the same row; the one with the smallest stamp stays. The next row is last in the result.
    fn deduplicate(&mut self, mut ties: Vec<MergeHead>) -> Result<Vec<MergeHead>, CallError> {
        if ties.len() > 1 {
            ties.sort_by_key(|head| head.place.stamp);
            let mut seen = HashSet::with_capacity(ties.len());
            let mut kept = Vec::with_capacity(ties.len());
            for head in ties {
                if seen.insert(self.identity(&head)?) {
                    kept.push(head);
                }
            }
            ties = kept;
            if self.query.direction == Direction::Forward {
                ties.reverse();
            }
        }
        Ok(ties)
    }

    fn identity(&mut self, head: &MergeHead) -> Result<RowIdentity, CallError> {
        let id = self.streams.known[head.place.stream as usize].id;
        let row = head.place.row as usize;
        let identity = |chunk: &OpenChunk, decoder: &mut Decoder| -> Result<RowIdentity, ReadError> {
            let line = chunk.line(row, decoder)?;
            let metadata = chunk.row_metadata(row, decoder)?;
            Ok(RowIdentity::of(id, Timestamp::from_nanos(head.place.time), line, metadata.into_iter()))
        };
        identity(&head.chunk, &mut self.decoder)
            .map_err(|error| self.sources[head.source].source.unreadable(&error))
    }

    async fn next_head(&mut self) -> Result<Option<MergeHead>, CallError> {
        // Without this check, every row would wait for a future.
        if self.must_open() {
            self.open_due_chunks().await?;
        }
        Ok(self.take_head())
    }

    /// Takes the next row of all open chunks.
    fn take_head(&mut self) -> Option<MergeHead> {
        let head = self.heads.pop()?;
        match self.open[head.slot].as_mut()?.pop() {
            Some(place) => self.heads.push(MergeHead { place, ..head.clone() }),
            None => self.open[head.slot] = None,
        }
        Some(head)
    }

    /// Opens chunks until no unopened one can have the next row.
    async fn open_due_chunks(&mut self) -> Result<(), CallError> {
        while self.must_open() {
            let Some(next) = self.unopened.pop() else { break };
            if self.first_rows.iter().any(|first| first.is_behind(next.nearest_time(self.query.direction))) {
                // All later chunks are behind the limit, too.
                self.unopened.clear();
                break;
            }
            let chunk = self.sources[next.source].source.chunk(next.number, Columns::ALL).await?;
            let selected = &self.sources[next.source];
            let selection = &self.query.selection;
            let visible = self.visible.find(selected, &chunk, selection, &mut self.decoder, |_| true).await?;
            let mut rows = self.matching_rows(&chunk, next.source, visible)?;
            let chunk = Arc::new(OpenChunk::new(chunk, rows.iter().map(|place| place.row).collect()));
            let direction = self.query.direction;
            rows.sort_unstable_by(|a, b| compare(b, a, direction));
            if let Some(place) = rows.pop() {
                let source = next.source;
                let slot = self.open.len();
                self.heads.push(MergeHead { place, source, chunk, slot, direction });
                self.open.push(Some(rows));
            }
            // Searching a chunk takes about as long as sending some hundred rows.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    fn must_open(&self) -> bool {
        let Some(next) = self.unopened.last() else { return false };
        let Some(head) = self.heads.peek() else { return true };
        let time = Timestamp::from_nanos(head.place.time);
        match self.query.direction {
            Direction::Forward => next.info.first_time <= time,
            Direction::Backward => next.info.last_time >= time,
        }
    }

    fn matching_rows(
        &mut self,
        chunk: &Chunk,
        source: usize,
        visible: Vec<Part>,
    ) -> Result<Vec<RowSortKey>, CallError> {
        let mut matching = Vec::new();
        let selected = &self.sources[source];
        if visible.is_empty() {
            return Ok(matching);
        }
        let unreadable = |error| selected.source.unreadable(&error);
        let found = self.needles.find_rows(chunk, &visible, &self.labelled[source], &mut self.decoder);
        let with_needles = found.map_err(unreadable)?;
        if with_needles.as_ref().is_some_and(Vec::is_empty) {
            return Ok(matching);
        }
        let times = chunk.times().map_err(unreadable)?;
        let stamps = chunk.stamps(&mut self.decoder).map_err(unreadable)?;
        // Finds the rows first and looks up only their streams: a chunk may have a million streams.
        let mut rows: Vec<(u32, u32)> = Vec::new();
        for (stream, range) in visible {
            match &with_needles {
                None => rows.extend(range.map(|row| (stream, row as u32))),
                Some(with_needles) => {
                    let first = with_needles.partition_point(|row| (*row as usize) < range.start);
                    let end = with_needles.partition_point(|row| (*row as usize) < range.end);
                    rows.extend(with_needles[first..end].iter().map(|row| (stream, *row)));
                }
            }
        }
        self.first_rows[source].add(rows.iter().map(|(_, row)| times[*row as usize]));
        for (stream, row) in rows {
            let time = times[row as usize];

            if self.first_rows.iter().any(|first| first.is_behind(time)) {
                continue;
            }
            // Never skips a row: every row has a stamp.
            let Some(stamp) = stamps.get(row as usize) else { continue };
            let stream = self.streams.number(&selected.source, source, stream)?;
            let order = self.streams.known[stream as usize].order;
            matching.push(RowSortKey { time, order, stream, stamp, row });
        }
        Ok(matching)
    }
}

impl UnopenedChunk {
    /// The time of its first possible row, in the order of the query.
    const fn nearest_time(&self, direction: Direction) -> i64 {
        match direction {
            Direction::Forward => self.info.first_time.nanos(),
            Direction::Backward => self.info.last_time.nanos(),
        }
    }
}

impl Streams {
    fn number(&mut self, source: &Source, place: usize, stream: u32) -> Result<u32, CallError> {
        if let Some(number) = self.by_source.get(&(place, stream)) {
            return Ok(*number);
        }
        let id = source.stream_id(stream)?;
        let number = match self.by_id.get(&id) {
            Some(number) => *number,
            None => {
                let labels = source.labels(stream)?;
                self.known.push(Stream { id, order: StreamOrder::of(&labels), labels: labels.canonical() });
                self.by_id.insert(id, self.known.len() as u32 - 1);
                self.known.len() as u32 - 1
            }
        };
        self.by_source.insert((place, stream), number);
        Ok(number)
    }
}

impl Ord for MergeHead {
    /// The heap returns the greatest head first, so the next row is the greatest.
    fn cmp(&self, other: &Self) -> Ordering {
        compare(&other.place, &self.place, self.direction).then_with(|| other.slot.cmp(&self.slot))
    }
}

impl PartialOrd for MergeHead {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for MergeHead {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for MergeHead {}

/// A batch that is being filled. Rows refer to shared texts by number.
#[derive(Default)]
struct BatchBuilder {
    batch: RowBatch,
    streams: HashMap<u32, u32>,
    levels: HashMap<String, u32>,
    bytes: usize,
}

impl BatchBuilder {
    fn is_full(&self) -> bool {
        self.batch.rows.len() >= BATCH_ROWS || self.bytes >= BATCH_BYTES
    }

    fn push(
        &mut self,
        chunk: &OpenChunk,
        place: RowSortKey,
        streams: &Streams,
        decoder: &mut Decoder,
    ) -> Result<(), ReadError> {
        let row = place.row as usize;
        let line = Bytes::copy_from_slice(chunk.line(row, decoder)?);
        let level = chunk.levels(decoder)?.get(row).map(|level| self.level(level));
        let mut metadata = Vec::new();
        self.bytes += line.len();
        for (name, value) in chunk.row_metadata(row, decoder)? {
            self.bytes += name.len() + value.len();
            metadata.push(Pair { name: name.into(), value: value.into() });
        }
        let stream = self.stream(place.stream, streams);
        let tie = TieOrder { stamp: place.stamp.stamp, index: place.stamp.index };
        let timestamp = Timestamp::from_nanos(place.time);
        self.batch.rows.push(Row { stream, timestamp, line, metadata, level, tie: Some(tie) });
        Ok(())
    }

    fn level(&mut self, level: &str) -> u32 {
        if let Some(place) = self.levels.get(level) {
            return *place;
        }
        let place = self.batch.levels.len() as u32;
        self.batch.levels.push(level.to_owned());
        self.levels.insert(level.to_owned(), place);
        place
    }

    fn stream(&mut self, stream: u32, known: &Streams) -> u32 {
        let streams = &mut self.batch.streams;
        let bytes = &mut self.bytes;
        *self.streams.entry(stream).or_insert_with(|| {
            let labels = known.known[stream as usize].labels.clone();
            *bytes += labels.len();
            streams.push(labels);
            streams.len() as u32 - 1
        })
    }

    fn finish(self) -> Option<RowBatch> {
        (!self.batch.rows.is_empty()).then_some(self.batch)
    }
}
