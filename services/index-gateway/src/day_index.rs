//! Drops the segments that day indexes rule out, before a call opens them.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, stream};
use larch_proto::{NeedleGroup, Partition, SegmentEntry};
use larch_store::{DayIndexes, MAX_UNINDEXED_SEGMENTS};
use larch_types::{SegmentId, TenantId};
use tracing::warn;

use crate::metrics::Metrics;

/// A month is searched at once.
const PARALLEL_DAYS: usize = 32;

/// Keeps all segments of a day whose index is missing or fails.
pub(crate) async fn skip_segments(
    indexes: &DayIndexes,
    metrics: &Metrics,
    tenant: &TenantId,
    segments: &mut Vec<SegmentEntry>,
    needles: &[NeedleGroup],
) {
    if needles.is_empty() {
        return;
    }
    let mut counts: BTreeMap<Partition, usize> = BTreeMap::new();
    for entry in segments.iter() {
        *counts.entry(entry.partition).or_default() += 1;
    }
    let mut calls = Vec::new();
    for (day, count) in counts {
        if day != Partition::Wide && count > MAX_UNINDEXED_SEGMENTS {
            calls.push(search(indexes, metrics, tenant, day, needles));
        }
    }
    let found: Vec<Vec<SegmentId>> = stream::iter(calls).buffered(PARALLEL_DAYS).collect().await;
    let ruled_out: BTreeSet<SegmentId> = found.into_iter().flatten().collect();
    let before = segments.len();
    segments.retain(|entry| !ruled_out.contains(&entry.id));
    metrics.skipped_segments.add((before - segments.len()) as u64);
}

async fn search(
    indexes: &DayIndexes,
    metrics: &Metrics,
    tenant: &TenantId,
    day: Partition,
    needles: &[NeedleGroup],
) -> Vec<SegmentId> {
    let (result, ruled_out) = match indexes.ruled_out(tenant, day, needles).await {
        Ok(Some(ruled_out)) => ("done", ruled_out),
        Ok(None) => ("absent", Vec::new()),
        Err(error) => {
            warn!(%tenant, %day, %error, "cannot search the day index; opening all segments instead");
            ("failed", Vec::new())
        }
    };
    metrics.day_indexes.with([result]).inc();
    ruled_out
}
