//! Checks whether the rows of an unnamed segment are also in named segments.

use larch_proto::{Partition, SegmentEntry};
use larch_segment::{OpenError, Segment, TAIL_GUESS_BYTES};
use larch_types::{SegmentId, TenantId};

use crate::catalog::CatalogSets;
use crate::key::Key;
use crate::listing::{ObjectError, PartitionListing};
use crate::store::Store;

/// Two kinds of segments are duplicates. If an upload was repeated under another id, a live segment has the same
/// uploader, rows and times. If a merge was not announced, all inputs of its outputs exist or were removed by another
/// merge. Nothing is known about other segments.
///
/// Reads the footer. A damaged footer proves nothing.
pub async fn is_repeated(
    store: &Store,
    tenant: &TenantId,
    partition: Partition,
    id: SegmentId,
    sets: &CatalogSets,
    listing: &PartitionListing,
) -> Result<bool, ObjectError> {
    let key = Key::segment(tenant, partition, id);
    let tail = match store.get_tail(&key, TAIL_GUESS_BYTES).await {
        Ok(tail) => tail,
        // Then its rows are gone already.
        Err(error) if error.is_missing() => return Ok(true),
        Err(error) => return Err(error.into()),
    };
    let opened = match Segment::open(&tail.bytes, tail.size) {
        Err(OpenError::Short { from }) => {
            Segment::open(&store.get_range(&key, from..tail.size).await?, tail.size)
        }
        opened => opened,
    };
    let Ok(segment) = opened else { return Ok(false) };
    let inputs = &segment.provenance().inputs;
    if inputs.is_empty() {
        return Ok(sets.live().any(|entry| has_rows_of(entry, &segment)));
    }
    let live = |id: &SegmentId| {
        let entry = sets.live_entry(*id);
        entry.is_some_and(|entry| entry.embedded.is_some() || listing.segments.contains_key(id))
    };
    Ok(inputs.iter().all(|id| sets.is_removed(*id) || live(id)))
}

/// Two different files never have the same numbers of rows and bytes between the same two nanoseconds.
fn has_rows_of(entry: &SegmentEntry, segment: &Segment) -> bool {
    let totals = segment.totals();
    entry.uploader == segment.provenance().uploader
        && (entry.first, entry.last) == (totals.first_time, totals.last_time)
        && (entry.rows, entry.raw_bytes) == (totals.rows, totals.raw_bytes)
}
