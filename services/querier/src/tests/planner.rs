//! Fake planner over segments in memory. By default, it plans every chunk with selected streams.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::iter;
use larch_logql::QueryBudget;
use larch_proto::{
    CountedLabels, Estimate, HistogramBatch, LabelsQuery, NeedleGroup, Partition, PlanEstimateRequest,
    PlanHead, PlanHistogramRequest, PlanLabelsRequest, PlanRequest, PlanScope, PlannedDelete, PlannedSegment,
    SegmentEntry, TextBatch, wire,
};
use larch_rpc::{CallError, Planner, StreamResponse, TenantContext};
use larch_segment::{Corrupt, Effort, Probe, Provenance, Row, RowStamp, Segment, SegmentBuilder};
use larch_store::{
    Key, Overlap, SegmentCounter, SegmentError, Segments, SelectedRows, Store, StreamSelection,
    possible_chunks,
};
use larch_types::{ByteSize, ErrorKind, NodeId, SegmentId, TenantId};
use parking_lot::Mutex;

use super::fakes::PushedRow;

pub(super) struct FakePlanner {
    store: Store,
    segments: Segments,
    /// Segments in the catalog, and those in a current view if that differs.
    pub(super) live: Mutex<BTreeMap<TenantId, Vec<SegmentEntry>>>,
    pub(super) fresh: Mutex<Option<BTreeMap<TenantId, Vec<SegmentEntry>>>>,
    pub(super) deletes: Mutex<Vec<PlannedDelete>>,
    pub(super) scopes: Mutex<Vec<PlanScope>>,
    pub(super) warnings: Mutex<Vec<String>>,
    pub(super) uses_needles: AtomicBool,
    /// As a planner does for sparse streams and for expired rows.
    pub(super) refuses_histograms: AtomicBool,
}

impl FakePlanner {
    pub(super) fn new(store: Store, segments: Segments) -> Self {
        let live = Mutex::default();
        let fresh = Mutex::default();
        let scopes = Mutex::default();
        let deletes = Mutex::default();
        let warnings = Mutex::default();
        let uses_needles = AtomicBool::new(false);
        let refuses_histograms = AtomicBool::new(false);
        Self { store, segments, live, fresh, deletes, scopes, warnings, uses_needles, refuses_histograms }
    }

    /// Uploads rows of one tenant as a segment, without adding it to the catalog.
    pub(super) async fn write(&self, id: u128, rows: &[PushedRow]) -> SegmentEntry {
        let tenant: TenantId = rows[0].tenant.parse().unwrap();
        let (bytes, entry) = build(id, rows);
        self.store.put(&key(&tenant, &entry), bytes).await.unwrap();
        entry
    }

    pub(super) async fn announce(&self, id: u128, rows: &[PushedRow]) -> SegmentEntry {
        let entry = self.write(id, rows).await;
        let tenant: TenantId = rows[0].tenant.parse().unwrap();
        self.live.lock().entry(tenant).or_default().push(entry.clone());
        entry
    }

    /// Replaces the object of a segment, or deletes it.
    pub(super) async fn replace(&self, tenant: &str, entry: &SegmentEntry, bytes: Option<Bytes>) {
        let key = key(&tenant.parse().unwrap(), entry);
        match bytes {
            Some(bytes) => self.store.put(&key, bytes).await.unwrap(),
            None => self.store.delete(&key).await.unwrap(),
        }
    }

    fn entries(&self, tenant: &TenantId, scope: &PlanScope) -> Vec<SegmentEntry> {
        self.scopes.lock().push(scope.clone());
        let fresh = self.fresh.lock();
        let live = self.live.lock();
        let known = match &*fresh {
            Some(fresh) if scope.max_view_age.is_zero() => fresh.get(tenant),
            _ => live.get(tenant),
        };
        let mut all: BTreeMap<SegmentId, SegmentEntry> = BTreeMap::new();
        for entry in known.into_iter().flatten().chain(&scope.announced) {
            all.insert(entry.id, entry.clone());
        }
        all.into_values().collect()
    }

    fn head(&self, segments: usize) -> PlanHead {
        PlanHead {
            view_age: std::time::Duration::ZERO,
            deletes: self.deletes.lock().clone(),
            segments_in_range: segments as u64,
            chunks_in_range: 0,
            chunks_of_segments: 0,
            chunks_in_time: 0,
            warnings: self.warnings.lock().clone(),
        }
    }

