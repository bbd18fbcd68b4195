//! State that readers, the writer and callers share.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_runtime::Env;
use larch_types::{Monotonic, SegmentId, TenantId};
use larch_wal::Dir;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

use super::Admission;
use super::entry::EntryKey;
use super::index::Index;
use super::metrics::CacheMetrics;
use super::seen::RecentRanges;
use super::slab::is_expired;
use crate::settings::DiskCacheSettings;

/// Pause after a disk error: long enough to cost little, short enough to notice a repaired disk soon.
pub(super) const PAUSE: Duration = Duration::from_secs(60);

/// Maximum number of parallel reads, which limits the threads that a hanging disk can block.
const PARALLEL_READS: usize = 16;

/// Estimated overhead of a queued range.
const JOB_BYTES: u64 = 256;

#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    pub(super) bytes: u64,
    pub(super) entries: u64,
    pub(super) waiting_bytes: u64,
    /// Maximum size of a slab, and therefore of an entry.
    pub(super) slab_bytes: u64,
}

pub(super) struct OpenCache {
    pub(super) env: Env,
    pub(super) bounds: Bounds,
    pub(super) metrics: CacheMetrics,
    pub(super) dir: Arc<dyn Dir>,
    /// Wakes the writer.
    pub(super) wake: Notify,
    pub(super) reads: Arc<Semaphore>,
    /// Locked for short times, never during IO.
    pub(super) state: Mutex<CacheTables>,
}

pub(super) struct CacheTables {
    pub(super) index: Index,
    seen: RecentRanges,
    waiting: VecDeque<Job>,
    waiting_bytes: u64,
    /// Queued ranges with the ticket of their valid job. A range that was forgotten meanwhile has none.
    pending: HashMap<u128, u64>,
    tickets: u64,
    most_waiting: u64,
    most_entry_bytes: u64,
    /// The cache accepts no more ranges.
    is_closed: bool,
    pub(super) reads: Switch,
    pub(super) writes: Switch,
    metrics: CacheMetrics,
    env: Env,
}

/// Work for the writer.
pub(super) enum Job {
    Keep { ticket: u64, digest: u128, range: OwnedKey, bytes: Bytes },
    Remove { digest: u128, range: OwnedKey },
}

pub(super) struct OwnedKey {
    tenant: TenantId,
    segment: SegmentId,
    range: Range<u64>,
}

/// Whether the cache uses the disk.
#[derive(Debug, Default)]
pub(super) struct Switch {
    off_until: Option<Monotonic>,
    /// A disk error was logged, and the disk has not worked since.
    is_logged: bool,
}

impl Bounds {
    pub(super) fn new(settings: &DiskCacheSettings) -> Self {
        let bytes = settings.max_size.as_u64();
        // Eviction frees a thirty-second of the cache, or what a disk writes in a moment.
        let slab_bytes = (bytes / 32).clamp(1 << 20, 64 << 20);
        Self {
            bytes,
            entries: settings.max_size_items,
            waiting_bytes: settings.writeback_size_limit.as_u64(),
            slab_bytes,
        }
    }
}

impl OpenCache {
    pub(super) fn new(bounds: Bounds, env: Env, metrics: CacheMetrics, dir: Arc<dyn Dir>) -> Self {
        let state = CacheTables {
            index: Index::default(),
            seen: RecentRanges::new(),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            pending: HashMap::new(),
            tickets: 0,
            most_waiting: bounds.waiting_bytes,
            most_entry_bytes: bounds.slab_bytes,
            is_closed: false,
            reads: Switch::default(),
            writes: Switch::default(),
            metrics: metrics.clone(),
            env: env.clone(),
        };
        Self {
            env,
            bounds,
            metrics,
            dir,
            wake: Notify::new(),
            reads: Arc::new(Semaphore::new(PARALLEL_READS)),
            state: Mutex::new(state),
        }
    }

    pub(super) fn has_expired_slab(&self) -> bool {
        self.state.lock().index.oldest().is_some_and(|number| is_expired(number, self.env.clock.now()))
    }
}

