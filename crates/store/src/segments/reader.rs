//! Reads footers and pages from memory, from the cache on disk or from the store, in this order.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use foldhash::quality::RandomState;
use futures_util::future::BoxFuture;
use larch_proto::SegmentEntry;
use larch_runtime::Scope;
use larch_segment::{OpenError, Segment};
use larch_telemetry::{Counter, Family, Registry, Spec};
use larch_types::{SegmentId, Span, TenantId};
use larch_wal::Dir;
use moka::future::Cache;
use xxhash_rust::xxh3::xxh3_64;

use super::bound::CacheBound;
use super::error::SegmentError;
use crate::cache_call::cache_call;
use crate::catalog::{Catalog, SegmentPlace};
use crate::disk_cache::{Admission, DiskCache, OpenCacheError};
use crate::settings::ChunkStoreSettings;

/// Maximum size of a footer. The labels of all streams take at most 256 MiB, and everything else takes less.
const MAX_FOOTER_BYTES: u64 = 512 << 20;

/// How long the cached pages of a segment are ignored after a damaged one was found. It covers the retry of a query.
const DISTRUST_PERIOD: Duration = Duration::from_secs(600);

/// Maximum number of distrusted segments, about a hundred bytes each.
const MAX_DISTRUSTED: u64 = 10_000;

/// Reader for the segments of all tenants. Clones share the caches.
#[derive(Clone)]
pub struct Segments(Arc<SegmentCaches>);

struct SegmentCaches {
    catalog: Catalog,
    footers: Cache<SegmentKey, Arc<Segment>, RandomState>,
    pages: Cache<PageKey, CachedPage, RandomState>,
    /// Pages are cached before they are verified. If one is damaged, the caches may hold more, even after a repair.
    distrusted: Cache<SegmentKey, ()>,
    disk: DiskCache,
    requests: Family<Counter, 2>,
}

/// Contains the tenant, so that a wrong segment id can never show data of another tenant.
type SegmentKey = (TenantId, SegmentId);
/// Offset and length of the page.
type PageKey = (TenantId, SegmentId, u64, u64);

/// Keeps the checksum, because computing it takes longer than many queries need for the page.
#[derive(Clone)]
struct CachedPage {
    bytes: Bytes,
    checksum: u64,
}

/// Pages, and the number of cache hits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FetchedPages {
    /// In the requested order.
    pub pages: Vec<Bytes>,
    /// The XXH3 checksum of each page as it was read.
    pub checksums: Vec<u64>,
    pub from_cache: u64,
    pub bytes_from_cache: u64,
}

/// Source of a footer or page.
#[derive(Debug, Clone, Copy)]
enum Origin {
    Memory,
    Disk,
    Store,
}

const REQUESTS: Spec<2> = Spec {
    name: "larch_segment_cache_requests_total",
    help: "Requested footers and pages of segments, by location: in memory (hit), in the on-disk cache (disk), or only in the store (miss).",
    labels: ["cache", "result"],
};
const BYTES: Spec<1> = Spec {
    name: "larch_segment_cache_weight",
    help: "Size of the caches for footers and pages: bytes, or entries if only their number is limited.",
    labels: ["cache"],
};

impl Segments {
    /// Footers and pages have separate caches of the configured size.
    pub fn new(catalog: Catalog, settings: &ChunkStoreSettings, registry: &Registry) -> Self {
        let cache = &settings.chunk_cache_config;
        let bound = CacheBound::new(&cache.embedded_cache);
        let ttl =
            [cache.embedded_cache.ttl, cache.default_validity].into_iter().find(|ttl| *ttl > Span::ZERO);
        let ttl = ttl.map(Span::to_std);
        let footers = cache_of(bound, ttl, |footer: &Arc<Segment>| footer.memory_bytes());
        let pages = cache_of(bound, ttl, |page: &CachedPage| page.bytes.len() as u64);
        let shown_footers = footers.clone();
        let shown_pages = pages.clone();
        registry.gauge_fn(BYTES, move || {
            vec![
                (["footers".to_owned()], shown_footers.weighted_size() as f64),
                (["pages".to_owned()], shown_pages.weighted_size() as f64),
            ]
        });
        let requests = registry.counter(REQUESTS);
        let disk = DiskCache::new(catalog.env().clone(), &settings.disk_cache, registry);
        let distrusted = Cache::builder().max_capacity(MAX_DISTRUSTED).time_to_live(DISTRUST_PERIOD).build();
        Self(Arc::new(SegmentCaches { catalog, footers, pages, distrusted, disk, requests }))
    }

    /// Opens the cache on disk. A task in the scope writes to it.
    pub async fn open_disk_cache(&self, dir: Arc<dyn Dir>, scope: &Scope) -> Result<(), OpenCacheError> {
        self.0.disk.open(dir, scope).await
    }

