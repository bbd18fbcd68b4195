//! Calls between services in one process.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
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
use larch_types::{Address, ErrorKind};
use parking_lot::RwLock;

use crate::streams::{end_at_deadline, report_with_end, until, within};
use crate::{
    CallContext, CallError, CallStream, Ingester, Overviews, Planner, Pushes, Queries, Replica, Rules,
    StreamResponse, Tail, TenantContext, Transport, WorkQueue,
};

/// Calls services in the same process by the address under which they were added. Every call looks up the
/// address again, so a service can be removed and added again, like a process that restarts.
///
/// The registry owns the services, and services usually own a transport. Remove a service at shutdown to
/// break this cycle.
#[derive(Clone, Default)]
pub struct LocalTransport {
    registry: Arc<RwLock<HashMap<Address, Services>>>,
}

/// Services at one address.
#[derive(Clone, Default)]
struct Services {
    ingester: Option<Arc<dyn Ingester>>,
    replica: Option<Arc<dyn Replica>>,
    planner: Option<Arc<dyn Planner>>,
    work_queue: Option<Arc<dyn WorkQueue>>,
    tail: Option<Arc<dyn Tail>>,
    queries: Option<Arc<dyn Queries>>,
    pushes: Option<Arc<dyn Pushes>>,
    rules: Option<Arc<dyn Rules>>,
    overviews: Option<Arc<dyn Overviews>>,
}

impl LocalTransport {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn add_ingester(&self, address: Address, service: Arc<dyn Ingester>) {
        self.change(address, |services| services.ingester = Some(service));
    }

    pub fn add_replica(&self, address: Address, service: Arc<dyn Replica>) {
        self.change(address, |services| services.replica = Some(service));
    }

    pub fn add_planner(&self, address: Address, service: Arc<dyn Planner>) {
        self.change(address, |services| services.planner = Some(service));
    }

    pub fn add_work_queue(&self, address: Address, service: Arc<dyn WorkQueue>) {
        self.change(address, |services| services.work_queue = Some(service));
    }

    pub fn add_tail(&self, address: Address, service: Arc<dyn Tail>) {
        self.change(address, |services| services.tail = Some(service));
    }

    pub fn add_queries(&self, address: Address, service: Arc<dyn Queries>) {
        self.change(address, |services| services.queries = Some(service));
    }

    pub fn add_pushes(&self, address: Address, service: Arc<dyn Pushes>) {
        self.change(address, |services| services.pushes = Some(service));
    }

    pub fn add_rules(&self, address: Address, service: Arc<dyn Rules>) {
        self.change(address, |services| services.rules = Some(service));
    }

    pub fn add_overviews(&self, address: Address, service: Arc<dyn Overviews>) {
        self.change(address, |services| services.overviews = Some(service));
    }

    /// Removes all services at the address. Running calls continue.
    pub fn remove(&self, address: &Address) {
        self.registry.write().remove(address);
    }

    fn change(&self, address: Address, change: impl FnOnce(&mut Services)) {
        let mut registry = self.registry.write();
        change(registry.entry(address).or_default());
    }

    fn at(&self, address: &Address) -> Local {
        Local { registry: self.clone(), address: address.clone() }
    }
}

impl Transport for LocalTransport {
    fn ingester(&self, address: &Address) -> Arc<dyn Ingester> {
        Arc::new(self.at(address))
    }

    fn replica(&self, address: &Address) -> Arc<dyn Replica> {
        Arc::new(self.at(address))
    }

    fn planner(&self, address: &Address) -> Arc<dyn Planner> {
        Arc::new(self.at(address))
    }

    fn work_queue(&self, address: &Address) -> Arc<dyn WorkQueue> {
        Arc::new(self.at(address))
    }

    fn tail(&self, address: &Address) -> Arc<dyn Tail> {
        Arc::new(self.at(address))
    }

    fn queries(&self, address: &Address) -> Arc<dyn Queries> {
        Arc::new(self.at(address))
    }

    fn pushes(&self, address: &Address) -> Arc<dyn Pushes> {
        Arc::new(self.at(address))
    }

    fn rules(&self, address: &Address) -> Arc<dyn Rules> {
        Arc::new(self.at(address))
    }

    fn overviews(&self, address: &Address) -> Arc<dyn Overviews> {
        Arc::new(self.at(address))
    }
}

/// Client for the services at one address. Enforces deadlines and ends streams after the first error, as gRPC
/// does.
struct Local {
    registry: LocalTransport,
    address: Address,
}

impl Local {
    fn find<T>(&self, what: &str, pick: impl FnOnce(Services) -> Option<T>) -> Result<T, CallError> {
        let registry = self.registry.registry.read();
        let services = registry.get(&self.address).cloned().unwrap_or_default();
        pick(services)
            .ok_or_else(|| CallError::new(ErrorKind::Unavailable, format!("no {what} at {}", self.address)))
    }

    fn find_ingester(&self) -> Result<Arc<dyn Ingester>, CallError> {
        self.find("ingester", |services| services.ingester)
    }

    fn find_replica(&self) -> Result<Arc<dyn Replica>, CallError> {
        self.find("ingester", |services| services.replica)
    }

    fn find_planner(&self) -> Result<Arc<dyn Planner>, CallError> {
        self.find("planner", |services| services.planner)
    }

    fn find_work_queue(&self) -> Result<Arc<dyn WorkQueue>, CallError> {
        self.find("work queue", |services| services.work_queue)
    }
}

