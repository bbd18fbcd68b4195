//! Opens the reads of a query at all ingesters and in the stored segments.
//!
//! Ingesters are asked first. Their answers name the segments that they have handed over to object storage,
//! and the planner adds these to its view of the catalog. So a row that is flushed during the query is not
//! missed.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_membership::ServiceKind;
use larch_proto::{Direction, PlanScope, PlannedSegment, ReadBatch, ReadHead, ReadRequest, Selection};
use larch_rpc::{CallError, StreamResponse};
use larch_types::{NodeId, TenantId};

use super::chunks::{Reader, ReceivedPages};
use super::context::{OPEN_AT_ONCE, QueryContext};
use super::merge::MergedRows;
use super::planner::{plan, plan_scope};
use super::reads::{Read, open_selector_bytes};
use super::source::{Origin, Source};
use super::statistics::{PlanExtent, SegmentTotals, nanos};
use super::stored::StoredRows;
use super::stream::Streams;
use crate::ingesters::Answer;

/// Chunks of ingesters may take a quarter of the memory of a query. Further rows arrive one by one.
const CHUNK_SHARE: u64 = 4;

/// Rows of ingesters and segments, merged.
pub(crate) struct OpenRows {
    pub(crate) rows: MergedRows,
    /// Heads of all answers of ingesters.
    pub(crate) heads: Vec<AnswerHead>,
}

/// Rows of ingesters, and the segments that the caller reads itself.
pub(crate) struct OpenSources {
    /// In the order of the reads.
    pub(crate) reads: Vec<ReadSources>,
    /// Heads of all answers of ingesters.
    pub(crate) heads: Vec<AnswerHead>,
    pub(crate) segments: SegmentTotals,
}

pub(crate) struct ReadSources {
    /// Rows of all ingesters, without duplicates.
    pub(crate) rows: MergedRows,
    pub(crate) segments: Vec<TenantSegments>,
}

/// Planned segments of one tenant, and their reader.
pub(crate) struct TenantSegments {
    pub(crate) tenant: TenantId,
    pub(crate) reader: Reader,
    pub(crate) segments: Vec<PlannedSegment>,
}

/// Head of one ingester's answer about one tenant.
pub(crate) struct AnswerHead {
    pub(crate) tenant: TenantId,
    /// Id of the node in membership.
    pub(crate) node: NodeId,
    pub(crate) head: ReadHead,
}

pub(crate) type ReadAnswer = Answer<StreamResponse<ReadHead, ReadBatch>>;

/// One read of one tenant, and the ingesters' answers to it.
struct TenantRead<'a> {
    /// Index of the read.
    number: usize,
    read: &'a Read,
    tenant: &'a TenantId,
    selection: Selection,
    answers: Vec<ReadAnswer>,
}

/// The planner's part of a [`TenantRead`]. Futures cannot refer to the read itself, because its
/// answers are not `Sync`.
struct PlanCall<'a> {
    read: &'a Read,
    tenant: &'a TenantId,
    scope: PlanScope,
}

impl<'a> TenantRead<'a> {
    fn plan_call(&self, context: &QueryContext) -> PlanCall<'a> {
        let heads = self.answers.iter().map(|answer| &answer.answer.head);
        let scope = plan_scope(context, self.selection.clone(), heads);
        PlanCall { read: self.read, tenant: self.tenant, scope }
    }

    fn into_sources(self, sources: &mut Vec<Source>, heads: &mut Vec<AnswerHead>) {
        for Answer { node, answer } in self.answers {
            heads.push(AnswerHead { tenant: self.tenant.clone(), node, head: answer.head });
            let origin = Origin::Ingester(answer.body);
            sources.push(Source::new(self.number, self.tenant.clone(), self.read.direction, origin));
        }
    }
}

impl QueryContext {
    /// Opens the reads and merges all of their rows.
    pub(crate) async fn open(&self, reads: &[Read]) -> Result<OpenRows, CallError> {
        let tenant_reads = self.read_ingesters(reads, 0).await?;
        let plan_calls = tenant_reads.iter().map(|one| one.plan_call(self)).collect();
        let (plans, totals) = self.plan_all(plan_calls).await?;
        let mut sources = Vec::new();
        let mut heads = Vec::new();
        for (one, segments) in tenant_reads.iter().zip(plans) {
            if !segments.is_empty() {
                let reader = self.reader(one.tenant, one.read, &totals.counters)?;
                let rows = StoredRows::new(reader, one.tenant.clone(), segments, self.deps.chunks_ahead)?;
                let origin = Origin::Segments(Box::new(rows));
                sources.push(Source::new(one.number, one.tenant.clone(), one.read.direction, origin));
            }
        }
        for one in tenant_reads {
            one.into_sources(&mut sources, &mut heads);
        }
        let direction = reads.first().map_or(Direction::Forward, |read| read.direction);
        Ok(OpenRows { rows: self.merge(sources, direction, totals), heads })
    }

