//! Cache of segment ranges on a local disk, between the caches in memory and the store.
//!
//! The cache survives restarts. Losing data from it only costs requests to the store, so nothing is synced. Reads never
//! return wrong data: each entry contains tenant, segment, offset and checksums, which are compared with the request.
//! Damaged and torn entries are misses.
//!
//! Ranges are stored in *slabs*, append-only files of some ten megabytes. One file per range would mean hundreds of
//! thousands of small files, which waste disk space and take long to read at startup. One file per segment would have
//! to be rewritten to evict a part of it. A slab is written sequentially, deleted as a whole, and ends with a table, so
//! that a start reads one table per slab.
//!
//! Eviction removes the oldest slab, and copies forward the entries that were used since they were written, up to half
//! of the slab. So it approximates LRU and at most doubles the writes.
//!
//! A slab is also evicted when it is a day old, and then all of its used entries are copied forward. An unused entry
//! therefore leaves the disk within [`MAX_UNUSED_CACHE_AGE`]. Delete requests rely on this.
//!
//! Footers are cached on first use, because there are few and every plan needs them. Other ranges are cached on second
//! use. Otherwise a single query over everything would evict the data that is used daily.
//!
//! Requests never wait for writes: the write queue is limited, and more data is dropped. Reads have a timeout. If the
//! disk fails or is full, the cache pauses.

mod entry;
mod error;
mod index;
mod metrics;
mod read;
mod seen;
mod slab;
mod state;
#[cfg(test)]
mod tests;
mod worker;
mod writer;

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use larch_runtime::{Env, Scope};
use larch_telemetry::Registry;
use larch_types::{SegmentId, TenantId};
use larch_wal::{Dir, DirLock};

use crate::settings::DiskCacheSettings;
use entry::EntryKey;
use index::Index;
use metrics::CacheMetrics;
use state::{Bounds, OpenCache};
use writer::Writer;

pub use error::OpenCacheError;
pub use slab::{MAX_UNUSED_CACHE_AGE, fuzz_slab, slab_examples};

/// Empty until it is opened.
pub(crate) struct DiskCache {
    env: Env,
    bounds: Bounds,
    metrics: CacheMetrics,
    opened: Arc<OnceLock<Arc<OpenCache>>>,
}

/// When to cache a range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    AtOnce,
    /// On the second use.
    SecondTime,
}

impl DiskCache {
    pub(crate) fn new(env: Env, settings: &DiskCacheSettings, registry: &Registry) -> Self {
        let opened: Arc<OnceLock<Arc<OpenCache>>> = Arc::default();
        let gauge = |value: fn(&Index) -> u64| {
            let opened = Arc::clone(&opened);
            move || opened.get().map_or(0, |shared| value(&shared.state.lock().index))
        };
        let metrics = CacheMetrics::new(registry, gauge(Index::bytes), gauge(Index::entries));
        Self { env, bounds: Bounds::new(settings), metrics, opened }
    }

    /// Opens the directory with its existing entries. A task in the scope writes to it, and writes the queue before it
    /// ends.
    pub(crate) async fn open(&self, dir: Arc<dyn Dir>, scope: &Scope) -> Result<(), OpenCacheError> {
        let shared = Arc::new(OpenCache::new(self.bounds, self.env.clone(), self.metrics.clone(), dir));
        let begin = Arc::clone(&shared);
        let begun = self.env.compute(move || begin_in(begin)).await;
        let (lock, writer) = begun.map_err(|_| OpenCacheError::Stopped)??;
        if self.opened.set(Arc::clone(&shared)).is_err() {
            return Err(OpenCacheError::Twice);
        }
        scope.spawn("segment cache on disk", worker::run(shared, writer, lock, scope.clone()));
        Ok(())
    }

    /// Cached ranges, by their index in the request.
    ///
    /// # Cancel safety
    /// Like all calls of the cache, it can be dropped at any time.
    pub(crate) async fn read(
        &self,
        tenant: &TenantId,
        segment: SegmentId,
        ranges: &[Range<u64>],
    ) -> Vec<Option<Bytes>> {
        match self.opened.get() {
            Some(shared) => read::read(shared, tenant, segment, ranges).await,
            None => vec![None; ranges.len()],
        }
    }

    /// Reports used ranges with their data.
    pub(crate) fn offer<'a>(
        &self,
        tenant: &TenantId,
        segment: SegmentId,
        admission: Admission,
        ranges: impl Iterator<Item = (&'a Range<u64>, &'a Bytes)>,
    ) {
        let Some(shared) = self.opened.get() else { return };
        let mut is_new = false;
        let mut state = shared.state.lock();
        for (range, bytes) in ranges {
            is_new |= state.offer(tenant, segment, admission, range.start, bytes);
        }
        drop(state);
        if is_new {
            shared.wake.notify_one();
        }
    }

    /// Removes ranges that the caller found damaged. The store may have intact ones.
    pub(crate) fn forget(&self, tenant: &TenantId, segment: SegmentId, ranges: &[Range<u64>]) {
        let Some(shared) = self.opened.get() else { return };
        let mut state = shared.state.lock();
        for range in ranges {
            if let Some(key) = EntryKey::of(tenant, segment, range) {
                state.forget(&key);
            }
        }
        drop(state);
        shared.wake.notify_one();
    }
}

type LockedWriter = (Box<dyn DirLock>, Writer);

fn begin_in(shared: Arc<OpenCache>) -> Result<LockedWriter, OpenCacheError> {
    let lock = shared.dir.lock().map_err(OpenCacheError::Lock)?;
    let writer = Writer::begin(shared).map_err(OpenCacheError::Read)?;
    Ok((lock, writer))
}