    pub fn catalog(&self) -> &Catalog {
        &self.0.catalog
    }

    /// The footer of a segment. Parallel callers share one read.
    ///
    /// # Cancel safety
    /// Can be dropped at any time. Other callers continue.
    pub fn open<'a>(
        &'a self,
        tenant: &'a TenantId,
        entry: &'a SegmentEntry,
    ) -> BoxFuture<'a, Result<Arc<Segment>, SegmentError>> {
        Box::pin(async move {
            let key = (tenant.clone(), entry.id);
            let opened =
                cache_call(self.0.footers.entry(key).or_try_insert_with(self.0.read_footer(tenant, entry)))
                    .await;
            let opened = opened.map_err(|error: Arc<SegmentError>| SegmentError::clone(&error))?;
            if !opened.is_fresh() {
                self.0.count("footers", Origin::Memory, 1);
            }
            Ok(opened.into_value())
        })
    }

    /// Pages of a segment. The caller verifies their checksums.
    pub fn pages<'a>(
        &'a self,
        tenant: &'a TenantId,
        entry: &'a SegmentEntry,
        ranges: &'a [Range<u64>],
    ) -> BoxFuture<'a, Result<FetchedPages, SegmentError>> {
        Box::pin(async move {
            if self.0.distrusted.contains_key(&(tenant.clone(), entry.id)) {
                self.evict(tenant, entry, ranges).await;
            }
            let key = |range: &Range<u64>| (tenant.clone(), entry.id, range.start, range.end - range.start);
            let mut fetched = FetchedPages {
                pages: vec![Bytes::new(); ranges.len()],
                checksums: vec![0; ranges.len()],
                ..FetchedPages::default()
            };
            let mut places = Vec::new();
            let mut missing = Vec::new();
            for (place, range) in ranges.iter().enumerate() {
                match cache_call(self.0.pages.get(&key(range))).await {
                    Some(page) => fetched.put_hit(place, page),
                    None => {
                        places.push(place);
                        missing.push(range.clone());
                    }
                }
            }
            let from_memory = fetched.from_cache;
            self.0.count("pages", Origin::Memory, from_memory);
            let in_memory = ranges.iter().zip(&fetched.pages).filter(|(_, page)| !page.is_empty());
            self.0.disk.offer(tenant, entry.id, Admission::SecondTime, in_memory);
            if missing.is_empty() {
                return Ok(fetched);
            }
            let on_disk = self.0.disk.read(tenant, entry.id, &missing).await;
            let mut elsewhere = Vec::new();
            for ((place, range), page) in places.into_iter().zip(missing).zip(on_disk) {
                match page.map(CachedPage::new) {
                    Some(page) => {
                        cache_call(self.0.pages.insert(key(&range), page.clone())).await;
                        fetched.put_hit(place, page);
                    }
                    None => elsewhere.push((place, range)),
                }
            }
            self.0.count("pages", Origin::Disk, fetched.from_cache - from_memory);
            self.0.count("pages", Origin::Store, elsewhere.len() as u64);
            self.0.fetch(tenant, entry, elsewhere, &mut fetched).await?;
            Ok(fetched)
        })
    }

    /// Removes damaged pages from the caches, because the store may have intact ones. For a while, all other pages of
    /// the segment come from the store too.
    pub async fn forget(&self, tenant: &TenantId, entry: &SegmentEntry, ranges: &[Range<u64>]) {
        cache_call(self.0.distrusted.insert((tenant.clone(), entry.id), ())).await;
        self.evict(tenant, entry, ranges).await;
    }

    fn evict<'a>(
        &'a self,
        tenant: &'a TenantId,
        entry: &'a SegmentEntry,
        ranges: &'a [Range<u64>],
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            for range in ranges {
                let key = (tenant.clone(), entry.id, range.start, range.end - range.start);
                cache_call(self.0.pages.invalidate(&key)).await;
            }
            self.0.disk.forget(tenant, entry.id, ranges);
        })
    }
}

impl FetchedPages {
    fn put_hit(&mut self, place: usize, page: CachedPage) {
        self.from_cache += 1;
        self.bytes_from_cache += page.bytes.len() as u64;
        self.put(place, page);
    }

    fn put(&mut self, place: usize, page: CachedPage) {
        self.pages[place] = page.bytes;
        self.checksums[place] = page.checksum;
    }
}

impl CachedPage {
    fn new(bytes: Bytes) -> Self {
        Self { checksum: xxh3_64(&bytes), bytes }
    }
}