    /// Opens the reads, but leaves the planned chunks to the caller.
    pub(crate) async fn open_sources(&self, reads: &[Read]) -> Result<OpenSources, CallError> {
        let mut tenant_reads = self.read_ingesters(reads, self.max_chunk_bytes(reads)).await?;
        let plan_calls = tenant_reads.iter().map(|one| one.plan_call(self)).collect();
        let (plans, mut totals) = self.plan_all(plan_calls).await?;
        let mut segments_by_read: Vec<Vec<TenantSegments>> = reads.iter().map(|_| Vec::new()).collect();
        for (one, mut segments) in tenant_reads.iter_mut().zip(plans) {
            let mut received = ReceivedPages::new(self.budget());
            for answer in &mut one.answers {
                let mut plans = received.receive(&mut answer.answer.body).await?;
                // The planner knows a file that the ingester has just uploaded.
                plans.retain(|plan| segments.iter().all(|known| known.entry.id != plan.entry.id));
                totals.add_received(&plans);
                segments.extend(plans);
            }
            if !segments.is_empty() {
                let tenant = one.tenant.clone();
                let mut reader = self.reader(one.tenant, one.read, &totals.counters)?;
                reader.received = Some(received);
                segments_by_read[one.number].push(TenantSegments { tenant, reader, segments });
            }
        }
        let mut heads = Vec::new();
        let mut sources_by_read = Vec::new();
        sources_by_read.resize_with(reads.len(), Vec::new);
        for one in tenant_reads {
            let sources: &mut Vec<Source> = &mut sources_by_read[one.number];
            one.into_sources(sources, &mut heads);
        }
        let mut read_sources = Vec::with_capacity(reads.len());
        for ((read, sources), segments) in reads.iter().zip(sources_by_read).zip(segments_by_read) {
            let rows = self.merge(sources, read.direction, SegmentTotals::default());
            read_sources.push(ReadSources { rows, segments });
        }
        Ok(OpenSources { reads: read_sources, heads, segments: totals })
    }

    /// Chunks of ingesters stay in memory until the query ends, so all answers share a part of its budget.
    fn max_chunk_bytes(&self, reads: &[Read]) -> u64 {
        let answers =
            self.deps.members.view().of(ServiceKind::Ingester).count() * self.tenants.len() * reads.len();
        self.memory.limit().as_u64() / CHUNK_SHARE / answers.max(1) as u64
    }

    fn merge(&self, sources: Vec<Source>, direction: Direction, segments: SegmentTotals) -> MergedRows {
        let streams = Streams::new(self.has_several_tenants());
        let clock = Arc::clone(&self.deps.env.clock);
        MergedRows::new(sources, direction, streams, self.budget(), self.max_bytes, clock, segments)
    }

    /// Sends every read to every ingester, for each tenant.
    async fn read_ingesters<'a>(
        &'a self,
        reads: &'a [Read],
        max_chunk_bytes: u64,
    ) -> Result<Vec<TenantRead<'a>>, CallError> {
        // Each read has a copy of its tenant's policy.
        let policies = self.tenants.iter().filter_map(|tenant| tenant.policy.selectors());
        let mut bytes = policies.map(open_selector_bytes).sum::<u64>() * reads.len() as u64;
        if self.has_several_tenants() {
            bytes += reads.iter().map(Read::open_bytes).sum::<u64>() * self.tenants.len() as u64;
        }
        if bytes > 0 {
            self.memory.take(bytes).map_err(|error| super::to_call_error(&error.into()))?;
        }
        let mut calls = Vec::new();
        for tenant in &self.tenants {
            for (number, read) in reads.iter().enumerate() {
                let Some(selection) = self.selection(tenant, &read.any_of, (read.start, read.end)) else {
                    continue;
                };
                let tenant = &tenant.tenant;
                calls.push(async move {
                    let answers = self.read_tenant(tenant, read, selection.clone(), max_chunk_bytes).await?;
                    Ok::<_, CallError>(TenantRead { number, read, tenant, selection, answers })
                });
            }
        }
        stream::iter(calls).buffered(OPEN_AT_ONCE).try_collect().await
    }

    /// Sends one read of one tenant to the ingesters.
    ///
    /// The limit applies to each source. Sources also return all other rows with the time of the last one:
    /// copies of these rows may have other push stamps, so sources would truncate them differently.
    pub(crate) async fn read_tenant(
        &self,
        tenant: &TenantId,
        read: &Read,
        selection: Selection,
        max_chunk_bytes: u64,
    ) -> Result<Vec<ReadAnswer>, CallError> {
        let request = ReadRequest {
            selection,
            needles: read.needles.clone(),
            direction: read.direction,
            limit: read.limit,
            deletes_known: Vec::new(),
            // The first few rows are smaller than their chunks.
            max_chunk_bytes: if read.limit == 0 { max_chunk_bytes } else { 0 },
        };
        self.ask_ingesters(tenant, &request, |ingester, call, request| async move {
            ingester.read(call, request).await
        })
        .await
    }

    /// Returns the planned segments of each read.
    async fn plan_all(
        &self,
        plan_calls: Vec<PlanCall<'_>>,
    ) -> Result<(Vec<Vec<PlannedSegment>>, SegmentTotals), CallError> {
        let mut totals = SegmentTotals::default();
        if !self.reads_segments() {
            return Ok((plan_calls.iter().map(|_| Vec::new()).collect(), totals));
        }
        let begun = self.deps.env.clock.monotonic();
        let mut calls = Vec::with_capacity(plan_calls.len());
        for PlanCall { read, tenant, scope } in plan_calls {
            calls.push(plan(self, tenant, scope, read));
        }
        let plans: Vec<(PlanExtent, Vec<PlannedSegment>)> =
            stream::iter(calls).buffered(OPEN_AT_ONCE).try_collect().await?;
        let duration = self.deps.env.clock.monotonic().since(begun);
        totals.plan_ns = nanos(duration);
        for (extent, segments) in &plans {
            totals.in_range.add(*extent);
            totals.add_planned(segments);
        }
        Ok((plans.into_iter().map(|(_, segments)| segments).collect(), totals))
    }
}
