//! gRPC entry point of the ingester. Returns `Unavailable` until the log is replayed.

pub(crate) mod gauges;
pub(crate) mod overview;

use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use larch_proto::{
    AdoptRequest, AppendRequest, AppendResponse, Attempt, CompareRequest, CompareResponse, Estimate,
    EstimateRequest, FlushRequest, FlushResponse, HistogramBatch, HistogramRequest, LabelsRequest,
    NodeStatus, ReadBatch, ReadHead, ReadRequest, Receipt, ReplicateResponse, SettleRequest, StateResponse,
    SubscribeRequest, TailEvent, TailStart, TextBatch,
};
use larch_ring::Roster;
use larch_rpc::{
    CallContext, CallError, Ingester as IngesterRpc, Replica, StreamResponse, Tail, TenantContext,
};
use larch_store::is_costly;
use larch_types::{ErrorKind, TenantId};

use crate::cluster::Cluster;
use crate::flush::flush_on_demand;
use crate::ingester::Ingester;

#[derive(Default)]
pub(crate) struct IngesterService {
    /// Set when the log is replayed.
    ingester: OnceLock<Arc<Ingester>>,
}

impl IngesterService {
    /// Starts answering. Call it once.
    pub(crate) fn open(&self, ingester: Arc<Ingester>) {
        drop(self.ingester.set(ingester));
    }

    /// Fails during the replay, because answers would miss rows.
    pub(crate) fn ingester(&self) -> Result<&Arc<Ingester>, CallError> {
        let replaying = || CallError::new(ErrorKind::Unavailable, "the ingester is replaying its log");
        self.ingester.get().ok_or_else(replaying)
    }

    pub(crate) fn cluster(&self) -> Result<&Arc<Cluster>, CallError> {
        let alone = || CallError::new(ErrorKind::Unavailable, "the ingester is not part of a cluster");
        self.ingester()?.cluster.as_ref().ok_or_else(alone)
    }

    /// Runs a read, unless its answer could miss rows.
    async fn answer<T: Send + 'static>(
        &self,
        tenant: TenantId,
        is_costly: bool,
        read: impl Future<Output = Result<StreamResponse<ReadHead, T>, CallError>> + Send + 'static,
    ) -> Result<StreamResponse<ReadHead, T>, CallError> {
        let read = self.ingester()?.reader.costly.stream(tenant, is_costly, read);
        let Some(cluster) = &self.ingester()?.cluster else { return read.await };
        // A check before and after: the node may learn during the read that its disk has lost writes.
        cluster.check_readable()?;
        let mut response = read.await?;
        response.head.comparisons = cluster.check_readable()?;
        Ok(response)
    }

    async fn write(
        &self,
        tenant: &TenantId,
        request: AppendRequest,
        attempt: Option<Attempt>,
    ) -> Result<AppendResponse, CallError> {
        self.ingester()?.writer.append(tenant, request, attempt).await
    }
}

#[async_trait]
impl IngesterRpc for IngesterService {
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError> {
        let Some(cluster) = &self.ingester()?.cluster else {
            return self.write(&context.tenant, request, None).await;
        };
        let node = cluster.check_sole_copy()?;
        let response = self.write(&context.tenant, request, None).await?;
        // Store first, then look for a fence, as in `replicate`.
        if cluster.is_fenced(node) {
            return Err(CallError::new(ErrorKind::Unavailable, "the ingester is leaving the ring"));
        }
        Ok(response)
    }

    async fn read(
        &self,
        context: TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        let ingester = Arc::clone(self.ingester()?);
        let tenant = context.tenant.clone();
        let is_costly = is_costly(&request.selection, &request.needles);
        let read = Box::pin(async move { ingester.reader.rows(&context, request).await });
        self.answer(tenant, is_costly, read).await
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        let ingester = Arc::clone(self.ingester()?);
        let tenant = context.tenant.clone();
        let is_costly = is_costly(&request.selection, &[]);
        let read = Box::pin(async move { ingester.reader.labels(&context, request).await });
        self.answer(tenant, is_costly, read).await
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        let ingester = Arc::clone(self.ingester()?);
        let tenant = context.tenant.clone();
        let is_costly = is_costly(&request.selection, &[]);
        let read = Box::pin(async move { ingester.reader.histogram(&context, request).await });
        self.answer(tenant, is_costly, read).await
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: EstimateRequest,
    ) -> Result<Estimate, CallError> {
        let ingester = Arc::clone(self.ingester()?);
        let tenant = context.tenant.clone();
        let is_costly = is_costly(&request.selection, &request.needles);
        let read = Box::pin(async move { ingester.reader.estimate(&context, request).await });
        self.ingester()?.reader.costly.run(&tenant, is_costly, read).await
    }

