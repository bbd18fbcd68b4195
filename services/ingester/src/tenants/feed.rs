//! The latest pushes of a tenant, for live tails.
//!
//! Pushes are buffered only while a tail is open and for a short while after. Each tail reads the buffer at its own
//! pace. Rows that leave the buffer before a slow tail has read them are counted and reported to it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use larch_proto::{
    AppendEntry, AppendRequest, AppendStream, DroppedRow, Pair, Row, RowBatch, TailEvent, Text, TieOrder,
    WalPosition,
};
use larch_store::{Needles, StreamSelection};
use larch_types::{Labels, Monotonic, StreamId};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

/// Buffer of one tenant: some seconds of a busy one.
const BUFFER_BYTES: usize = 16 << 20;

/// Buffers of all tenants together. If more tenants have tails, each gets an equal share.
const TOTAL_BUFFER_BYTES: usize = 8 * BUFFER_BYTES;

/// Rough memory of a row besides its bytes.
const ROW_BYTES: usize = 128;

/// How long pushes are buffered after the last tail has closed, so that a tail that reconnects misses none.
const RECONNECT_WITHIN: Duration = Duration::from_secs(30);

/// Number of tenants with a buffer. Clones share the number.
#[derive(Debug, Clone, Default)]
pub(crate) struct FeedCount(Arc<AtomicUsize>);

#[derive(Debug)]
pub(crate) struct Feed {
    buffer: Mutex<Buffer>,
    /// Position of the last buffered push. Tails watch it.
    position: watch::Sender<WalPosition>,
}

#[derive(Debug)]
struct Buffer {
    pushes: VecDeque<Push>,
    bytes: usize,
    listeners: BTreeMap<u64, Listener>,
    next_listener: u64,
    /// When the last listener closed. `None` while there are listeners, and before the first one.
    abandoned_since: Option<Monotonic>,
    /// Position of the last push that is not in the buffer.
    dropped_upto: WalPosition,
    last_push: Option<LastPush>,
    feeds: FeedCount,
    /// Whether `feeds` counts this buffer.
    is_counted: bool,
}

#[derive(Debug)]
struct Push {
    position: WalPosition,
    request: Arc<AppendRequest>,
    bytes: usize,
}

/// The newest push of the tenant, buffered or not.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LastPush {
    pub(crate) position: WalPosition,
    pub(crate) time: Monotonic,
}

/// One open tail.
#[derive(Debug)]
struct Listener {
    /// Position of the last push that it has read.
    read: WalPosition,
    filter: Arc<TailFilter>,
    dropped: DroppedRows,
}

/// Rows that left the buffer before the listener has read them.
#[derive(Debug, Default)]
struct DroppedRows {
    rows: u64,
    examples: Vec<DroppedRow>,
    /// Whether pushes have left whose rows were not counted.
    has_gap: bool,
}

/// The rows that a tail asks for.
#[derive(Debug)]
pub(crate) struct TailFilter {
    pub(crate) selection: StreamSelection,
    pub(crate) needles: Needles,
    /// How many dropped rows are reported by name; the others are only counted.
    pub(crate) max_examples: usize,
    /// Pushes drop rows from the buffer, and must not wait for a costly filter. Its tail is only told of a gap.
    pub(crate) is_costly: bool,
}

/// Result of one read of the buffer.
#[derive(Debug)]
pub(crate) enum TailRead {
    Pushes { pushes: Vec<Arc<AppendRequest>>, position: WalPosition },
    Dropped(TailEvent),
    Nothing { position: WalPosition },
}

impl Feed {
    pub(crate) fn new(feeds: FeedCount) -> Self {
        let buffer = Buffer {
            pushes: VecDeque::new(),
            bytes: 0,
            listeners: BTreeMap::new(),
            next_listener: 0,
            abandoned_since: None,
            dropped_upto: WalPosition(0),
            last_push: None,
            feeds,
            is_counted: false,
        };
        Self { buffer: Mutex::new(buffer), position: watch::Sender::new(WalPosition(0)) }
    }

    /// Adds an applied push to the buffer, if there is or was a tail.
    pub(crate) fn offer(&self, request: &AppendRequest, position: WalPosition, now: Monotonic) {
        let mut buffer = self.buffer.lock();
        let copy = || Push { position, request: Arc::new(copy_push(request)), bytes: size_of_push(request) };
        // Tails go on reading during the copy. The push takes effect only afterwards, so one that starts meanwhile gets it.
        let push = buffer.is_wanted(now).then(|| MutexGuard::unlocked(&mut buffer, copy));
        buffer.last_push = Some(LastPush { position, time: now });
        let Some(push) = push.filter(|_| buffer.is_wanted(now)) else {
            buffer.clear(position);
            return;
        };
        buffer.bytes += push.bytes;
        buffer.pushes.push_back(push);
        let max_bytes = buffer.feeds.share();
        while buffer.bytes > max_bytes {
            buffer.drop_first();
        }
        self.position.send_replace(position);
    }