impl CacheTables {
    /// Whether the writer has new work.
    pub(super) fn offer(
        &mut self,
        tenant: &TenantId,
        segment: SegmentId,
        admission: Admission,
        start: u64,
        bytes: &Bytes,
    ) -> bool {
        let range = start..start.saturating_add(bytes.len() as u64);
        let Some(key) = EntryKey::of(tenant, segment, &range) else { return false };
        let digest = key.digest();
        if self.index.use_entry(digest).is_some() || self.pending.contains_key(&digest) {
            return false;
        }
        if admission == Admission::SecondTime && !self.seen.again(digest) {
            return false;
        }
        if key.entry_bytes() > self.most_entry_bytes || self.is_closed {
            return false;
        }
        let takes = JOB_BYTES + bytes.len() as u64;
        let is_full = self.waiting_bytes + takes > self.most_waiting;
        if is_full || self.writes.is_off(self.env.clock.monotonic()) {
            self.metrics.dropped(1);
            return false;
        }
        self.waiting_bytes += takes;
        self.tickets += 1;
        self.pending.insert(digest, self.tickets);
        let range = OwnedKey { tenant: tenant.clone(), segment, range };
        self.waiting.push_back(Job::Keep { ticket: self.tickets, digest, range, bytes: bytes.clone() });
        true
    }

    /// Removes a range from the index. The writer also records the removal on disk, so that the next process does not
    /// find it.
    pub(super) fn forget(&mut self, key: &EntryKey<'_>) {
        let digest = key.digest();
        self.seen.forget(digest);
        let was_pending = self.pending.remove(&digest).is_some();
        if !(self.index.remove(digest) || was_pending) || self.is_closed {
            return;
        }
        // If the queue is full, the next process may find the range. Its reader then forgets it again.
        if self.waiting_bytes + JOB_BYTES > self.most_waiting {
            return;
        }
        let Some(range) = OwnedKey::of(key) else { return };
        self.waiting_bytes += JOB_BYTES;
        self.waiting.push_back(Job::Remove { digest, range });
    }

    /// Takes the oldest jobs, up to some size.
    pub(super) fn take(&mut self, bytes: u64) -> Vec<Job> {
        let mut jobs = Vec::new();
        let mut taken = 0;
        while taken < bytes
            && let Some(job) = self.waiting.pop_front()
        {
            taken += job.queued_bytes();
            jobs.push(job);
        }
        self.waiting_bytes = self.waiting_bytes.saturating_sub(taken);
        jobs
    }

    /// A ticket for copying an entry forward. `None` if it is queued anyway.
    pub(super) fn ticket_to_copy_forward(&mut self, digest: u128) -> Option<u64> {
        if self.index.has(digest) || self.pending.contains_key(&digest) {
            return None;
        }
        self.tickets += 1;
        self.pending.insert(digest, self.tickets);
        Some(self.tickets)
    }

    /// Whether the range was not forgotten since it was queued.
    pub(super) fn is_wanted(&self, digest: u128, ticket: u64) -> bool {
        self.pending.get(&digest) == Some(&ticket)
    }

    /// Finishes a job. Returns whether the range is still wanted.
    pub(super) fn end(&mut self, digest: u128, ticket: u64) -> bool {
        let is_wanted = self.is_wanted(digest, ticket);
        if is_wanted {
            self.pending.remove(&digest);
        }
        is_wanted
    }

    /// Drops all queued jobs.
    pub(super) fn drop_waiting(&mut self) {
        let dropped = self.waiting.iter().filter(|job| matches!(job, Job::Keep { .. })).count();
        self.metrics.dropped(dropped as u64);
        self.waiting.clear();
        self.waiting_bytes = 0;
        self.pending.clear();
    }

    /// Whether the queue is empty and no job is running.
    #[cfg(test)]
    pub(super) fn is_drained(&self) -> bool {
        self.waiting.is_empty() && self.pending.is_empty()
    }

    /// Accepts no more ranges.
    pub(super) fn close(&mut self) {
        self.is_closed = true;
    }
}

impl Job {
    fn queued_bytes(&self) -> u64 {
        match self {
            Self::Keep { bytes, .. } => JOB_BYTES + bytes.len() as u64,
            Self::Remove { .. } => JOB_BYTES,
        }
    }
}

impl OwnedKey {
    fn of(key: &EntryKey<'_>) -> Option<Self> {
        let tenant = std::str::from_utf8(key.tenant).ok()?.parse().ok()?;
        let range = key.start..key.start.checked_add(u64::from(key.length))?;
        Some(Self { tenant, segment: key.segment, range })
    }

    pub(super) fn key(&self) -> Option<EntryKey<'_>> {
        EntryKey::of(&self.tenant, self.segment, &self.range)
    }
}

impl Switch {
    pub(super) fn is_off(&self, now: Monotonic) -> bool {
        self.off_until.is_some_and(|until| now < until)
    }

    /// Returns whether to log it.
    pub(super) fn turn_off(&mut self, now: Monotonic) -> bool {
        self.off_until = Some(now.plus(PAUSE));
        !std::mem::replace(&mut self.is_logged, true)
    }

    /// Records that the disk works. Returns whether to log it.
    pub(super) fn works(&mut self) -> bool {
        self.off_until = None;
        std::mem::take(&mut self.is_logged)
    }
}
