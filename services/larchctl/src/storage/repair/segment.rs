//! Repairs one segment. The first source that has all its rows wins:
//!
//! 1. the inputs of its merge in the store,
//! 2. a version of the object in the bucket, or the object in an archive,
//! 3. the inputs of its merge in any of these places.
//!
//! Otherwise the intact chunks and the remaining inputs make a smaller segment, if the operator accepts the loss.
//!
//! Inputs may contain rows that were deleted since. They are merged in memory, without those rows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use larch_engine::{DeletedRows, HiddenRows};
use larch_logql::StopFlag;
use larch_merge::{MergeInput, merge};
use larch_proto::SegmentEntry;
use larch_segment::{Provenance, Segment, damaged_chunks};
use larch_store::{
    CatalogSets, Content, DeleteState, Deletes, FactKind, FactName, Failure, Input, Key, LATEST_FACT,
    ObjectError, SegmentPlace, embedding_add, entry_of,
};
use larch_types::DeleteRequestId;

use super::Repair;
use super::inputs::{FoundInputs, Reach};
use super::outcome::{Loss, Outcome};

/// The delete requests whose rows a new segment must not contain.
struct Deleted {
    rows: Arc<HiddenRows>,
    /// False if the damaged segment had applied a request that is lost. Then its inputs cannot be filtered.
    is_complete: bool,
}

/// The readable part of a damaged object.
enum Remains {
    Nothing,
    /// Another build of Larch may have written the object.
    UnknownFormat,
    Chunks(Box<Segment>, MergeInput),
}

/// A segment that is not uploaded yet.
struct Replacement {
    entry: SegmentEntry,
    bytes: Bytes,
}

