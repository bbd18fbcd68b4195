//! Runs one merge: downloads the inputs, merges them, uploads the output and announces it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_engine::HiddenRows;
use larch_merge::{MergeError, MergeInput, MergeOutput, RowCounts, merge};
use larch_proto::{Partition, SegmentEntry};
use larch_segment::{BuiltSegment, Provenance, Segment};
use larch_store::{
    Input, Key, LATEST_FACT, RemovedRows, SegmentError, SegmentPlace, embedding_add, entry_of,
};
use larch_types::{DeleteRequestId, SegmentId, TenantId};
use tracing::info;

use super::memory::estimate_memory;
use super::policy::RemovalPolicy;
use super::{CompactContext, CompactError, Lane};

const PARALLEL_DOWNLOADS: usize = 8;
/// A swap that only removes segments is sent at most this long after the decision.
const LATEST_REMOVAL: Duration = Duration::from_secs(600);

/// The outcome of a merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Replaced(RowCounts),
    /// No row was hidden, so a rewrite would have changed nothing.
    Unchanged,
    /// Another compactor has removed some of the inputs.
    Outrun,
}

/// Replaces segments by one without hidden rows. A single segment is only replaced if it has hidden rows.
pub(crate) async fn replace(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    entries: &[SegmentEntry],
    policy: &RemovalPolicy,
) -> Result<Outcome, CompactError> {
    let memory = estimate_memory(entries, !policy.open_deletes(entries).is_empty());
    let _reserved = match context.lane {
        Lane::Main => context.memory.reserve(memory).await,
        // Its one merge can take many minutes, and the main lane must not wait for it.
        Lane::Slow => None,
    };
    let _running = context.metrics.running_merges.hold(1);
    let _counted = context.metrics.merge_memory.hold(i64::try_from(memory).unwrap_or(i64::MAX));
    let begun = context.env.clock.monotonic();
    let id = context.env.new_segment_id();
    let provenance = Provenance {
        id,
        uploader: context.node,
        inputs: entries.iter().map(|entry| entry.id).collect(),
        siblings: Vec::new(),
        applied_deletes: applied_deletes(entries, &policy.hidden),
    };
    let MergeOutput { segment, counts, deleted } =
        merge_entries(context, tenant, entries, policy, provenance).await?;
    if counts.hidden == 0 && entries.len() == 1 {
        return Ok(Outcome::Unchanged);
    }
    let upload_started = context.env.clock.monotonic();
    let mut outputs = Vec::new();
    if let Some(segment) = segment {
        outputs.push(upload(context, tenant, partition, id, segment).await?);
    }
    // Another compactor may have been faster. Its output would double the rows.
    let view = context.catalog.view(tenant, partition, Duration::ZERO).await?;
    if entries.iter().any(|entry| view.is_removed(entry.id)) {
        return Ok(Outcome::Outrun);
    }
    for (id, _) in &deleted {
        if context.deletes.is_cancelled(tenant, *id).await? {
            return Err(CompactError::Cancelled);
        }
    }
    // Before the swap, because after it the rows cannot be counted again.
    record_deleted(context, tenant, id, entries, &deleted).await?;
    let written: u64 = outputs.iter().map(|output| output.object_bytes).sum();
    let last = upload_started.plus(LATEST_FACT);
    swap(context, tenant, partition, entries, outputs, last).await?;
    let read: u64 = entries.iter().map(|entry| entry.object_bytes).sum();
    let took = context.env.clock.monotonic().since(begun);
    context.metrics.count_merge(entries, written, counts, took);
    for (_, rows) in deleted {
        context.metrics.deleted_lines.with([tenant.as_str()]).add(rows);
    }
    info!(%tenant, %partition, segments = entries.len(), read, written, ?counts, ?took, "merged segments");
    Ok(Outcome::Replaced(counts))
}

/// Records the removed rows for the reports of delete requests.
async fn record_deleted(
    context: &CompactContext,
    tenant: &TenantId,
    id: SegmentId,
    entries: &[SegmentEntry],
    deleted: &[(DeleteRequestId, u64)],
) -> Result<(), CompactError> {
    let place = |entry| SegmentPlace::of(tenant, entry).key.name().to_owned();
    let replaced: Vec<String> = entries.iter().map(place).collect();
    for (delete, rows) in deleted {
        let removed = RemovedRows { rows: *rows, replaced: replaced.clone(), time: context.env.clock.now() };
        context.deletes.add_removed(tenant, *delete, id, &removed).await?;
    }
    Ok(())
}

