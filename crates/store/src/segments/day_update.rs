//! Builds, replaces and removes the index of a day.
//!
//! Parts have unique names and are written before the head. Queries do without an index whose objects are missing, so a
//! crash or a second writer does no harm: the next update builds it again and deletes all other objects.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, try_join_all};
use futures_util::{StreamExt, TryStreamExt, stream};
use larch_proto::{Partition, SegmentEntry};
use larch_segment::{DayIndex, DayIndexSources, DayIndexWriter};
use larch_types::{SegmentId, TenantId};

use super::day_index::{DayIndexError, MAX_HEAD_BYTES, MAX_UNINDEXED_SEGMENTS};
use super::reader::Segments;
use crate::catalog::{Catalog, CatalogError, SegmentPlace};
use crate::error::Failure;
use crate::key::{Folder, Key};
use crate::listing::list;

/// A part then takes about as much memory as a merge: 128 MiB for its entries, and 40 MiB each for input and output.
const PART_ENTRIES: usize = 1 << 24;

/// Limit for the pages that one part needs. Only crafted hashes reach it.
const MAX_FETCHED_BYTES: u64 = 256 << 20;

/// As many as a plan opens at a time.
const PARALLEL_SEGMENTS: usize = 16;

/// The result of an update.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DayIndexChange {
    Nothing,
    Built,
    Removed,
}

/// The live segments of a day whose filters can be in an index.
type Candidates<'a> = BTreeMap<SegmentId, &'a SegmentEntry>;

type ObjectSizes = BTreeMap<Key, u64>;

/// Makes the index fit the live segments of the day.
///
/// # Cancel safety
/// Dropping the future is as safe as a crash.
pub fn update_day_index<'a>(
    segments: &'a Segments,
    tenant: &'a TenantId,
    day: Partition,
    live: &'a [SegmentEntry],
) -> BoxFuture<'a, Result<DayIndexChange, DayIndexError>> {
    Box::pin(async move {
        let store = segments.catalog().store();
        let candidates: Candidates<'_> = live.iter().map(|entry| (entry.id, entry)).collect();
        let mut obsolete = ObjectSizes::new();
        for object in list(store, &Folder::day_index(tenant, day)).await? {
            obsolete.extend(Key::of_day_index(tenant, day, &object.name).map(|key| (key, object.info.size)));
        }
        let head = Key::day_index_head(tenant, day);
        let mut current = ObjectSizes::new();
        if obsolete.contains_key(&head) {
            current = current_parts(segments.catalog(), tenant, day, &candidates).await?;
        }
        let change = if candidates.len() <= MAX_UNINDEXED_SEGMENTS {
            Ok(if obsolete.is_empty() { DayIndexChange::Nothing } else { DayIndexChange::Removed })
        } else if !current.is_empty() && current.iter().all(|(part, size)| obsolete.get(part) == Some(size)) {
            obsolete.retain(|key, _| *key != head && !current.contains_key(key));
            Ok(DayIndexChange::Nothing)
        } else {
            let built = build(segments, tenant, day, &candidates).await;
            // The old index goes even after a failure, because it may have hashes of deleted rows.
            obsolete.retain(|key, _| built.is_err() || *key != head);
            built.map(|()| DayIndexChange::Built)
        };
        for key in obsolete.keys() {
            store.delete(key).await?;
        }
        change
    })
}

/// The parts that the head names. Empty if the head is unreadable or out of date.
async fn current_parts(
    catalog: &Catalog,
    tenant: &TenantId,
    day: Partition,
    candidates: &Candidates<'_>,
) -> Result<ObjectSizes, DayIndexError> {
    let bytes = match catalog.store().get(&Key::day_index_head(tenant, day), MAX_HEAD_BYTES).await {
        Ok(bytes) => bytes,
        Err(error) if matches!(error.failure(), Failure::Missing | Failure::TooLarge) => Bytes::new(),
        Err(error) => return Err(error.into()),
    };
    let Ok(index) = DayIndex::open(&bytes) else { return Ok(ObjectSizes::new()) };
    let is_live = |id: &SegmentId| candidates.contains_key(id);
    let known = index.segments().len() + index.left_out().iter().filter(|id| is_live(id)).count();
    // A few late segments are not worth reading all filters again.
    if !index.segments().iter().all(is_live) || candidates.len() > known + MAX_UNINDEXED_SEGMENTS {
        return Ok(ObjectSizes::new());
    }
    let key_of = |part| Key::day_index_part(tenant, day, index.id(), part);
    Ok((0..index.parts()).map(|part| (key_of(part), index.part_bytes(part))).collect())
}

async fn build(
    segments: &Segments,
    tenant: &TenantId,
    day: Partition,
    candidates: &Candidates<'_>,
) -> Result<(), DayIndexError> {
    let catalog = segments.catalog();
    let entries: Vec<&SegmentEntry> = candidates.values().copied().collect();
    let mut sources = DayIndexSources::default();
    for batch in entries.chunks(PARALLEL_SEGMENTS) {
        let mut calls = Vec::new();
        for entry in batch {
            calls.push(segments.open(tenant, entry));
        }
        for segment in try_join_all(calls).await? {
            sources.add(segment.provenance().id, segment.filter(), &segment.index().label_names()?);
        }
    }
    let writer = Arc::new(sources.into_writer(PART_ENTRIES));
    let id = catalog.env().new_segment_id();
    let mut directories = Vec::new();
    for number in 0..writer.parts() {
        let fetched = fetch_pages(catalog, tenant, candidates, &writer, number).await?;
        let shared = Arc::clone(&writer);
        let encoded = catalog.env().compute(move || shared.part(number, &fetched)).await;
        let part = encoded.map_err(|_| DayIndexError::Panic)??;
        catalog.store().put(&Key::day_index_part(tenant, day, id, number), part.bytes.into()).await?;
        directories.push(part.directory);
    }
    Ok(catalog.store().put(&Key::day_index_head(tenant, day), writer.head(id, &directories).into()).await?)
}

/// Reads the filter pages for one part. They bypass the caches, because no query needs them.
async fn fetch_pages(
    catalog: &Catalog,
    tenant: &TenantId,
    candidates: &Candidates<'_>,
    writer: &DayIndexWriter,
    part: usize,
) -> Result<Vec<Bytes>, DayIndexError> {
    let mut calls = Vec::new();
    let mut bytes = 0;
    for (id, range) in writer.ranges(part) {
        bytes += range.end - range.start;
        calls.push(fetch(catalog, SegmentPlace::of(tenant, candidates[&id]), range));
    }
    if bytes > MAX_FETCHED_BYTES {
        return Err(DayIndexError::Skewed);
    }
    Ok(stream::iter(calls).buffered(PARALLEL_SEGMENTS).try_collect::<Vec<Bytes>>().await?)
}

async fn fetch(catalog: &Catalog, place: SegmentPlace, range: Range<u64>) -> Result<Bytes, CatalogError> {
    Ok(catalog.get_ranges(&place, std::slice::from_ref(&range)).await?.pop().unwrap_or_default())
}