    async fn plans(
        &self,
        tenant: &TenantId,
        scope: &PlanScope,
        needles: &[NeedleGroup],
        labels: &CountedLabels,
    ) -> Result<Vec<PlannedSegment>, CallError> {
        let labels = if self.deletes.lock().is_empty() { labels } else { &CountedLabels::All };
        let failed = |error: SegmentError| CallError::new(error.kind(), error.to_string());
        let selection = StreamSelection::new(&scope.selection).unwrap();
        let mut plans = Vec::new();
        for entry in self.entries(tenant, scope) {
            let segment = self.segments.open(tenant, &entry).await.map_err(failed)?;
            let streams = selection.streams(segment.index(), &QueryBudget::new(ByteSize::default())).unwrap();
            let entry = &entry;
            let resolve = |probe: Probe| async move {
                let ranges: Vec<_> = probe.ranges().collect();
                probe.chunks(&self.segments.pages(tenant, entry, &ranges).await.unwrap().pages)
            };
            let selected = SelectedRows { segment: &segment, streams: &streams, range: selection.range() };
            let possible = possible_chunks(selected, needles, resolve, |error: Corrupt| error).await.unwrap();
            let overlap = Overlap::new(&segment, &possible.streams, selection.range()).unwrap();
            plans.extend(overlap.plan(tenant, entry, &possible.chunks, labels).map_err(failed)?);
        }
        Ok(plans)
    }
}

fn key(tenant: &TenantId, entry: &SegmentEntry) -> Key {
    Key::segment(tenant, entry.partition, entry.id)
}

/// Builds a segment and its catalog entry.
pub(super) fn build(id: u128, rows: &[PushedRow]) -> (Bytes, SegmentEntry) {
    let mut builder = SegmentBuilder::new();
    for row in rows {
        let stream = builder.stream(&row.stream.labels).unwrap();
        let metadata: Vec<(&str, &str)> =
            row.metadata.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let stored = Row { timestamp: row.timestamp, line: &row.line, metadata: &metadata, level: row.level };
        let stamp = RowStamp { stamp: row.tie.stamp, index: row.tie.index };
        builder.push(stream, &stored, Some(stamp)).unwrap();
    }
    let uploader = NodeId::from_u128(1);
    let provenance = Provenance::fresh(SegmentId::from_u128(id), uploader);
    let bytes: Bytes = builder.finish(provenance, Effort::Fresh).unwrap().bytes.into();
    let segment = Segment::open(&bytes, bytes.len() as u64).unwrap();
    let totals = segment.totals();
    let entry = SegmentEntry {
        id: SegmentId::from_u128(id),
        partition: Partition::Wide,
        first: totals.first_time,
        last: totals.last_time,
        rows: totals.rows,
        raw_bytes: totals.raw_bytes,
        uploader,
        object_bytes: bytes.len() as u64,
        footer_offset: segment.tail_offset(),
        footer_bytes: (bytes.len() as u64 - segment.tail_offset()) as u32,
        embedded: None,
        label_summaries: Vec::new(),
        deletes_applied: Vec::new(),
        format_version: larch_segment::FORMAT_VERSION,
    };
    (bytes, entry)
}

#[async_trait]
impl Planner for FakePlanner {
    async fn plan(
        &self,
        context: TenantContext,
        request: PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        let mut needles = Vec::new();
        if self.uses_needles.load(Ordering::Relaxed) {
            for group in request.needles {
                needles.push(NeedleGroup::try_from(wire::types::NeedleGroup::from(group)).unwrap());
            }
        }
        let plans = self.plans(&context.tenant, &request.scope, &needles, &request.labels).await?;
        Ok(StreamResponse { head: self.head(plans.len()), body: iter(plans).map(Ok).boxed() })
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        let mut texts = BTreeSet::new();
        let plans = self.plans(&context.tenant, &request.scope, &[], &CountedLabels::All).await?;
        for text in plans.iter().flat_map(|plan| &plan.streams) {
            let labels: larch_types::Labels = text.parse().unwrap();
            match &request.query {
                LabelsQuery::Names => texts.extend(labels.iter().map(|label| label.name.to_string())),
                LabelsQuery::Values(name) => texts.extend(labels.get(name).map(str::to_owned)),
                LabelsQuery::Series => drop(texts.insert(text.clone())),
            }
        }
        let batch = TextBatch { texts: texts.into_iter().collect() };
        Ok(StreamResponse { head: self.head(plans.len()), body: iter([Ok(batch)]).boxed() })
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        if self.refuses_histograms.load(Ordering::Relaxed) {
            return Err(CallError::new(ErrorKind::Unprocessable, "read the rows instead"));
        }
        let failed = |error: SegmentError| CallError::new(error.kind(), error.to_string());
        let selection = StreamSelection::new(&request.scope.selection).unwrap();
        let mut counting =
            SegmentCounter::new(selection.range(), request.minutes_per_cell, request.labels.clone());
        let entries = self.entries(&context.tenant, &request.scope);
        for entry in &entries {
            let segment = self.segments.open(&context.tenant, entry).await.map_err(failed)?;
            let streams = selection.streams(segment.index(), &QueryBudget::new(ByteSize::default())).unwrap();
            counting.add(&segment, entry, &streams).unwrap();
        }
        let parts = counting.finish().map(Ok);
        Ok(StreamResponse { head: self.head(entries.len()), body: iter(parts).boxed() })
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        let plans = self.plans(&context.tenant, &request.scope, &[], &CountedLabels::All).await?;
        let chunks = plans.iter().map(|plan| plan.chunks.len() as u64).sum();
        Ok(Estimate { chunks, ..Estimate::default() })
    }
}