impl Repair<'_> {
    pub(super) async fn repair_segment(
        &mut self,
        entry: &SegmentEntry,
        sets: &CatalogSets,
    ) -> Result<Outcome, ObjectError> {
        let deleted = self.load_deleted(entry).await?;
        let mut found = FoundInputs::default();
        if deleted.is_complete {
            found = self.find_inputs(entry, sets, Reach::Store).await?;
        }
        if !found.is_complete {
            let key = SegmentPlace::of(self.tenant, entry).key;
            if let Some(outcome) = self.put_back(&key, &content_of(entry, sets)).await? {
                return Ok(outcome);
            }
            if deleted.is_complete {
                found = self.find_inputs(entry, sets, Reach::Copies).await?;
            }
        }
        if !found.is_complete {
            return self.salvage(entry, found.inputs, &deleted).await;
        }
        match self.build(entry, &found.inputs, &deleted, true) {
            Ok(new) => self.replace(entry, new).await?,
            Err(problem) => return Ok(Outcome::Stuck(problem)),
        }
        Ok(Outcome::Repaired(format!("merged again from {} inputs", found.inputs.len())))
    }

    /// Keeps the intact chunks and the rows of the remaining inputs.
    async fn salvage(
        &self,
        entry: &SegmentEntry,
        mut inputs: Vec<MergeInput>,
        deleted: &Deleted,
    ) -> Result<Outcome, ObjectError> {
        let mut loss = Some(Loss::of_entry(entry));
        let mut built = None;
        match self.read_remains(entry).await? {
            Remains::Nothing => {}
            Remains::UnknownFormat => return Ok(Outcome::other_format()),
            Remains::Chunks(segment, own) => {
                let of_chunks = Loss::of_chunks(&segment, &own.skipped_chunks);
                let is_whole = own.skipped_chunks.is_empty();
                inputs.push(own);
                // If the writer made a mistake, chunks with correct checksums can be unreadable too.
                if let (Ok(of_chunks), Ok(new)) = (of_chunks, self.build(entry, &inputs, deleted, is_whole)) {
                    loss = of_chunks;
                    built = Some(new);
                }
                inputs.pop();
            }
        }
        let new = match built.map_or_else(|| self.build(entry, &inputs, deleted, false), Ok) {
            Ok(new) => new,
            Err(problem) => return Ok(Outcome::Stuck(problem)),
        };
        let kept = new.as_ref().map_or(0, |new| new.entry.rows);
        let outcome = match loss.map(|loss| loss.with_lines(kept, entry.rows)) {
            None => Outcome::Repaired("written again from its chunks, which are all intact".to_owned()),
            Some(loss) if self.accepts_loss => Outcome::Lost(loss),
            Some(loss) => return Ok(Outcome::WouldLose(loss)),
        };
        self.replace(entry, new).await?;
        Ok(outcome)
    }

    async fn read_remains(&self, entry: &SegmentEntry) -> Result<Remains, ObjectError> {
        let place = SegmentPlace::of(self.tenant, entry);
        let range = place.offset..place.offset.saturating_add(place.bytes);
        let bytes = match self.tool.store.get_range(&place.key, range).await {
            Ok(bytes) => bytes,
            // The footer is at the end, and chunks are unreadable without it.
            Err(error) if matches!(error.failure(), Failure::Missing | Failure::Short) => {
                return Ok(Remains::Nothing);
            }
            Err(error) => return Err(error.into()),
        };
        Ok(match Segment::open(&bytes, bytes.len() as u64) {
            Ok(segment) if segment.provenance().id == entry.id => {
                let applied = entry.deletes_applied.clone();
                let skipped_chunks = damaged_chunks(&segment, &bytes);
                Remains::Chunks(
                    Box::new(segment),
                    MergeInput { id: entry.id, bytes, applied, skipped_chunks },
                )
            }
            Err(error) if error.is_other_format() => Remains::UnknownFormat,
            Ok(_) | Err(_) => Remains::Nothing,
        })
    }

    /// Finished requests, and those that the damaged segment had applied. The compactor applies all others later, and
    /// counts their rows for its reports.
    async fn load_deleted(&self, entry: &SegmentEntry) -> Result<Deleted, ObjectError> {
        let deletes = Deletes::new(self.tool.store.clone(), self.tool.env.clone());
        let mut rows = Vec::new();
        let mut unknown: BTreeSet<DeleteRequestId> = entry.deletes_applied.iter().copied().collect();
        for request in
            deletes.of(self.tenant, Duration::ZERO).await?.iter().filter(|request| !request.is_lost())
        {
            if unknown.remove(&request.id) || request.state == DeleteState::Finished {
                let found = DeletedRows::new(request.id, &request.query, (request.start, request.end));
                let key = format!("delete request {}", request.id);
                rows.push(found.map_err(|error| ObjectError::Document { key, problem: error.to_string() })?);
            }
        }
        // Readers hide expired rows, and the compactor removes them again.
        let rows = Arc::new(HiddenRows::new(None, self.tool.env.clock.now(), rows));
        Ok(Deleted { rows, is_complete: unknown.is_empty() })
    }

    /// Merges the inputs into the replacement of a segment. `None` if no rows are left.
    ///
    /// Only a whole replacement names the old segment as its input. After an interruption, a rebuild would otherwise
    /// swap the smaller one in, without anybody's consent.
    fn build(
        &self,
        old: &SegmentEntry,
        inputs: &[MergeInput],
        deleted: &Deleted,
        is_whole: bool,
    ) -> Result<Option<Replacement>, String> {
        let applied: BTreeSet<DeleteRequestId> =
            deleted.rows.deletes().chain(old.deletes_applied.iter().copied()).collect();
        let provenance = Provenance {
            inputs: if is_whole { vec![old.id] } else { Vec::new() },
            applied_deletes: applied.into_iter().collect(),
            ..Provenance::fresh(self.tool.env.new_segment_id(), self.tool.env.new_node_id())
        };
        let merged = merge(inputs, &deleted.rows, provenance, &StopFlag::default());
        let Some(built) = merged.map_err(|error| error.to_string())?.segment else { return Ok(None) };
        let bytes = Bytes::from(built.bytes);
        let segment = Segment::open(&bytes, bytes.len() as u64).map_err(|error| error.to_string())?;
        let entry = entry_of(&segment, bytes.len() as u64).map_err(|error| error.to_string())?;
        // Rows of a wide partition may all be of one day.
        Ok(Some(Replacement { entry: SegmentEntry { partition: old.partition, ..entry }, bytes }))
    }

    async fn replace(&self, old: &SegmentEntry, new: Option<Replacement>) -> Result<(), ObjectError> {
        let store = &self.tool.store;
        let catalog = &self.tool.catalog;
        let last = self.tool.env.clock.monotonic().plus(LATEST_FACT);
        let mut outputs = Vec::new();
        if let Some(Replacement { entry, bytes }) = new {
            store.put(&Key::segment(self.tenant, old.partition, entry.id), bytes).await?;
            outputs.push(entry);
        }
        // Retention or another repair may have been faster.
        if catalog.view(self.tenant, old.partition, Duration::ZERO).await?.is_removed(old.id) {
            return Ok(());
        }
        let inputs = vec![Input { id: old.id, embedded_in: embedding_add(old) }];
        Ok(catalog.swap(self.tenant, old.partition, catalog.new_fact_id(), outputs, inputs, last).await?)
    }
}

/// The expected content of the object that contains a segment.
fn content_of(entry: &SegmentEntry, sets: &CatalogSets) -> Content {
    match embedding_add(entry) {
        Some(id) => Content::of_fact(entry.partition, FactName { kind: FactKind::Add, id }, sets),
        None => Content::Segment(entry.clone()),
    }
}
