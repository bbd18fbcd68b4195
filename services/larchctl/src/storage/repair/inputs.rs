//! Finds the segments that a merge read. If one is gone, the inputs of its own merge take its place.
//!
//! ```text
//! A B => M      M C => N      N is damaged and M is gone: A, B and C have all rows of N
//! ```

use std::collections::BTreeSet;

use bytes::Bytes;
use larch_merge::MergeInput;
use larch_proto::{Partition, SegmentEntry};
use larch_store::{CatalogSets, Fact, FactBody, FactKind, FactName, Failure, Input, Key, ObjectError};
use larch_types::{SegmentId, TenantId};

use super::Repair;

/// The catalog forgets the size of a removed segment. Merges and flushes write far less.
const MAX_INPUT_BYTES: u64 = 1 << 30;

/// Places to look for inputs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Store,
    /// Also the versions of the bucket, and archives.
    Copies,
}

/// Intact segments that have rows of a damaged one.
#[derive(Debug, Default)]
pub(super) struct FoundInputs {
    pub(super) inputs: Vec<MergeInput>,
    /// Whether they have all its rows.
    pub(super) is_complete: bool,
}

impl Repair<'_> {
    pub(super) async fn find_inputs(
        &mut self,
        entry: &SegmentEntry,
        sets: &CatalogSets,
        reach: Reach,
    ) -> Result<FoundInputs, ObjectError> {
        let mut waiting = inputs_of(entry.id, sets);
        let mut found = FoundInputs { inputs: Vec::new(), is_complete: !waiting.is_empty() };
        // Racing merges share inputs, and damaged facts could form a circle.
        let mut seen = BTreeSet::new();
        while let Some(input) = waiting.pop() {
            if !seen.insert(input.id) {
                continue;
            }
            if let Some(intact) = self.read_input(entry.partition, input, reach).await? {
                found.inputs.push(intact);
                continue;
            }
            let older = inputs_of(input.id, sets);
            found.is_complete &= !older.is_empty();
            waiting.extend(older);
        }
        found.is_complete &= !found.inputs.is_empty();
        Ok(found)
    }

    async fn read_input(
        &mut self,
        partition: Partition,
        input: Input,
        reach: Reach,
    ) -> Result<Option<MergeInput>, ObjectError> {
        let key = key_of(self.tenant, partition, input);
        let stored = match self.tool.store.get(&key, MAX_INPUT_BYTES).await {
            Ok(object) => extract(object, input),
            Err(error) if matches!(error.failure(), Failure::Missing | Failure::TooLarge) => None,
            Err(error) => return Err(error.into()),
        };
        if stored.is_some() || reach == Reach::Store {
            return Ok(stored);
        }
        let copy = self.copies.find(&key, MAX_INPUT_BYTES, |object| extract(object, input)).await?;
        Ok(copy.map(|copy| copy.value))
    }
}

/// The object that contains a removed segment.
pub(super) fn key_of(tenant: &TenantId, partition: Partition, input: Input) -> Key {
    match input.embedded_in {
        Some(id) => Key::fact(tenant, partition, FactName { kind: FactKind::Add, id }),
        None => Key::segment(tenant, partition, input.id),
    }
}

/// Empty for a segment that an ingester wrote.
fn inputs_of(id: SegmentId, sets: &CatalogSets) -> Vec<Input> {
    let swaps = sets.removals().values().filter(|removal| removal.outputs.contains(&id));
    swaps.flat_map(|removal| removal.inputs.iter().copied()).collect()
}

/// The segment in an object, if it is intact.
fn extract(object: Bytes, input: Input) -> Option<MergeInput> {
    let mut bytes = object;
    if let Some(id) = input.embedded_in {
        let fact = Fact::decode(FactName { kind: FactKind::Add, id }, &bytes).ok()?;
        let FactBody::Add { entries, .. } = fact.body else { return None };
        let entry = entries.iter().find(|entry| entry.id == input.id)?;
        let start = entry.embedded?.offset as usize;
        bytes = bytes.slice_ref(bytes.get(start..start.checked_add(entry.object_bytes as usize)?)?);
    }
    let segment = larch_segment::verify(&bytes).ok().filter(|segment| segment.provenance().id == input.id)?;
    let applied = segment.provenance().applied_deletes.clone();
    Some(MergeInput { id: input.id, bytes, applied, skipped_chunks: BTreeSet::new() })
}
