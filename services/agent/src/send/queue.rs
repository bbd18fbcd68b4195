//! The rows that wait for one tenant of a client, and the choice of the next batch.
//!
//! Streams take turns, so a flood in one delays the others by one push at most.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use larch_types::Monotonic;

use super::chunk::Chunk;
use super::verdict::PushVerdict;

/// No burst size is smaller. Halving further would only slow down the recovery.
pub(super) const MIN_LIMITED_BYTES: usize = 1 << 10;

pub(super) struct TenantQueue {
    streams: BTreeMap<u128, StreamQueue>,
    /// Number of pushes that have been taken.
    turn: u64,
    /// Size of a push. It is below the setting after the server refused a large one.
    pub(super) batch_bytes: usize,
    pub(super) retry: Retry,
    /// Whether the server asked for a tenant in its last answer.
    pub(super) lacks_tenant: bool,
}

struct StreamQueue {
    labels: String,
    chunks: VecDeque<Chunk>,
    bytes: usize,
    /// The last push that had rows of this stream.
    turn: u64,
    /// Set after a push with this stream hit a stream limit. It is then sent alone, to find out if it was the cause.
    alone: Option<Retry>,
    /// Limits its part of a push, after its own rate limit refused a large one.
    batch_bytes: usize,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Retry {
    pub(super) failures: u32,
    pub(super) not_before: Option<Monotonic>,
}

/// The rows of one push.
pub(super) struct Batch {
    pub(super) parts: Vec<Part>,
    pub(super) bytes: usize,
    pub(super) rows: u64,
}

/// The rows of one stream in a push.
pub(super) struct Part {
    stream: u128,
    pub(super) labels: String,
    pub(super) chunks: Vec<Chunk>,
}

impl TenantQueue {
    pub(super) fn new(batch_bytes: usize) -> Self {
        Self { streams: BTreeMap::new(), turn: 0, batch_bytes, retry: Retry::default(), lacks_tenant: false }
    }

    pub(super) fn stream_count(&self) -> usize {
        self.streams.len()
    }

    pub(super) fn has_stream_of(&self, chunk: &Chunk) -> bool {
        self.streams.contains_key(&chunk.stream.id())
    }

    pub(super) fn add(&mut self, chunk: Chunk, labels: impl FnOnce(&Chunk) -> String) {
        let stream = self.streams.entry(chunk.stream.id()).or_insert_with(|| StreamQueue {
            labels: labels(&chunk),
            chunks: VecDeque::new(),
            bytes: 0,
            // Before the streams of the last push, but behind those that have waited longer.
            turn: self.turn.saturating_sub(1),
            alone: None,
            batch_bytes: usize::MAX,
        });
        stream.bytes += chunk.bytes();
        stream.chunks.push_back(chunk);
    }

    /// Number and size of the streams that the server has refused on their own.
    pub(super) fn parked(&self) -> (usize, usize) {
        let parked = self.streams.values().filter(|stream| stream.is_parked());
        parked.fold((0, 0), |(count, bytes), stream| (count + 1, bytes + stream.bytes))
    }

    pub(super) fn bytes(&self) -> usize {
        self.streams.values().map(|stream| stream.bytes).sum()
    }

    /// When the next push is due, if rows wait for at most `wait`.
    pub(super) fn due(&self, wait: Duration) -> Option<Monotonic> {
        let shared = self.streams.values().filter(|stream| stream.alone.is_none());
        let is_full = shared.map(|stream| stream.bytes).sum::<usize>() >= self.batch_bytes;
        let wait = if is_full { Duration::ZERO } else { wait };
        let due = self.streams.values().filter_map(|stream| stream.due(wait)).min()?;
        Some(due.max(self.retry.not_before.unwrap_or(due)))
    }

