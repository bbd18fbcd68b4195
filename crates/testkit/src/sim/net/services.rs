//! Sends the calls of each service over a simulated connection.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::{StreamExt, stream};
use larch_proto::{
    AdoptRequest, AppendRequest, AppendResponse, Assignment, Attempt, CompareRequest, CompareResponse,
    Estimate, EstimateRequest, FlushRequest, FlushResponse, GroupsResponse, HistogramBatch, HistogramRequest,
    InstantRequest, InstantResponse, LabelsRequest, NodeStatus, OverviewRequest, OverviewResponse,
    PlanEstimateRequest, PlanHead, PlanHistogramRequest, PlanLabelsRequest, PlanRequest, PlannedSegment,
    PullRequest, PushRequest, ReadBatch, ReadHead, ReadRequest, Receipt, ReplicateResponse, ReportHead,
    ReportResponse, ResultPart, SettleRequest, SqlResponse, StateResponse, SubscribeRequest, TailEvent,
    TailStart, TextBatch,
};
use larch_ring::Roster;
use larch_rpc::{
    CallContext, CallError, CallStream, Deadline, Ingester, Overviews, Planner, Pushes, Queries, Replica,
    Rules, StreamResponse, Tail, TenantContext, Transport, WorkQueue,
};
use larch_types::{Address, ErrorKind};

use super::SimNet;
use super::connection::Connection;

struct Link<S: ?Sized> {
    connection: Connection,
    service: Arc<S>,
}

impl<S: ?Sized> Link<S> {
    async fn call<T>(
        &self,
        deadline: Deadline,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        self.connection.call(deadline, call).await
    }
}

impl SimNet {
    fn link<S: ?Sized>(&self, to: &Address, service: Arc<S>) -> Link<S> {
        Link { connection: Connection { net: self.clone(), to: to.clone() }, service }
    }
}

impl Transport for SimNet {
    fn ingester(&self, address: &Address) -> Arc<dyn Ingester> {
        Arc::new(self.link(address, self.services.ingester(address)))
    }

    fn replica(&self, address: &Address) -> Arc<dyn Replica> {
        Arc::new(self.link(address, self.services.replica(address)))
    }

    fn planner(&self, address: &Address) -> Arc<dyn Planner> {
        Arc::new(self.link(address, self.services.planner(address)))
    }

    fn work_queue(&self, address: &Address) -> Arc<dyn WorkQueue> {
        Arc::new(self.link(address, self.services.work_queue(address)))
    }

    fn tail(&self, address: &Address) -> Arc<dyn Tail> {
        Arc::new(self.link(address, self.services.tail(address)))
    }

    fn queries(&self, address: &Address) -> Arc<dyn Queries> {
        Arc::new(self.link(address, self.services.queries(address)))
    }

    fn pushes(&self, address: &Address) -> Arc<dyn Pushes> {
        Arc::new(self.link(address, self.services.pushes(address)))
    }

    fn rules(&self, address: &Address) -> Arc<dyn Rules> {
        Arc::new(self.link(address, self.services.rules(address)))
    }

    fn overviews(&self, address: &Address) -> Arc<dyn Overviews> {
        Arc::new(self.link(address, self.services.overviews(address)))
    }
}

#[async_trait]
impl Ingester for Link<dyn Ingester> {
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError> {
        self.call(context.call.deadline, self.service.append(context, request)).await
    }

    async fn read(
        &self,
        context: TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        let mut answer = self.call(context.call.deadline, self.service.read(context, request)).await?;
        if self.connection.breaks_reads() {
            answer.body =
                stream::iter([Err(CallError::new(ErrorKind::Unavailable, "simulated: broken connection"))])
                    .boxed();
        }
        Ok(answer)
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        self.call(context.call.deadline, self.service.labels(context, request)).await
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        self.call(context.call.deadline, self.service.histogram(context, request)).await
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: EstimateRequest,
    ) -> Result<Estimate, CallError> {
        self.call(context.call.deadline, self.service.estimate(context, request)).await
    }