    async fn flush(&self, _: CallContext, request: FlushRequest) -> Result<FlushResponse, CallError> {
        let ingester = self.ingester()?;
        let response = flush_on_demand(&ingester.flusher, &ingester.scope, request).await?;
        // Settle before the answer: a backup that has asked for this flush adopts whatever it still keeps afterwards.
        if let Some(cluster) = &ingester.cluster {
            cluster.deliver_settlements().await;
        }
        Ok(response)
    }

    async fn state(&self, _: CallContext) -> Result<StateResponse, CallError> {
        let Ingester { shared, disk_age, .. } = &**self.ingester()?;
        Ok(StateResponse { node: shared.node.id(), disk_age: disk_age.get(&shared.env) })
    }
}

#[async_trait]
impl Replica for IngesterService {
    async fn replicate(
        &self,
        context: TenantContext,
        attempt: Attempt,
    ) -> Result<ReplicateResponse, CallError> {
        let Ingester { shared, writer, .. } = &**self.ingester()?;
        let cluster = self.cluster()?;
        cluster.check_attempt(&attempt)?;
        let fenced = cluster.fenced_replicas(&attempt);
        if !fenced.is_empty() {
            return Ok(ReplicateResponse::Fenced(fenced));
        }
        let response = if attempt.primary == shared.node.id() {
            self.write(&context.tenant, writer.unpack(&attempt).await?, Some(attempt.clone())).await?
        } else {
            shared.capacity.check_disk()?;
            cluster.backups.keep(context.tenant, attempt.clone()).await?;
            AppendResponse { node: shared.node.id(), outcomes: Vec::new() }
        };
        // Store first, then look for a fence again. A takeover stores the fence first, then uploads what it finds. So
        // either the takeover includes these rows, or this check sees the fence and the rows are not acknowledged.
        let fenced = cluster.fenced_replicas(&attempt);
        Ok(if fenced.is_empty() {
            ReplicateResponse::Stored(response)
        } else {
            ReplicateResponse::Fenced(fenced)
        })
    }

    async fn settle(&self, _: CallContext, request: SettleRequest) -> Result<Receipt, CallError> {
        self.cluster()?.backups.settle(&request.settlements).await?;
        Ok(Receipt { node: self.ingester()?.shared.node.id() })
    }

    async fn adopt(&self, context: TenantContext, request: AdoptRequest) -> Result<Receipt, CallError> {
        let ingester = self.ingester()?;
        self.cluster()?.backups.adopt_tenant(&ingester.writer, &context.tenant, &request.missing).await?;
        Ok(Receipt { node: ingester.shared.node.id() })
    }

    async fn exchange(&self, _: CallContext, roster: Roster) -> Result<NodeStatus, CallError> {
        Ok(self.cluster()?.exchange(roster).await)
    }

    async fn compare(&self, _: CallContext, request: CompareRequest) -> Result<CompareResponse, CallError> {
        Ok(self.cluster()?.compare(request).await)
    }
}

#[async_trait]
impl Tail for IngesterService {
    async fn subscribe(
        &self,
        context: TenantContext,
        request: SubscribeRequest,
    ) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
        let ingester = Arc::clone(self.ingester()?);
        let tenant = context.tenant.clone();
        let is_costly = is_costly(&request.selection, &request.needles);
        let subscribe = async move { ingester.reader.subscribe(&context.tenant, request) };
        self.ingester()?.reader.costly.stream(tenant, is_costly, subscribe).await
    }
}

#[cfg(test)]
mod tests;