    /// Takes the next push. Each must end with [`Self::put_back`] or [`Self::settle`].
    pub(super) fn take(&mut self, now: Monotonic) -> Batch {
        self.turn += 1;
        let is_ready = |stream: &StreamQueue| stream.due(Duration::ZERO).is_some_and(|due| due <= now);
        let mut ready: Vec<_> = self.streams.iter_mut().filter(|(_, stream)| is_ready(stream)).collect();
        ready.sort_by_key(|(_, stream)| (stream.turn, stream.bytes));
        if ready.first().is_some_and(|(_, stream)| stream.alone.is_some()) {
            ready.truncate(1);
        } else {
            ready.retain(|(_, stream)| stream.alone.is_none());
        }
        let mut batch = Batch { parts: Vec::new(), bytes: 0, rows: 0 };
        for (id, stream) in ready {
            let chunks = stream.take(self.batch_bytes.saturating_sub(batch.bytes), batch.parts.is_empty());
            if chunks.is_empty() {
                break;
            }
            stream.turn = self.turn;
            batch.bytes += chunks.iter().map(Chunk::bytes).sum::<usize>();
            batch.rows += chunks.iter().map(|chunk| chunk.rows).sum::<u64>();
            batch.parts.push(Part { stream: *id, labels: stream.labels.clone(), chunks });
        }
        batch
    }

    /// The failures of a batch that has one stream because of a stream limit.
    pub(super) fn retry_of_stream(&self, batch: &Batch) -> Option<Retry> {
        self.streams.get(&batch.parts.first()?.stream)?.alone
    }

    /// Returns the rows to the front of their streams. With `alone`, each stream gets a push of its own.
    pub(super) fn put_back(&mut self, batch: Batch, alone: Option<Retry>) {
        for part in batch.parts {
            let Some(stream) = self.streams.get_mut(&part.stream) else { continue };
            stream.alone = alone.or(stream.alone);
            for chunk in part.chunks.into_iter().rev() {
                stream.bytes += chunk.bytes();
                stream.chunks.push_front(chunk);
            }
        }
    }

    /// Puts a failed batch back. Either its stream or the whole tenant waits.
    pub(super) fn postpone(&mut self, batch: Batch, retry: Retry, verdict: PushVerdict) {
        // A push above the burst size of a rate limit never succeeds.
        let may_be_too_large = retry.failures > 1 && batch.bytes > MIN_LIMITED_BYTES;
        if verdict == PushVerdict::StreamLimited {
            let stream = batch.parts.first().and_then(|part| self.streams.get_mut(&part.stream));
            if let Some(stream) = stream.filter(|_| may_be_too_large) {
                stream.batch_bytes = batch.bytes / 2;
            }
            return self.put_back(batch, Some(retry));
        }
        if verdict == PushVerdict::RateLimited && may_be_too_large {
            self.batch_bytes = batch.bytes / 2;
        }
        self.retry = retry;
        self.put_back(batch, None);
    }

    /// Forgets the rows, because they were accepted or given up.
    pub(super) fn settle(&mut self, batch: Batch) {
        for part in batch.parts {
            part.chunks.into_iter().for_each(Chunk::settle);
            match self.streams.get_mut(&part.stream) {
                Some(stream) if !stream.chunks.is_empty() => {
                    stream.alone = stream.alone.map(|_| Retry::default())
                }
                _ => drop(self.streams.remove(&part.stream)),
            }
        }
    }
}

impl StreamQueue {
    fn is_parked(&self) -> bool {
        self.alone.is_some_and(|retry| retry.failures > 0)
    }

    fn due(&self, wait: Duration) -> Option<Monotonic> {
        let created = self.chunks.front()?.created;
        Some(match self.alone {
            Some(retry) => retry.not_before.unwrap_or(created),
            None => created.plus(wait),
        })
    }

    /// Takes the chunks that fit. The first stream of a push gives at least one row.
    fn take(&mut self, room: usize, is_first: bool) -> Vec<Chunk> {
        let mut room = room.min(self.batch_bytes);
        self.batch_bytes = self.batch_bytes.saturating_add(self.batch_bytes / 16);
        let mut taken = Vec::new();
        while let Some(mut chunk) = self.chunks.pop_front() {
            if chunk.bytes() > room {
                if !is_first || !taken.is_empty() {
                    self.chunks.push_front(chunk);
                    break;
                }
                if let Some(rest) = chunk.split(room) {
                    self.chunks.push_front(rest);
                }
            }
            room = room.saturating_sub(chunk.bytes());
            self.bytes -= chunk.bytes();
            taken.push(chunk);
        }
        taken
    }
}
