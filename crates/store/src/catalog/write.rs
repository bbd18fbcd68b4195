//! Announces segments. The object of a segment is uploaded before the fact that names it.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use larch_proto::{Partition, SegmentEntry};
use larch_types::{FactId, Monotonic, TenantId};

use super::fact::{Fact, FactBody};
use super::format::encode_add;
use super::last_adds::MAX_EARLIER;
use super::sets::Input;
use super::view::{Catalog, CatalogError};
use crate::key::{FactKind, FactName, Key};

/// Smaller segments are embedded in their add, so that a small tenant costs one request per flush instead of two.
pub const EMBED_BELOW_BYTES: u64 = 256 << 10;

/// A fact is sent at most this long after the upload of its segments started. The sweeper deletes unannounced segments
/// after two days.
pub const LATEST_FACT: Duration = Duration::from_secs(3600);

/// A segment to announce.
#[derive(Debug, Clone)]
pub struct NewSegment {
    pub entry: SegmentEntry,
    /// The bytes of an embedded segment.
    pub embedded_bytes: Option<Bytes>,
}

/// Location of a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentPlace {
    pub key: Key,
    /// Offset of the segment in the object.
    pub offset: u64,
    pub bytes: u64,
}

impl SegmentPlace {
    pub fn of(tenant: &TenantId, entry: &SegmentEntry) -> Self {
        let bytes = entry.object_bytes;
        match entry.embedded {
            None => Self { key: Key::segment(tenant, entry.partition, entry.id), offset: 0, bytes },
            Some(place) => {
                let name = FactName { kind: FactKind::Add, id: FactId::from_u128(place.add_id) };
                Self { key: Key::fact(tenant, entry.partition, name), offset: place.offset, bytes }
            }
        }
    }

    /// Converts a range of the segment to a range of the object. `None` if it is outside the segment.
    pub fn range(&self, range: Range<u64>) -> Option<Range<u64>> {
        let end = self.offset.checked_add(range.end).filter(|_| range.end <= self.bytes)?;
        let start = self.offset.checked_add(range.start)?;
        (range.start <= range.end).then_some(start..end)
    }
}

/// The add that embeds a segment. `None` if the segment has an object of its own.
pub fn embedding_add(entry: &SegmentEntry) -> Option<FactId> {
    entry.embedded.map(|place| FactId::from_u128(place.add_id))
}

impl Catalog {
    /// Announces segments. Another try must use the same id. No try starts after `last`, because the sweeper
    /// may delete segments whose upload started long ago. Returns the entries with their locations.
    pub async fn add(
        &self,
        tenant: &TenantId,
        partition: Partition,
        id: FactId,
        segments: Vec<NewSegment>,
        last: Monotonic,
    ) -> Result<Vec<SegmentEntry>, CatalogError> {
        let mut given = Vec::with_capacity(segments.len());
        for NewSegment { entry, embedded_bytes } in segments {
            let fits = embedded_bytes.as_ref().is_none_or(|bytes| bytes.len() as u64 == entry.object_bytes);
            if entry.partition != partition || !fits {
                return Err(CatalogError::Misplaced { id: entry.id });
            }
            given.push((entry, embedded_bytes));
        }
        let earlier = self.last_adds().earlier(tenant, partition, id);
        let (bytes, entries) = encode_add(id, partition, &given, &earlier);
        let body = FactBody::Add { entries: entries.clone(), earlier: earlier.clone() };
        let fact = Fact { id, partition, body };
        self.put_fact(tenant, &fact, bytes, Some(last)).await?;
        self.last_adds().replace(tenant, partition, &earlier, id);
        self.learn(tenant, &fact).await;
        Ok(entries)
    }

    /// Writes the add of a segment again, after the store has lost it. An embedded segment keeps its offset, because
    /// other processes know the entry.
    pub async fn add_again(
        &self,
        tenant: &TenantId,
        id: FactId,
        segment: NewSegment,
    ) -> Result<(), CatalogError> {
        let NewSegment { entry, embedded_bytes } = segment;
        let given = [(entry.clone(), embedded_bytes)];
        // The offset depends on the number of earlier adds that the fact names. If the process has forgotten them, the
        // fact's own id takes their places.
        let known = self.last_adds().earlier(tenant, entry.partition, id);
        for earlier in [known].into_iter().chain((0..=MAX_EARLIER).map(|count| vec![id; count])) {
            let (bytes, entries) = encode_add(id, entry.partition, &given, &earlier);
            if entries.iter().all(|written| written.embedded == entry.embedded) {
                let fact = Fact { id, partition: entry.partition, body: FactBody::Add { entries, earlier } };
                self.put_fact(tenant, &fact, bytes, None).await?;
                self.learn(tenant, &fact).await;
                return Ok(());
            }
        }
        Err(CatalogError::Misplaced { id: entry.id })
    }

    /// Replaces segments by others in one object, so that readers never see only half of the change. Without outputs,
    /// it only removes segments.
    pub async fn swap(
        &self,
        tenant: &TenantId,
        partition: Partition,
        id: FactId,
        outputs: Vec<SegmentEntry>,
        inputs: Vec<Input>,
        last: Monotonic,
    ) -> Result<(), CatalogError> {
        let misplaced = |entry: &&SegmentEntry| entry.partition != partition || entry.embedded.is_some();
        if let Some(entry) = outputs.iter().find(misplaced) {
            return Err(CatalogError::Misplaced { id: entry.id });
        }
        let fact = Fact { id, partition, body: FactBody::Swap { outputs, inputs } };
        self.put_fact(tenant, &fact, fact.encode(), Some(last)).await?;
        self.learn(tenant, &fact).await;
        Ok(())
    }

    /// Reads ranges of a segment.
    pub async fn get_ranges(
        &self,
        place: &SegmentPlace,
        ranges: &[Range<u64>],
    ) -> Result<Vec<Bytes>, CatalogError> {
        let shifted: Option<Vec<Range<u64>>> =
            ranges.iter().map(|range| place.range(range.clone())).collect();
        let outside = || crate::error::StoreError::short(place.key.as_str());
        Ok(self.store().get_ranges(&place.key, &shifted.ok_or_else(outside)?).await?)
    }
}
