//! Searches day indexes, which rule out segments without opening them.
//!
//! Segments never change, and an index rules out only those that it lists. So an index of any age is safe.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, try_join_all};
use larch_proto::{NeedleGroup, Partition};
use larch_runtime::Env;
use larch_segment::{Corrupt, DayIndex, OrdinalSet, Probe};
use larch_types::{Monotonic, SegmentId, TenantId};
use moka::future::Cache;

use super::error::SegmentError;
use super::possible::search_day;
use crate::cache_call::cache_call;
use crate::catalog::{Catalog, CatalogError};
use crate::error::StoreError;
use crate::key::Key;
use crate::listing::ObjectError;
use crate::store::Store;

/// Opening so many segments takes about as long as searching an index.
pub const MAX_UNINDEXED_SEGMENTS: usize = 8;

/// A head with the most segments, label names and pages takes 18 MiB.
pub(super) const MAX_HEAD_BYTES: u64 = 32 << 20;

/// How long a head, or its absence, is cached. An old head only rules out fewer segments.
const MAX_HEAD_AGE: Duration = Duration::from_secs(600);

/// Holds the heads of two months with a terabyte a day.
const HEAD_CACHE_BYTES: u64 = 128 << 20;

/// Holds the pages of some needles, because each piece of a query searches again.
const PAGE_CACHE_BYTES: u64 = 64 << 20;

/// Memory of a cache entry besides its value.
const ENTRY_BYTES: usize = 256;

/// Limit for one day and query. One needle takes one page, or about ten if it has several words.
const MAX_PAGES: usize = 64;

/// Leaves a query the time to open the segments instead. A search takes two or three round trips.
const MAX_SEARCH_TIME: Duration = Duration::from_secs(5);

