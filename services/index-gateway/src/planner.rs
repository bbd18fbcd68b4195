//! Implements the planner calls.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::stream::{StreamExt, iter};
use larch_engine::HiddenRows;
use larch_proto::{
    CountedLabels, Estimate, HistogramBatch, PlanEstimateRequest, PlanHead, PlanHistogramRequest,
    PlanLabelsRequest, PlanRequest, PlanScope, PlanTarget, PlannedSegment, TextBatch,
};
use larch_role::TenantLimits;
use larch_rpc::{CallError, Planner, StreamResponse, TenantContext};
use larch_runtime::Env;
use larch_store::{DayIndexes, Deletes, Segments};
use larch_types::{ErrorKind, TenantId};

use crate::day_index::skip_segments;
use crate::deletes::{self, TenantDeletes};
use crate::live::{self, LiveSegments};
use crate::metrics::Metrics;
use crate::partition_queue::PartitionQueue;
use crate::read::{estimate, histogram, labels, plan};
use crate::reader::SegmentReader;
use crate::refresh;
use crate::selection::VisibleSelection;
use crate::snapshots::SnapshotQueue;

/// Answers planner calls from the catalog and from segment footers.
pub(crate) struct GatewayPlanner {
    env: Env,
    segments: Segments,
    day_indexes: DayIndexes,
    metrics: Metrics,
    snapshots: SnapshotQueue,
    refreshes: PartitionQueue,
    limits: TenantLimits,
    deletes: Deletes,
}

/// Kind of a planner call.
#[derive(Debug, Clone, Copy)]
enum Call {
    Plan,
    Labels,
    Histogram,
    Estimate,
}

impl Call {
    const fn name(self) -> &'static str {
        match self {
            Self::Plan => "plan",
            Self::Labels => "labels",
            Self::Histogram => "histogram",
            Self::Estimate => "estimate",
        }
    }

    /// Closest operation of Loki's index, for `loki_index_request_duration_seconds`.
    const fn operation(self) -> &'static str {
        match self {
            Self::Plan => "chunk_refs",
            Self::Labels => "label_values",
            Self::Histogram => "volume",
            Self::Estimate => "stats",
        }
    }
}

impl GatewayPlanner {
    pub(crate) fn new(
        env: Env,
        segments: Segments,
        limits: TenantLimits,
        deletes: Deletes,
        metrics: Metrics,
    ) -> Self {
        let snapshots = SnapshotQueue::default();
        let refreshes = PartitionQueue::new(refresh::MAX_WAITING);
        let day_indexes = DayIndexes::new(segments.catalog());
        Self { env, segments, day_indexes, metrics, snapshots, refreshes, limits, deletes }
    }

    /// Writes requested catalog snapshots until it is dropped.
    pub(crate) async fn write_snapshots(&self) {
        self.snapshots.run(self.segments.catalog(), &self.env, &self.metrics).await;
    }

    /// Refreshes the views that plans use until it is dropped.
    pub(crate) async fn refresh_views(&self) {
        refresh::run(&self.refreshes, self.segments.catalog()).await;
    }

    async fn find(
        &self,
        tenant: &TenantId,
        scope: &PlanScope,
    ) -> Result<(VisibleSelection, LiveSegments), CallError> {
        let clock = &*self.env.clock;
        let threads = self.deletes.threads();
        // Invalid settings expire nothing.
        let retention = || self.limits.retention(tenant).unwrap_or_default();
        let mut selection =
            VisibleSelection::compile(scope.selection.clone(), retention(), clock.now(), threads, tenant)
                .await?;
        let deletes = match self.limits.is_retention_enabled() {
            true => deletes::load(&self.deletes, tenant, scope).await?,
            false => TenantDeletes::default(),
        };
        if selection.has_patterns() {
            selection.keep_patterns_from(HiddenRows::new(retention(), clock.now(), deletes.in_force.clone()));
        }
        let mut live = live::find(self.segments.catalog(), clock, tenant, scope, &selection).await?;
        for partition in &live.needs_refresh {
            self.refreshes.push(tenant, *partition);
        }
        let found = deletes::find(self.reader(tenant, &selection), deletes, &live.segments);
        (live.delete_requests, live.deleted) = found.await?.into_iter().unzip();
        for partition in &live.needs_snapshot {
            self.snapshots.request(tenant, *partition, clock.monotonic());
        }
        Ok((selection, live))
    }

