//! Cache of segment file footers, so that queries do not read them again.
//!
//! The cache also counts the footers that queries still hold after their eviction: these use memory too.

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use larch_rpc::CallError;
use larch_segment::Segment;
use larch_types::{ErrorKind, SegmentId};
use parking_lot::Mutex;

/// Size of the cache: the footers of some hundred files of full size.
const MAX_CACHED_BYTES: usize = 64 << 20;

pub(crate) struct FooterCache {
    cached: Mutex<Footers>,
    /// Bytes of all footers in memory, cached or only held by queries.
    live: Arc<AtomicUsize>,
    /// At this many live bytes, queries may open no more files.
    max_live: usize,
}

/// The footer of a segment file. It counts as live memory until it is dropped.
pub(crate) struct CachedFooter {
    segment: Segment,
    bytes: usize,
    live: Arc<AtomicUsize>,
}

#[derive(Default)]
struct Footers {
    footers: HashMap<SegmentId, Entry>,
    bytes: usize,
    /// Number of lookups and insertions so far: the clock of the LRU order.
    uses: u64,
}

struct Entry {
    footer: Arc<CachedFooter>,
    last_use: u64,
}

impl FooterCache {
    pub(crate) fn new(max_live: usize) -> Self {
        Self { cached: Mutex::default(), live: Arc::default(), max_live: max_live.max(2 * MAX_CACHED_BYTES) }
    }

    /// Whether a query may open another file.
    pub(crate) fn check_room(&self) -> Result<(), CallError> {
        let live = self.live.load(Ordering::Relaxed);
        if live < self.max_live {
            return Ok(());
        }
        let text = format!(
            "footers of segment files use {live} bytes of memory, and {} are allowed: query a shorter time range, \
             or wait until the files are uploaded",
            self.max_live
        );
        Err(CallError::new(ErrorKind::Unavailable, text))
    }

    pub(crate) fn find(&self, id: SegmentId) -> Option<Arc<CachedFooter>> {
        let mut cached = self.cached.lock();
        cached.uses += 1;
        let uses = cached.uses;
        let entry = cached.footers.get_mut(&id)?;
        entry.last_use = uses;
        Some(Arc::clone(&entry.footer))
    }

    pub(crate) fn remove(&self, id: SegmentId) {
        let mut cached = self.cached.lock();
        if let Some(entry) = cached.footers.remove(&id) {
            cached.bytes -= entry.footer.bytes;
        }
    }

    /// Adds a footer and evicts the least recently used ones if the cache is too large.
    pub(crate) fn insert(&self, id: SegmentId, segment: Segment, bytes: usize) -> Arc<CachedFooter> {
        self.live.fetch_add(bytes, Ordering::Relaxed);
        let footer = Arc::new(CachedFooter { segment, bytes, live: Arc::clone(&self.live) });
        let mut cached = self.cached.lock();
        cached.uses += 1;
        let last_use = cached.uses;
        cached.bytes += bytes;
        let before = cached.footers.insert(id, Entry { footer: Arc::clone(&footer), last_use });
        cached.bytes -= before.map_or(0, |before| before.footer.bytes);
        while cached.bytes > MAX_CACHED_BYTES && cached.evict() {}
        footer
    }
}

impl Footers {
    /// Removes the least recently used footer. Returns `false` if the cache is empty.
    fn evict(&mut self) -> bool {
        let oldest = self.footers.iter().min_by_key(|(_, entry)| entry.last_use).map(|(id, _)| *id);
        let Some(entry) = oldest.and_then(|id| self.footers.remove(&id)) else { return false };
        self.bytes -= entry.footer.bytes;
        true
    }
}

impl Deref for CachedFooter {
    type Target = Segment;

    fn deref(&self) -> &Segment {
        &self.segment
    }
}

impl Drop for CachedFooter {
    fn drop(&mut self) {
        self.live.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use larch_segment::{Effort, Provenance, SegmentBuilder};
    use larch_types::NodeId;

    use super::*;

    fn segment(id: SegmentId) -> Segment {
        let uploader = NodeId::from_u128(1);
        let provenance = Provenance::fresh(id, uploader);
        let bytes = SegmentBuilder::new().finish(provenance, Effort::Fresh).unwrap().bytes;
        let length = bytes.len() as u64;
        Segment::open(&bytes.into(), length).unwrap()
    }

    #[test]
    fn evicts_the_least_recently_used_footer() {
        let cache = FooterCache::new(0);
        let id = SegmentId::from_u128;
        for number in 1..=3 {
            cache.insert(id(number), segment(id(number)), MAX_CACHED_BYTES / 3);
        }
        assert!(cache.find(id(1)).is_some());
        cache.insert(id(4), segment(id(4)), MAX_CACHED_BYTES / 3);
        assert!(cache.find(id(2)).is_none());
        assert!(cache.find(id(1)).is_some() && cache.find(id(3)).is_some() && cache.find(id(4)).is_some());
        cache.insert(id(5), segment(id(5)), MAX_CACHED_BYTES);
        assert!(cache.find(id(5)).is_some());
        assert_eq!(cache.cached.lock().bytes, MAX_CACHED_BYTES);
        assert!(cache.check_room().is_ok());
        let in_use = cache.insert(id(6), segment(id(6)), MAX_CACHED_BYTES);
        let other = cache.insert(id(7), segment(id(7)), MAX_CACHED_BYTES);
        let refused = cache.check_room().unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::Unavailable);
        assert!(cache.find(id(6)).is_none(), "evicted, and still counted as live");
        drop((in_use, other));
        assert!(cache.check_room().is_ok());
    }
}