/// A day index cannot be searched or built. This never affects the result of a query.
#[derive(Debug, thiserror::Error)]
pub enum DayIndexError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Listing(#[from] ObjectError),
    #[error(transparent)]
    Segment(#[from] SegmentError),
    #[error("{}: {}", .0.section, .0.what)]
    Corrupt(#[from] Corrupt),
    #[error("the object store did not answer within {}s", MAX_SEARCH_TIME.as_secs())]
    Slow,
    #[error("too many hashes have the same prefix")]
    Skewed,
    #[error("encoding panicked")]
    Panic,
}

/// Reader for the day indexes of all tenants.
pub struct DayIndexes {
    env: Env,
    store: Store,
    heads: Cache<(TenantId, Partition), CachedHead>,
    /// By the key of the part and the offset in it.
    pages: Cache<(Key, u64), Bytes>,
}

#[derive(Clone)]
struct CachedHead {
    /// `None` if the day has no index.
    index: Option<Arc<DayIndex>>,
    read_at: Monotonic,
}

/// The index of one day.
#[derive(Clone, Copy)]
struct OpenIndex<'a> {
    tenant: &'a TenantId,
    day: Partition,
    index: &'a DayIndex,
}

impl DayIndexes {
    pub fn new(catalog: &Catalog) -> Self {
        let weight = |bytes: usize| u32::try_from(bytes + ENTRY_BYTES).unwrap_or(u32::MAX);
        let heads = Cache::builder()
            .max_capacity(HEAD_CACHE_BYTES)
            .weigher(move |_: &(TenantId, Partition), head: &CachedHead| {
                weight(head.index.as_ref().map_or(0, |index| index.memory_bytes()))
            })
            .build();
        let pages = Cache::builder()
            .max_capacity(PAGE_CACHE_BYTES)
            .weigher(move |_: &(Key, u64), page: &Bytes| weight(page.len()))
            .build();
        Self { env: catalog.env().clone(), store: catalog.store().clone(), heads, pages }
    }

    /// Returns segments of the day that have no row with a needle of every group, or `None` if the day has no index.
    ///
    /// # Cancel safety
    /// Can be dropped at any time.
    pub fn ruled_out<'a>(
        &'a self,
        tenant: &'a TenantId,
        day: Partition,
        groups: &'a [NeedleGroup],
    ) -> BoxFuture<'a, Result<Option<Vec<SegmentId>>, DayIndexError>> {
        Box::pin(async move {
            let found = tokio::time::timeout(MAX_SEARCH_TIME, self.search(tenant, day, groups)).await;
            let found = found.unwrap_or(Err(DayIndexError::Slow));
            if found.is_err() {
                // The compactor may have replaced the index.
                let key = (tenant.clone(), day);
                cache_call(self.heads.invalidate(&key)).await;
            }
            found
        })
    }

    async fn search(
        &self,
        tenant: &TenantId,
        day: Partition,
        groups: &[NeedleGroup],
    ) -> Result<Option<Vec<SegmentId>>, DayIndexError> {
        let Some(index) = self.head(tenant, day).await? else { return Ok(None) };
        let open = OpenIndex { tenant, day, index: &index };
        let mut possible = OrdinalSet::all(index.segments().len() as u32);
        let mut pages_left = MAX_PAGES;
        for group in groups {
            let mut search = search_day(&index, group);
            search.probes.retain(|probe| probe.possible().intersects(&possible));
            let pages: usize = search.probes.iter().map(|probe| probe.ranges().count()).sum();
            let Some(left) = pages_left.checked_sub(pages) else { continue };
            pages_left = left;
            let mut calls = Vec::new();
            for probe in &search.probes {
                calls.push(self.resolve(open, probe));
            }
            let mut any = search.certain.clone();
            for found in try_join_all(calls).await? {
                any.add(&found);
            }
            possible.keep(&any);
        }
        possible.invert();
        Ok(Some(possible.iter().map(|number| index.segments()[number as usize]).collect()))
    }

    async fn head(&self, tenant: &TenantId, day: Partition) -> Result<Option<Arc<DayIndex>>, DayIndexError> {
        let key = (tenant.clone(), day);
        let now = self.env.clock.monotonic();
        let cached = cache_call(self.heads.get(&key)).await;
        if let Some(head) = cached.filter(|head| head.read_at.plus(MAX_HEAD_AGE) > now) {
            return Ok(head.index);
        }
        let index = match self.store.get(&Key::day_index_head(tenant, day), MAX_HEAD_BYTES).await {
            Ok(bytes) => Some(Arc::new(DayIndex::open(&bytes)?)),
            Err(error) if error.is_missing() => None,
            Err(error) => return Err(error.into()),
        };
        cache_call(self.heads.insert(key, CachedHead { index: index.clone(), read_at: now })).await;
        Ok(index)
    }

    async fn resolve(&self, open: OpenIndex<'_>, probe: &Probe) -> Result<OrdinalSet, DayIndexError> {
        let mut places = Vec::new();
        let mut calls = Vec::new();
        let ranges: Vec<Range<u64>> = probe.ranges().collect();
        for page in ranges {
            let (part, range) = open.index.locate(&page);
            let key = Key::day_index_part(open.tenant, open.day, open.index.id(), part);
            places.push((key.clone(), range.start));
            calls.push(self.page(key, range));
        }
        let pages = try_join_all(calls).await?;
        let found = probe.chunks(&pages)?;
        // Only verified pages are cached.
        for (place, page) in places.into_iter().zip(pages) {
            if !self.pages.contains_key(&place) {
                // Copied, because a slice could keep a larger buffer in memory.
                cache_call(self.pages.insert(place, Bytes::copy_from_slice(&page))).await;
            }
        }
        Ok(found)
    }

    async fn page(&self, key: Key, range: Range<u64>) -> Result<Bytes, StoreError> {
        let place = (key, range.start);
        match cache_call(self.pages.get(&place)).await {
            Some(page) => Ok(page),
            None => self.store.get_range(&place.0, range).await,
        }
    }
}