    /// Opens a tail. It starts after `from`, or after `applied`, the last applied push, if there is no `from`. If pushes
    /// after `from` have left the buffer, it starts after these. Returns the listener's number and its start.
    pub(crate) fn listen(
        &self,
        filter: Arc<TailFilter>,
        from: Option<WalPosition>,
        applied: WalPosition,
    ) -> (u64, WalPosition) {
        let mut buffer = self.buffer.lock();
        if buffer.listeners.is_empty() && buffer.abandoned_since.is_none() {
            buffer.clear(applied);
        }
        let read = from.unwrap_or(applied).max(buffer.dropped_upto);
        let id = buffer.next_listener;
        buffer.next_listener += 1;
        buffer.abandoned_since = None;
        buffer.count(true);
        buffer.listeners.insert(id, Listener { read, filter, dropped: DroppedRows::default() });
        (id, read)
    }

    pub(crate) fn last_push(&self) -> Option<LastPush> {
        self.buffer.lock().last_push
    }

    pub(crate) fn close(&self, listener: u64, now: Monotonic) {
        let mut buffer = self.buffer.lock();
        buffer.listeners.remove(&listener);
        if buffer.listeners.is_empty() {
            buffer.abandoned_since = Some(now);
        }
    }

    /// Whether there is no tail, and none has closed a short while ago.
    pub(crate) fn is_unused(&self) -> bool {
        let buffer = self.buffer.lock();
        buffer.listeners.is_empty() && buffer.abandoned_since.is_none()
    }

    /// Frees the buffer if no tail has reconnected in time.
    pub(crate) fn forget_if_abandoned(&self, now: Monotonic) {
        let mut buffer = self.buffer.lock();
        if buffer.abandoned_since.is_some_and(|since| now.since(since) >= RECONNECT_WITHIN) {
            let last = buffer.pushes.back().map_or(buffer.dropped_upto, |push| push.position);
            buffer.clear(last);
        }
    }

    /// Changes whenever a push is added.
    pub(crate) fn changes(&self) -> watch::Receiver<WalPosition> {
        self.position.subscribe()
    }

    /// Returns the next pushes that the listener has not read, up to about `max_bytes`.
    pub(crate) fn read(&self, listener: u64, max_bytes: usize) -> TailRead {
        let mut buffer = self.buffer.lock();
        let dropped_upto = buffer.dropped_upto;
        let buffer = &mut *buffer;
        let Some(listener) = buffer.listeners.get_mut(&listener) else {
            return TailRead::Nothing { position: dropped_upto };
        };
        if listener.dropped.rows > 0 || listener.dropped.has_gap {
            let DroppedRows { rows, examples, .. } = std::mem::take(&mut listener.dropped);
            return TailRead::Dropped(TailEvent::Dropped { rows, examples, position: listener.read });
        }
        let first = buffer.pushes.partition_point(|push| push.position <= listener.read);
        let mut pushes = Vec::new();
        let mut bytes = 0;
        for push in buffer.pushes.range(first..) {
            if bytes >= max_bytes {
                break;
            }
            bytes += push.bytes;
            listener.read = push.position;
            pushes.push(Arc::clone(&push.request));
        }
        if pushes.is_empty() {
            return TailRead::Nothing { position: listener.read };
        }
        TailRead::Pushes { pushes, position: listener.read }
    }
}

impl Buffer {
    /// Whether a tail is open, or may still reconnect.
    fn is_wanted(&self, now: Monotonic) -> bool {
        !self.listeners.is_empty()
            || self.abandoned_since.is_some_and(|since| now.since(since) < RECONNECT_WITHIN)
    }

    fn clear(&mut self, position: WalPosition) {
        self.pushes.clear();
        self.bytes = 0;
        self.abandoned_since = None;
        self.dropped_upto = self.dropped_upto.max(position);
        self.count(false);
    }

    fn count(&mut self, is_counted: bool) {
        match (self.is_counted, is_counted) {
            (false, true) => {
                self.feeds.0.fetch_add(1, Ordering::Relaxed);
            }
            (true, false) => {
                self.feeds.0.fetch_sub(1, Ordering::Relaxed);
            }
            _ => {}
        }
        self.is_counted = is_counted;
    }