    fn reader<'a>(&'a self, tenant: &'a TenantId, selection: &'a VisibleSelection) -> SegmentReader<'a> {
        SegmentReader { segments: &self.segments, tenant, selection }
    }

    fn head(live: &LiveSegments, chunks_in_range: u64) -> PlanHead {
        PlanHead {
            view_age: live.view_age,
            deletes: live.delete_requests.clone(),
            segments_in_range: live.segments.len() as u64,
            chunks_in_range,
            chunks_of_segments: 0,
            chunks_in_time: 0,
            warnings: live.warnings.clone(),
        }
    }

    /// Runs a call and records its duration and status.
    async fn measured<T>(
        &self,
        call: Call,
        context: &TenantContext,
        running: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let started = self.env.clock.monotonic();
        let result = context.call.deadline.before_reply().wait_for("the object store", running).await;
        let took = self.env.clock.monotonic().since(started);
        let status = result.as_ref().map_or_else(|error| error.kind().http(), |_| 200).to_string();
        self.metrics.calls.with([call.name(), &status]).inc();
        self.metrics.seconds.with([call.operation(), &status]).observe_duration(took);
        result
    }

    async fn plan_chunks(
        &self,
        tenant: &TenantId,
        request: &PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        let (selection, mut live) = self.find(tenant, &request.scope).await?;
        let segments_in_range = live.segments.len() as u64;
        // A list of segments becomes a cache key, which must not change with the index.
        if request.of != PlanTarget::Segments {
            skip_segments(&self.day_indexes, &self.metrics, tenant, &mut live.segments, &request.needles)
                .await;
        }
        let of = match request.of {
            // The querier removes expired and deleted rows, so more rows may be needed to reach the limit.
            PlanTarget::FirstRows { .. }
                if selection.may_have_expired() || !live.delete_requests.is_empty() =>
            {
                PlanTarget::AllRows
            }
            of => of,
        };
        // The querier matches delete requests against all labels.
        let labels = Arc::new(if live.delete_requests.is_empty() {
            request.labels.clone()
        } else {
            CountedLabels::All
        });
        let plans =
            plan::read(self.reader(tenant, &selection), &live.segments, &request.needles, of, &labels)
                .await?;
        let planned = plans.chunks();
        let ruled_out = plans.chunks_in_range - plans.chunks();
        self.metrics.chunks.with(["planned"]).add(planned);
        self.metrics.chunks.with(["ruled_out"]).add(ruled_out);
        self.metrics.chunk_refs.with(["matched"]).add(planned);
        self.metrics.chunk_refs.with(["discarded"]).add(ruled_out);
        let head = PlanHead {
            segments_in_range,
            chunks_of_segments: plans.chunks_of_segments,
            chunks_in_time: plans.chunks_in_time,
            ..Self::head(&live, plans.chunks_in_range)
        };
        Ok(StreamResponse { head, body: iter(plans.segments).map(Ok).boxed() })
    }

    async fn list_labels(
        &self,
        tenant: &TenantId,
        request: &PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        let (selection, mut live) = self.find(tenant, &request.scope).await?;
        let retention = self.limits.retention(tenant).unwrap_or_default();
        let hidden =
            Arc::new(HiddenRows::new(retention, self.env.clock.now(), std::mem::take(&mut live.deleted)));
        let found =
            labels::read(self.reader(tenant, &selection), &live.segments, &hidden, &request.query).await?;
        let head = Self::head(&live, found.chunks_in_range);
        Ok(StreamResponse { head, body: iter(found.batches).map(Ok).boxed() })
    }

    async fn count_rows(
        &self,
        tenant: &TenantId,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        let (selection, live) = self.find(tenant, &request.scope).await?;
        if selection.may_have_expired() && !live.segments.is_empty() {
            let text = "some of the rows may have expired; read the others instead";
            return Err(CallError::new(ErrorKind::Unprocessable, text));
        }
        let minutes = request.minutes_per_cell;
        let labels = request.labels;
        let counted =
            histogram::read(self.reader(tenant, &selection), &live.segments, minutes, labels).await?;
        let head = Self::head(&live, counted.chunks_in_range);
        Ok(StreamResponse { head, body: iter(counted.batches).map(Ok).boxed() })
    }

    async fn estimate_size(
        &self,
        tenant: &TenantId,
        request: &PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        let (selection, mut live) = self.find(tenant, &request.scope).await?;
        skip_segments(&self.day_indexes, &self.metrics, tenant, &mut live.segments, &request.needles).await;
        estimate::read(self.reader(tenant, &selection), &live.segments, &request.needles).await
    }
}

#[async_trait]
impl Planner for GatewayPlanner {
    async fn plan(
        &self,
        context: TenantContext,
        request: PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        self.measured(Call::Plan, &context, self.plan_chunks(&context.tenant, &request)).await
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        self.measured(Call::Labels, &context, self.list_labels(&context.tenant, &request)).await
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        self.measured(Call::Histogram, &context, self.count_rows(&context.tenant, request)).await
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        self.measured(Call::Estimate, &context, self.estimate_size(&context.tenant, &request)).await
    }
}