/// Removes segments from the catalog without reading them.
pub(crate) async fn remove(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    entries: &[SegmentEntry],
) -> Result<(), CompactError> {
    let last = context.env.clock.monotonic().plus(LATEST_REMOVAL);
    swap(context, tenant, partition, entries, Vec::new(), last).await
}

/// Removes segments from the catalog, and adds their replacements.
async fn swap(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    entries: &[SegmentEntry],
    outputs: Vec<SegmentEntry>,
    last: larch_types::Monotonic,
) -> Result<(), CompactError> {
    let input = |entry: &SegmentEntry| Input { id: entry.id, embedded_in: embedding_add(entry) };
    let id = context.catalog.new_fact_id();
    let inputs = entries.iter().map(input).collect();
    Ok(context.catalog.swap(tenant, partition, id, outputs, inputs, last).await?)
}

/// Delete requests whose rows the output does not have: those applied now, and those applied to all inputs before.
fn applied_deletes(entries: &[SegmentEntry], hidden: &HiddenRows) -> Vec<DeleteRequestId> {
    let mut applied: Vec<DeleteRequestId> = hidden.deletes().collect();
    if let Some((first, others)) = entries.split_first() {
        let is_in_all = |id: &&DeleteRequestId| {
            others.iter().all(|entry| entry.deletes_applied.binary_search(id).is_ok())
        };
        applied.extend(first.deletes_applied.iter().filter(is_in_all));
    }
    applied.sort_unstable();
    applied.dedup();
    applied
}

async fn merge_entries(
    context: &CompactContext,
    tenant: &TenantId,
    entries: &[SegmentEntry],
    policy: &RemovalPolicy,
    provenance: Provenance,
) -> Result<MergeOutput, CompactError> {
    let calls: Vec<_> = entries.iter().map(|entry| download(context, tenant, entry)).collect();
    let inputs: Vec<MergeInput> = stream::iter(calls).buffered(PARALLEL_DOWNLOADS).try_collect().await?;
    // The others match no row of the inputs, so the output counts them as applied. Their selectors could be slow.
    let open = policy.open_deletes(entries);
    let hidden = Arc::new(policy.hidden.only(&open));
    let raw_bytes = entries.iter().map(|entry| entry.raw_bytes).sum();
    let merged = context
        .lane
        .compute(&context.env, open, raw_bytes, move |stop| merge(&inputs, &hidden, provenance, stop));
    merged.await.map_err(|error| match error {
        CompactError::Merge(error) => name_object(tenant, entries, error),
        error => error,
    })
}

/// Adds the object of a damaged input to the error.
fn name_object(tenant: &TenantId, entries: &[SegmentEntry], error: MergeError) -> CompactError {
    let Some(entry) = entries.iter().find(|entry| error.damaged() == Some(entry.id)) else {
        return error.into();
    };
    let key = SegmentPlace::of(tenant, entry).key.as_str().into();
    let named = match error {
        MergeError::Open(_, source) => SegmentError::Open { key, source },
        MergeError::Read(_, source) => SegmentError::Read { key, source },
        MergeError::Other { wanted, found } => SegmentError::Other { key, wanted, found },
        error => return error.into(),
    };
    CompactError::Segment(entry.id, named)
}

async fn download(
    context: &CompactContext,
    tenant: &TenantId,
    entry: &SegmentEntry,
) -> Result<MergeInput, CompactError> {
    let place = SegmentPlace::of(tenant, entry);
    let whole = 0..place.bytes;
    let read = context.catalog.get_ranges(&place, std::slice::from_ref(&whole)).await;
    let bytes =
        read.map_err(|error| CompactError::Segment(entry.id, error.into()))?.pop().unwrap_or_default();
    Ok(MergeInput {
        id: entry.id,
        bytes,
        applied: entry.deletes_applied.clone(),
        skipped_chunks: BTreeSet::new(),
    })
}

async fn upload(
    context: &CompactContext,
    tenant: &TenantId,
    partition: Partition,
    id: SegmentId,
    segment: BuiltSegment,
) -> Result<SegmentEntry, CompactError> {
    let bytes = bytes::Bytes::from(segment.bytes);
    let opened = Segment::open(&bytes, bytes.len() as u64).map_err(|error| MergeError::Open(id, error))?;
    let entry = entry_of(&opened, bytes.len() as u64).map_err(|error| MergeError::Read(id, error.into()))?;
    context.store.put(&Key::segment(tenant, partition, id), bytes).await?;
    // Rows of a wide partition may all be of one day.
    Ok(SegmentEntry { partition, ..entry })
}