#[async_trait]
impl Ingester for Local {
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError> {
        let service = self.find_ingester()?;
        within(context.call.deadline, service.append(context, request)).await
    }

    async fn read(
        &self,
        context: TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError> {
        let service = self.find_ingester()?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.read(context, request)).await?))
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError> {
        let service = self.find_ingester()?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.labels(context, request)).await?))
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError> {
        let service = self.find_ingester()?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.histogram(context, request)).await?))
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: EstimateRequest,
    ) -> Result<Estimate, CallError> {
        let service = self.find_ingester()?;
        within(context.call.deadline, service.estimate(context, request)).await
    }

    async fn flush(&self, context: CallContext, request: FlushRequest) -> Result<FlushResponse, CallError> {
        let service = self.find_ingester()?;
        within(context.deadline, service.flush(context, request)).await
    }

    async fn state(&self, context: CallContext) -> Result<StateResponse, CallError> {
        let service = self.find_ingester()?;
        within(context.deadline, service.state(context)).await
    }
}

#[async_trait]
impl Planner for Local {
    async fn plan(
        &self,
        context: TenantContext,
        request: PlanRequest,
    ) -> Result<StreamResponse<PlanHead, PlannedSegment>, CallError> {
        let service = self.find_planner()?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.plan(context, request)).await?))
    }

    async fn labels(
        &self,
        context: TenantContext,
        request: PlanLabelsRequest,
    ) -> Result<StreamResponse<PlanHead, TextBatch>, CallError> {
        let service = self.find_planner()?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.labels(context, request)).await?))
    }

    async fn histogram(
        &self,
        context: TenantContext,
        request: PlanHistogramRequest,
    ) -> Result<StreamResponse<PlanHead, HistogramBatch>, CallError> {
        let service = self.find_planner()?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.histogram(context, request)).await?))
    }

    async fn estimate(
        &self,
        context: TenantContext,
        request: PlanEstimateRequest,
    ) -> Result<Estimate, CallError> {
        let service = self.find_planner()?;
        within(context.call.deadline, service.estimate(context, request)).await
    }
}

#[async_trait]
impl WorkQueue for Local {
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError> {
        let service = self.find_work_queue()?;
        let deadline = context.deadline;
        Ok(until(deadline, within(deadline, service.pull(context, request)).await?))
    }

    async fn report(
        &self,
        context: CallContext,
        head: ReportHead,
        parts: CallStream<ResultPart>,
    ) -> Result<ReportResponse, CallError> {
        let service = self.find_work_queue()?;
        let deadline = context.deadline;
        within(deadline, service.report(context, head, report_with_end(parts))).await
    }
}

#[async_trait]
impl Tail for Local {
    async fn subscribe(
        &self,
        context: TenantContext,
        request: SubscribeRequest,
    ) -> Result<StreamResponse<TailStart, TailEvent>, CallError> {
        let service = self.find("tail", |services| services.tail)?;
        let deadline = context.call.deadline;
        Ok(end_at_deadline(deadline, within(deadline, service.subscribe(context, request)).await?))
    }
}

#[async_trait]
impl Queries for Local {
    async fn instant(
        &self,
        context: TenantContext,
        request: InstantRequest,
    ) -> Result<InstantResponse, CallError> {
        let service = self.find("query-frontend", |services| services.queries)?;
        within(context.call.deadline, service.instant(context, request)).await
    }

    async fn sql(&self, context: TenantContext, request: InstantRequest) -> Result<SqlResponse, CallError> {
        let service = self.find("query-frontend", |services| services.queries)?;
        within(context.call.deadline, service.sql(context, request)).await
    }
}

#[async_trait]
impl Pushes for Local {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError> {
        let service = self.find("distributor", |services| services.pushes)?;
        within(context.call.deadline, service.push(context, request)).await
    }
}

#[async_trait]
impl Rules for Local {
    async fn groups(&self, context: TenantContext) -> Result<GroupsResponse, CallError> {
        let service = self.find("ruler", |services| services.rules)?;
        within(context.call.deadline, service.groups(context)).await
    }
}

#[async_trait]
impl Overviews for Local {
    async fn overview(
        &self,
        context: CallContext,
        request: OverviewRequest,
    ) -> Result<OverviewResponse, CallError> {
        let service = self.find("running process", |services| services.overviews)?;
        within(context.deadline, service.overview(context, request)).await
    }
}

#[async_trait]
impl Replica for Local {
    async fn replicate(
        &self,
        context: TenantContext,
        request: Attempt,
    ) -> Result<ReplicateResponse, CallError> {
        let service = self.find_replica()?;
        within(context.call.deadline, service.replicate(context, request)).await
    }

    async fn settle(&self, context: CallContext, request: SettleRequest) -> Result<Receipt, CallError> {
        let service = self.find_replica()?;
        within(context.deadline, service.settle(context, request)).await
    }

    async fn adopt(&self, context: TenantContext, request: AdoptRequest) -> Result<Receipt, CallError> {
        let service = self.find_replica()?;
        within(context.call.deadline, service.adopt(context, request)).await
    }

    async fn exchange(&self, context: CallContext, request: Roster) -> Result<NodeStatus, CallError> {
        let service = self.find_replica()?;
        within(context.deadline, service.exchange(context, request)).await
    }

    async fn compare(
        &self,
        context: CallContext,
        request: CompareRequest,
    ) -> Result<CompareResponse, CallError> {
        let service = self.find_replica()?;
        within(context.deadline, service.compare(context, request)).await
    }
}
