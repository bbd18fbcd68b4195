//! The collector's side of one client: applies the limits, encodes rows, and holds them until the ledger is synced.

use std::sync::Arc;

use foldhash::HashMap;
use larch_pipeline::Row;
use larch_types::{ByteSize, InvalidSetting, Monotonic, Section, Timestamp, ensure};
use serde::{Deserialize, Serialize};

use crate::metrics::ClientMetrics;
use crate::send::{Chunk, Outbox, Receipt};

/// Unacknowledged rows per client: one batch is read, one is synced, one is sent, and one waits.
const QUEUED_BATCHES: usize = 4;
const MIN_QUEUE_BYTES: usize = 4 << 20;

/// The default size of a push. A larger chunk would be copied each time that a push takes a part of it.
const FULL_CHUNK_BYTES: usize = 1 << 20;

/// Parked streams do not count against the queue, up to this many times its size.
const PARKED_QUEUES: usize = 8;

/// The block `limits_config`. Each client has these limits to itself.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct LimitSettings {
    pub(crate) readline_rate_enabled: bool,
    /// Lines per second.
    pub(crate) readline_rate: f64,
    pub(crate) readline_burst: u32,
    /// Otherwise reading waits.
    pub(crate) readline_rate_drop: bool,
    pub(crate) max_streams: u32,
    pub(crate) max_line_size: ByteSize,
    pub(crate) max_line_size_truncate: bool,
}

pub(super) struct Outlet {
    /// Names the client in the ledger.
    pub(super) key: String,
    pub(super) outbox: Arc<Outbox>,
    limits: LimitSettings,
    metrics: ClientMetrics,
    /// The chunks of the running step, and their indexes by stream.
    open: Vec<Chunk>,
    indexes: HashMap<u128, usize>,
    /// Rows of steps that are not in the ledger yet.
    staged: Vec<Chunk>,
    /// Rows of the running commit.
    committing: Vec<Chunk>,
    staged_bytes: usize,
    committing_bytes: usize,
    /// Lines that the rate limit allows, and when that was so. It is negative while reading waits.
    tokens: (f64, Monotonic),
}

impl Default for LimitSettings {
    fn default() -> Self {
        Self {
            readline_rate_enabled: false,
            readline_rate: 10_000.0,
            readline_burst: 10_000,
            readline_rate_drop: true,
            max_streams: 0,
            max_line_size: ByteSize::bytes(0),
            max_line_size_truncate: false,
        }
    }
}

impl Section for LimitSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let is_off = !self.readline_rate_enabled;
        ensure(is_off || self.readline_rate > 0.0, "readline_rate", "must be above 0, such as 10000")?;
        ensure(is_off || self.readline_burst > 0, "readline_burst", "must be above 0, such as 10000")
    }
}

impl LimitSettings {
    /// Bounds every line that is read or joined. It is at least the default limit of the server.
    pub(crate) fn longest_line(&self) -> usize {
        // Beyond the limit, so that a longer line is recognised. Even, for UTF-16.
        let limit = (self.max_line_size.as_usize().min(16 << 20) + 2) & !1;
        limit.max(256 << 10)
    }
}

impl Outlet {
    pub(super) fn new(
        key: String,
        outbox: Arc<Outbox>,
        limits: &LimitSettings,
        metrics: &ClientMetrics,
        now: Monotonic,
    ) -> Self {
        Self {
            key,
            outbox,
            limits: limits.clone(),
            metrics: metrics.clone(),
            open: Vec::new(),
            indexes: HashMap::default(),
            staged: Vec::new(),
            committing: Vec::new(),
            staged_bytes: 0,
            committing_bytes: 0,
            tokens: (limits.readline_burst.into(), now),
        }
    }

    /// The time of the running turn.
    pub(super) fn now(&self) -> Monotonic {
        self.tokens.1
    }

    pub(super) fn unacked_bytes(&self) -> usize {
        self.staged_bytes + self.committing_bytes + self.outbox.queued_bytes()
    }