    async fn flush(&self, context: CallContext, request: FlushRequest) -> Result<FlushResponse, CallError> {
        self.call(context.deadline, self.service.flush(context, request)).await
    }

    async fn state(&self, context: CallContext) -> Result<StateResponse, CallError> {
        self.call(context.deadline, self.service.state(context)).await
    }
}

#[async_trait]
impl Replica for Link<dyn Replica> {
    async fn replicate(
        &self,
        context: TenantContext,
        request: Attempt,
    ) -> Result<ReplicateResponse, CallError> {
        self.call(context.call.deadline, self.service.replicate(context, request)).await
    }

    async fn settle(&self, context: CallContext, request: SettleRequest) -> Result<Receipt, CallError> {
        self.call(context.deadline, self.service.settle(context, request)).await
    }

    async fn adopt(&self, context: TenantContext, request: AdoptRequest) -> Result<Receipt, CallError> {
        self.call(context.call.deadline, self.service.adopt(context, request)).await
    }

    async fn exchange(&self, context: CallContext, request: Roster) -> Result<NodeStatus, CallError> {
        self.call(context.deadline, self.service.exchange(context, request)).await
    }

    async fn compare(
        &self,
        context: CallContext,
        request: CompareRequest,
    ) -> Result<CompareResponse, CallError> {
        self.call(context.deadline, self.service.compare(context, request)).await
    }
}

#[async_trait]
impl Planner for Link<dyn Planner> {
    async fn plan(
        &self,
        context: TenantContext,
        request: PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        self.call(context.call.deadline, self.service.plan(context, request)).await
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        self.call(context.call.deadline, self.service.labels(context, request)).await
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        self.call(context.call.deadline, self.service.histogram(context, request)).await
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        self.call(context.call.deadline, self.service.estimate(context, request)).await
    }
}

#[async_trait]
impl Tail for Link<dyn Tail> {
    async fn subscribe(
        &self,
        context: TenantContext,
        request: SubscribeRequest,
    ) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
        let answer = self.call(context.call.deadline, self.service.subscribe(context, request)).await?;
        Ok(StreamResponse { head: answer.head, body: self.connection.carry(answer.body) })
    }
}

#[async_trait]
impl WorkQueue for Link<dyn WorkQueue> {
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError> {
        let pieces = self.call(context.deadline, self.service.pull(context, request)).await?;
        Ok(self.connection.carry(pieces))
    }

    async fn report(
        &self,
        context: CallContext,
        head: ReportHead,
        parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError> {
        self.call(context.deadline, self.service.report(context, head, parts)).await
    }
}

#[async_trait]
impl Queries for Link<dyn Queries> {
    async fn instant(
        &self,
        context: TenantContext,
        request: InstantRequest,
    ) -> Result<InstantResponse, CallError> {
        self.call(context.call.deadline, self.service.instant(context, request)).await
    }

    async fn sql(&self, context: TenantContext, request: InstantRequest) -> Result<SqlResponse, CallError> {
        self.call(context.call.deadline, self.service.sql(context, request)).await
    }
}

#[async_trait]
impl Pushes for Link<dyn Pushes> {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError> {
        self.call(context.call.deadline, self.service.push(context, request)).await
    }
}

#[async_trait]
impl Overviews for Link<dyn Overviews> {
    async fn overview(
        &self,
        context: CallContext,
        request: OverviewRequest,
    ) -> Result<OverviewResponse, CallError> {
        self.call(context.deadline, self.service.overview(context, request)).await
    }
}

#[async_trait]
impl Rules for Link<dyn Rules> {
    async fn groups(&self, context: TenantContext) -> Result<GroupsResponse, CallError> {
        self.call(context.call.deadline, self.service.groups(context)).await
    }
}