    /// Removes the oldest push, and counts its rows for listeners that have not read them.
    fn drop_first(&mut self) {
        let Some(push) = self.pushes.pop_front() else { return };
        self.bytes -= push.bytes;
        self.dropped_upto = push.position;
        for listener in self.listeners.values_mut() {
            if listener.read < push.position {
                listener.read = push.position;
                listener.filter.count_dropped(&push.request, &mut listener.dropped);
            }
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.count(false);
    }
}

impl FeedCount {
    /// Buffer size of each tenant.
    fn share(&self) -> usize {
        BUFFER_BYTES.min(TOTAL_BUFFER_BYTES / self.0.load(Ordering::Relaxed).max(1))
    }
}

impl TailFilter {
    fn count_dropped(&self, request: &AppendRequest, dropped: &mut DroppedRows) {
        if self.is_costly {
            dropped.has_gap = true;
            return;
        }
        for stream in self.streams(request) {
            for entry in &stream.entries {
                if self.selection.has_time(entry.timestamp) && self.needles.match_line(&entry.line) {
                    dropped.rows += 1;
                    if dropped.examples.len() < self.max_examples {
                        let labels = stream.labels.clone();
                        dropped.examples.push(DroppedRow { labels, timestamp: entry.timestamp });
                    }
                }
            }
        }
    }

    /// The matching rows, in the order of the pushes.
    pub(crate) fn rows(&self, pushes: &[Arc<AppendRequest>]) -> RowBatch {
        let mut batch = RowBatch::default();
        for request in pushes {
            let first_level = batch.levels.len() as u32;
            batch.levels.extend(request.levels.iter().cloned());
            for stream in self.streams(request) {
                let place = batch.streams.len() as u32;
                let before = batch.rows.len();
                for entry in &stream.entries {
                    if !self.selection.has_time(entry.timestamp) || !self.needles.match_line(&entry.line) {
                        continue;
                    }
                    batch.rows.push(Row {
                        stream: place,
                        timestamp: entry.timestamp,
                        line: entry.line.clone(),
                        metadata: entry.metadata.clone(),
                        level: entry.level.map(|level| first_level + level),
                        tie: Some(TieOrder { stamp: request.stamp, index: entry.index }),
                    });
                }
                if batch.rows.len() > before {
                    batch.streams.push(stream.labels.clone());
                }
            }
        }
        batch
    }

    fn streams<'a>(&'a self, request: &'a AppendRequest) -> impl Iterator<Item = &'a AppendStream> {
        request.streams.iter().filter(|stream| {
            // The labels were parsed before the push was logged, so this never fails.
            let Ok(labels) = stream.labels.parse::<Labels>() else { return false };
            self.selection.has_stream(&labels, StreamId::of_canonical(&stream.labels))
        })
    }
}

/// Lines and metadata arrive as slices of the body of their push. They would keep all of it in memory, including padding
/// and refused rows.
fn copy_push(request: &AppendRequest) -> AppendRequest {
    let copy_stream = |stream: &AppendStream| AppendStream {
        labels: stream.labels.clone(),
        entries: stream.entries.iter().map(copy_entry).collect(),
        policy: stream.policy.clone(),
        write_shards: stream.write_shards,
    };
    let streams = request.streams.iter().map(copy_stream).collect();
    AppendRequest { levels: request.levels.clone(), streams, ..*request }
}

/// Each row gets its own buffer, because a tail may keep only one row of a push.
fn copy_entry(entry: &AppendEntry) -> AppendEntry {
    if entry.metadata.is_empty() {
        return AppendEntry { line: Bytes::copy_from_slice(&entry.line), metadata: Vec::new(), ..*entry };
    }
    let mut buffer = BytesMut::with_capacity(text_bytes(entry));
    let mut copy = |bytes: &[u8]| {
        buffer.extend_from_slice(bytes);
        buffer.split().freeze()
    };
    let line = copy(&entry.line);
    let mut metadata = Vec::with_capacity(entry.metadata.len());
    for pair in &entry.metadata {
        let name = Text::from_utf8(copy(pair.name.as_bytes()));
        let value = Text::from_utf8(copy(pair.value.as_bytes()));
        // Copies of valid texts are valid.
        metadata.extend(name.zip(value).map(|(name, value)| Pair { name, value }));
    }
    AppendEntry { timestamp: entry.timestamp, line, metadata, index: entry.index, level: entry.level }
}

fn text_bytes(entry: &AppendEntry) -> usize {
    let pairs = entry.metadata.iter().map(|pair| pair.name.as_bytes().len() + pair.value.as_bytes().len());
    entry.line.len() + pairs.sum::<usize>()
}

fn size_of_push(request: &AppendRequest) -> usize {
    let mut bytes: usize = request.levels.iter().map(String::len).sum();
    for stream in &request.streams {
        bytes += stream.labels.len();
        for entry in &stream.entries {
            bytes += ROW_BYTES + size_of_val(entry.metadata.as_slice()) + text_bytes(entry);
        }
    }
    bytes
}

#[cfg(test)]
mod tests;