    /// Whether a track with this many unacknowledged bytes may add a block.
    pub(super) fn has_room_for(&self, track_bytes: usize) -> bool {
        let queue = (QUEUED_BATCHES * self.outbox.settings.batchsize.as_usize()).max(MIN_QUEUE_BYTES);
        let used = self.unacked_bytes().saturating_sub(self.outbox.parked_bytes().min(PARKED_QUEUES * queue));
        // A reserve lets quiet tracks pass while others fill the queue.
        let limit = if track_bytes == 0 { queue + queue / 2 } else { queue };
        used < limit && track_bytes < queue && self.tokens.0 >= 0.0
    }

    /// Whether reading waits for the rate limit.
    pub(super) fn is_throttled(&self) -> bool {
        self.tokens.0 < 0.0
    }

    pub(super) fn refill(&mut self, now: Monotonic) {
        let added = now.since(self.tokens.1).as_secs_f64() * self.limits.readline_rate;
        self.tokens = ((self.tokens.0 + added).min(self.limits.readline_burst.into()), now);
    }

    /// Encodes a row of the running step. `step_bytes` is the size of its input.
    pub(super) fn add(&mut self, row: &Row<'_>, timestamp: Timestamp, receipt: &Receipt, step_bytes: usize) {
        let Some(text) = self.limited(row) else { return };
        let index = match self.open.first() {
            Some(first) if Arc::ptr_eq(&first.stream, row.stream) => 0,
            _ => *self.indexes.entry(row.stream.id()).or_insert(self.open.len()),
        };
        if index == self.open.len() {
            let capacity = if index == 0 { step_bytes + step_bytes / 8 } else { 0 };
            self.open.push(Chunk::new(row.stream, self.now(), receipt, capacity));
        }
        if self.open[index].bytes() >= FULL_CHUNK_BYTES {
            let next = Chunk::new(row.stream, self.now(), receipt, 0);
            let full = std::mem::replace(&mut self.open[index], next);
            self.stage(full);
        }
        self.open[index].push(timestamp, text, row.metadata);
    }

    pub(super) fn end_step(&mut self) {
        self.indexes.clear();
        for chunk in std::mem::take(&mut self.open) {
            self.stage(chunk);
        }
    }

    /// When the staged rows make a batch.
    pub(super) fn commit_due(&self) -> Option<Monotonic> {
        let created = self.staged.first()?.created;
        let settings = &self.outbox.settings;
        let is_full = self.staged_bytes >= settings.batchsize.as_usize() || !self.has_room_for(1);
        Some(if is_full { created } else { created.plus(settings.batchwait.to_std()) })
    }

    pub(super) fn begin_commit(&mut self) {
        self.committing.append(&mut self.staged);
        self.committing_bytes += std::mem::take(&mut self.staged_bytes);
    }

    /// The steps of the rows are durable, so they may be sent.
    pub(super) fn end_commit(&mut self) {
        self.outbox.add(std::mem::take(&mut self.committing));
        self.committing_bytes = 0;
    }

    fn stage(&mut self, mut chunk: Chunk) {
        chunk.seal();
        self.staged_bytes += chunk.bytes();
        self.staged.push(chunk);
    }

    /// The text of a row within the limits, or `None` if it is dropped.
    fn limited<'a>(&mut self, row: &Row<'a>) -> Option<&'a [u8]> {
        let labels = |reason| {
            [&*self.outbox.host, row.stream.tenant().unwrap_or(&self.outbox.settings.tenant_id), reason]
        };
        if self.limits.readline_rate_enabled {
            if self.tokens.0 < 1.0 && self.limits.readline_rate_drop {
                self.metrics.count_dropped(labels("rate_limited"), 1, row.text.len() as u64);
                return None;
            }
            self.tokens.0 -= 1.0;
        }
        let max = self.limits.max_line_size.as_usize();
        if max == 0 || row.text.len() <= max {
            return Some(row.text);
        }
        if !self.limits.max_line_size_truncate {
            self.metrics.count_dropped(labels("line_too_long"), 1, row.text.len() as u64);
            return None;
        }
        let is_inside_character = |end: &usize| row.text[*end] & 0xC0 == 0x80;
        let end = (max.saturating_sub(3)..=max).rev().find(|end| !is_inside_character(end)).unwrap_or(max);
        self.metrics.mutated_entries.with(labels("line_too_long")).inc();
        self.metrics.mutated_bytes.with(labels("line_too_long")).add((row.text.len() - end) as u64);
        Some(&row.text[..end])
    }
}
