//! Repairs damaged facts, because a single one hides its whole partition. Intact embedded segments are announced again,
//! and the object is renamed. Everything else in a fact can be rebuilt from segments. A fact whose embedded segments
//! cannot be separated stays until an operator accepts the loss, because queries must not miss its rows silently.

use bytes::Bytes;
use larch_proto::{Partition, SegmentEntry};
use larch_runtime::Env;
use larch_types::TenantId;
use memchr::memmem;

use crate::catalog::{
    Catalog, CatalogSets, DecodeError, LATEST_FACT, MAX_FACT_BYTES, NewSegment, fact_length,
};
use crate::key::{FactKind, FactName, Key};
use crate::listing::ObjectError;
use crate::segments::entry_of;
use crate::store::Store;

/// First and last bytes of every segment (docs/formats/segment.md).
const FIRST: &[u8] = b"LARCHSEG";
const LAST: &[u8] = b"GESHCRAL";

/// Maximum number of embedded segments in an add. Writers embed one.
const MAX_EMBEDDED: usize = 64;

/// A damaged fact that can be renamed.
pub(super) struct RepairableFact {
    name: FactName,
    /// The fact without its embedded segments. Retention and delete requests would never remove their rows.
    bytes: Bytes,
    /// Intact embedded segments that no fact removes.
    pub(super) embedded: Vec<(SegmentEntry, Bytes)>,
    /// Whether renaming it loses no rows.
    pub(super) is_complete: bool,
}

/// `None` if the fact must stay, because another build of Larch may have written it.
pub(super) async fn read_repairable(
    store: &Store,
    tenant: &TenantId,
    partition: Partition,
    name: FactName,
    damage: &DecodeError,
    sets: &CatalogSets,
) -> Result<Option<RepairableFact>, ObjectError> {
    if matches!(damage, DecodeError::Version(_)) {
        return Ok(None);
    }
    let mut bytes = match store.get(&Key::fact(tenant, partition, name), MAX_FACT_BYTES).await {
        Ok(bytes) => bytes,
        // Another process renamed it.
        Err(error) if error.is_missing() => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let all = match name.kind {
        FactKind::Add => embedded_segments(&bytes, partition),
        FactKind::Swap | FactKind::Snap => Some(Vec::new()),
    };
    // Otherwise the bytes are intact, but their content is invalid.
    let is_damaged = matches!(damage, DecodeError::Short | DecodeError::Magic | DecodeError::Checksum);
    let is_complete = is_damaged && all.is_some();
    let rest = bytes.split_off(memmem::find(&bytes, FIRST).unwrap_or(bytes.len()));
    let mut embedded = all.unwrap_or_else(|| intact_segments(&rest, partition));
    embedded.retain(|(entry, _)| !sets.is_removed(entry.id));
    Ok(Some(RepairableFact { name, bytes, embedded, is_complete }))
}

/// Uploads embedded segments as separate objects. Their new entries win over the old ones, which refer to the add.
/// Every step can be repeated.
pub(super) async fn repair_fact(
    store: &Store,
    catalog: &Catalog,
    env: &Env,
    tenant: &TenantId,
    partition: Partition,
    fact: RepairableFact,
) -> Result<(), ObjectError> {
    let last = env.clock.monotonic().plus(LATEST_FACT);
    let mut new = Vec::new();
    for (entry, bytes) in fact.embedded {
        store.put(&Key::segment(tenant, partition, entry.id), bytes).await?;
        new.push(NewSegment { entry, embedded_bytes: None });
    }
    if !new.is_empty() {
        catalog.add(tenant, partition, catalog.new_fact_id(), new, last).await?;
    }
    store.put(&Key::set_aside(tenant, partition, fact.name), fact.bytes).await?;
    Ok(store.delete(&Key::fact(tenant, partition, fact.name)).await?)
}

/// The segments after the fact, or `None` if some may be missing.
fn embedded_segments(object: &Bytes, partition: Partition) -> Option<Vec<(SegmentEntry, Bytes)>> {
    let from = fact_length(object).filter(|from| *from <= object.len())?;
    let mut rest = object.slice(from..);
    if rest.is_empty() {
        // The length in the header may be wrong, so a segment can still follow.
        return (!object.windows(FIRST.len()).any(|bytes| bytes == FIRST)).then(Vec::new);
    }
    let mut found = Vec::new();
    while !rest.is_empty() {
        let (entry, length) = first_of(&rest, partition)?;
        found.push((entry, rest.split_to(length)));
        if found.len() > MAX_EMBEDDED {
            return None;
        }
    }
    Some(found)
}

/// Searches bytes of an unknown layout for segments.
fn intact_segments(bytes: &Bytes, partition: Partition) -> Vec<(SegmentEntry, Bytes)> {
    let mut found = Vec::new();
    for start in memmem::find_iter(bytes, FIRST).take(MAX_EMBEDDED) {
        if let Some((entry, length)) = first_of(&bytes.slice(start..), partition) {
            found.push((entry, bytes.slice(start..start + length)));
        }
    }
    found
}

/// The first segment of the bytes, and its length.
fn first_of(bytes: &Bytes, partition: Partition) -> Option<(SegmentEntry, usize)> {
    let ends = bytes.windows(LAST.len()).enumerate().filter(|(_, window)| *window == LAST);
    for length in ends.map(|(at, _)| at + LAST.len()) {
        let Ok(segment) = larch_segment::verify(&bytes.slice(..length)) else { continue };
        let entry = entry_of(&segment, length as u64).ok()?;
        let fits = entry.partition == partition || partition == Partition::Wide;
        return fits.then_some((SegmentEntry { partition, ..entry }, length));
    }
    None
}