fn cache_of<K, V>(
    bound: CacheBound,
    ttl: Option<Duration>,
    bytes: impl Fn(&V) -> u64 + Send + Sync + 'static,
) -> Cache<K, V, RandomState>
where
    K: std::hash::Hash + Eq + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    let builder =
        Cache::builder().max_capacity(bound.capacity()).weigher(move |_, value| bound.weight(bytes(value)));
    match ttl {
        Some(ttl) => builder.time_to_live(ttl).build_with_hasher(RandomState::default()),
        None => builder.build_with_hasher(RandomState::default()),
    }
}

impl SegmentCaches {
    fn count(&self, cache: &str, origin: Origin, amount: u64) {
        let result = match origin {
            Origin::Memory => "hit",
            Origin::Disk => "disk",
            Origin::Store => "miss",
        };
        if amount > 0 {
            self.requests.with([cache, result]).add(amount);
        }
    }

    /// Fetches the pages that no cache has, with their index in the response.
    async fn fetch(
        &self,
        tenant: &TenantId,
        entry: &SegmentEntry,
        wanted: Vec<(usize, Range<u64>)>,
        fetched: &mut FetchedPages,
    ) -> Result<(), SegmentError> {
        if wanted.is_empty() {
            return Ok(());
        }
        let ranges: Vec<Range<u64>> = wanted.iter().map(|(_, range)| range.clone()).collect();
        let read = self.catalog.get_ranges(&SegmentPlace::of(tenant, entry), &ranges).await?;
        for ((place, range), bytes) in wanted.into_iter().zip(read) {
            // Copied, because a slice would keep the whole response in memory.
            let page = CachedPage::new(Bytes::copy_from_slice(&bytes));
            let key = (tenant.clone(), entry.id, range.start, range.end - range.start);
            cache_call(self.pages.insert(key, page.clone())).await;
            self.disk.offer(tenant, entry.id, Admission::SecondTime, std::iter::once((&range, &page.bytes)));
            fetched.put(place, page);
        }
        Ok(())
    }

    async fn read_footer(
        &self,
        tenant: &TenantId,
        entry: &SegmentEntry,
    ) -> Result<Arc<Segment>, SegmentError> {
        let place = SegmentPlace::of(tenant, entry);
        let mut from = entry.footer_offset;
        let mut is_second = false;
        // If any part came from the store, the footer counts as read from there.
        let mut origin = Origin::Disk;
        // The data on disk was not the footer of this segment.
        let mut is_disk_wrong = false;
        loop {
            let range = from..place.bytes;
            let kept = if is_disk_wrong { None } else { self.kept_tail(tenant, entry, &range).await };
            let is_from_disk = kept.is_some();
            let tail = match kept {
                Some(tail) => tail,
                None => {
                    origin = Origin::Store;
                    self.read_tail(tenant, entry, &place, &range).await?
                }
            };
            match Segment::open(&tail, place.bytes) {
                // Entries can contain the offset of the whole tail or of its last part.
                Err(OpenError::Short { from: begins }) if !is_second => {
                    from = begins;
                    is_second = true;
                }
                Ok(segment) if !is_from_disk || segment.provenance().id == entry.id => {
                    self.count("footers", origin, 1);
                    return is_entry(&place, entry, segment);
                }
                Err(source) if !is_from_disk => {
                    return Err(SegmentError::Open { key: place.key.as_str().into(), source });
                }
                Ok(_) | Err(_) => {
                    self.disk.forget(tenant, entry.id, std::slice::from_ref(&range));
                    is_disk_wrong = true;
                }
            }
        }
    }

    async fn kept_tail(&self, tenant: &TenantId, entry: &SegmentEntry, range: &Range<u64>) -> Option<Bytes> {
        self.disk.read(tenant, entry.id, std::slice::from_ref(range)).await.pop().flatten()
    }

    async fn read_tail(
        &self,
        tenant: &TenantId,
        entry: &SegmentEntry,
        place: &SegmentPlace,
        range: &Range<u64>,
    ) -> Result<Bytes, SegmentError> {
        let bytes = range.end.saturating_sub(range.start);
        if bytes > MAX_FOOTER_BYTES {
            return Err(SegmentError::LongFooter { key: place.key.as_str().into(), bytes });
        }
        let read = self.catalog.get_ranges(place, std::slice::from_ref(range)).await?;
        let tail = read.into_iter().next().unwrap_or_default();
        self.disk.offer(tenant, entry.id, Admission::AtOnce, std::iter::once((range, &tail)));
        Ok(tail)
    }
}

fn is_entry(
    place: &SegmentPlace,
    entry: &SegmentEntry,
    segment: Segment,
) -> Result<Arc<Segment>, SegmentError> {
    let found = segment.provenance().id;
    if found != entry.id {
        return Err(SegmentError::Other { key: place.key.as_str().into(), wanted: entry.id, found });
    }
    Ok(Arc::new(segment))
}
