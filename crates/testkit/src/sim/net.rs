//! Simulated network with latency, lost responses and partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::{StreamExt, stream};
use larch_proto::{
    AdoptRequest, AppendRequest, AppendResponse, Assignment, Attempt, Estimate, EstimateRequest,
    FlushRequest, FlushResponse, GroupsResponse, HistogramBatch, HistogramRequest, InstantRequest,
    InstantResponse, LabelsRequest, NodeStatus, PatternBatch, PatternsRequest, PlanEstimateRequest, PlanHead,
    PlanHistogramRequest, PlanLabelsRequest, PlanRequest, PlannedSegment, PullRequest, PushRequest,
    ReadBatch, ReadHead, ReadRequest, Receipt, ReplicateResponse, ReportHead, ReportResponse, ResultPart,
    SettleRequest, StateResponse, SubscribeRequest, TailEvent, TailStart, TextBatch,
};
use larch_ring::Roster;
use larch_rpc::{
    CallContext, CallError, CallStream, Deadline, Ingester, LocalTransport, Planner, Pushes, Queries,
    Replica, Rules, StreamResponse, Tail, TenantContext, Transport, WorkQueue,
};
use larch_runtime::{Env, Pause};
use larch_types::{Address, ErrorKind};

/// Network as seen from one node. All nodes share the services and faults, but partitions depend on the pair
/// of nodes.
#[derive(Clone)]
pub struct SimNet {
    env: Env,
    from: Address,
    services: LocalTransport,
    faults: Arc<Mutex<Faults>>,
}

#[derive(Debug, Default)]
struct Faults {
    latency: Duration,
    lost_answers_per_mille: u64,
    /// Pairs of a caller and an address that it cannot reach.
    cut: BTreeSet<(Address, Address)>,
    /// Ingesters whose rows never arrive.
    broken_reads: BTreeSet<Address>,
    pauses: BTreeMap<Address, Pause>,
}

impl SimNet {
    pub fn new(env: Env, from: Address) -> Self {
        let faults = Faults { latency: Duration::from_millis(1), ..Faults::default() };
        Self { env, from, services: LocalTransport::new(), faults: Arc::new(Mutex::new(faults)) }
    }

    /// The same network, seen from another node.
    pub fn seen_from(&self, node: Address) -> Self {
        Self { from: node, ..self.clone() }
    }

    /// Registry of the services of all nodes.
    pub fn services(&self) -> &LocalTransport {
        &self.services
    }

    /// Sets the latency. Each call takes between one and two times as long.
    pub fn set_latency(&self, latency: Duration) {
        self.faults().latency = latency;
    }

    /// Makes this many of 1000 calls succeed on the server but fail for the caller.
    pub fn lose_answers(&self, per_mille: u64) {
        self.faults().lost_answers_per_mille = per_mille;
    }

    /// Partitions two nodes: calls between them run into their deadline.
    pub fn cut(&self, one: &Address, other: &Address) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Like [`SimNet::cut`], but calls in the other direction still work.
    pub fn cut_one_way(&self, from: &Address, to: &Address) {
        self.faults().cut.insert((from.clone(), to.clone()));
    }

    pub fn is_cut(&self, from: &Address, to: &Address) -> bool {
        self.faults().cut.contains(&(from.clone(), to.clone()))
    }

    /// Makes reads of an ingester fail after their head.
    pub fn break_reads(&self, address: &Address) {
        self.faults().broken_reads.insert(address.clone());
    }

    /// The switch that suspends calls to this address.
    pub fn pause(&self, address: &Address) -> Pause {
        self.faults().pauses.entry(address.clone()).or_default().clone()
    }

    /// Ends all partitions and broken reads.
    pub fn heal_all(&self) {
        let mut faults = self.faults();
        faults.cut.clear();
        faults.broken_reads.clear();
    }

    pub fn heal(&self, one: &Address, other: &Address) {
        self.faults().cut.retain(|(from, to)| (from, to) != (one, other) && (to, from) != (one, other));
    }

    fn faults(&self) -> std::sync::MutexGuard<'_, Faults> {
        self.faults.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn link<S: ?Sized>(&self, to: &Address, service: Arc<S>) -> Link<S> {
        Link { net: self.clone(), to: to.clone(), service }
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
}

/// Connection to one service.
struct Link<S: ?Sized> {
    net: SimNet,
    to: Address,
    service: Arc<S>,
}

impl<S: ?Sized> Link<S> {
    /// Runs a call with the faults of the network.
    async fn call<T>(
        &self,
        deadline: Deadline,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let (latency, lost) = {
            let faults = self.net.faults();
            (faults.latency, faults.lost_answers_per_mille)
        };
        if self.net.is_cut(&self.net.from, &self.to) {
            self.net.env.sleep(deadline.time_left()).await;
            return Err(CallError::new(ErrorKind::Timeout, "simulated: network partition"));
        }
        self.net.env.sleep(self.net.env.random.jitter(latency, 1.0)).await;
        let call = tokio::time::timeout(deadline.time_left(), self.net.pause(&self.to).run(call));
        let answer =
            call.await.map_err(|_| CallError::new(ErrorKind::Timeout, "simulated: no response"))??;
        if self.net.env.random.below(1000) < lost {
            return Err(CallError::new(ErrorKind::Unavailable, "simulated: lost response"));
        }
        Ok(answer)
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
        if self.net.faults().broken_reads.contains(&self.to) {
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

    async fn patterns(
        &self,
        context: TenantContext,
        request: PatternsRequest,
    ) -> Result<StreamResponse<ReadHead, PatternBatch>, CallError> {
        self.call(context.call.deadline, self.service.patterns(context, request)).await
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
        self.call(context.call.deadline, self.service.subscribe(context, request)).await
    }
}

#[async_trait]
impl WorkQueue for Link<dyn WorkQueue> {
    async fn pull(
        &self,
        context: CallContext,
        request: PullRequest,
    ) -> Result<CallStream<Assignment>, CallError> {
        self.call(context.deadline, self.service.pull(context, request)).await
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
}

#[async_trait]
impl Pushes for Link<dyn Pushes> {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError> {
        self.call(context.call.deadline, self.service.push(context, request)).await
    }
}

#[async_trait]
impl Rules for Link<dyn Rules> {
    async fn groups(&self, context: TenantContext) -> Result<GroupsResponse, CallError> {
        self.call(context.call.deadline, self.service.groups(context)).await
    }
}

#[cfg(test)]
mod tests {
    use larch_types::{RequestId, TraceContext};
    use tokio::time::Instant;

    use super::*;
    use crate::sim::{World, run};

    fn address(text: &str) -> Address {
        text.parse().unwrap()
    }

    fn context() -> CallContext {
        CallContext {
            request: "r".parse::<RequestId>().unwrap(),
            trace: TraceContext::new(1, 1, 0).unwrap(),
            deadline: Deadline::after(Duration::from_secs(5)),
        }
    }

    /// Calls an address without an ingester, so that the error comes from the network. Returns its kind and
    /// the time taken.
    async fn ask(net: &SimNet, to: &Address) -> (ErrorKind, u64) {
        let begun = Instant::now();
        let error = net.ingester(to).state(context()).await.unwrap_err();
        (error.kind(), begun.elapsed().as_secs())
    }

    #[test]
    fn partitions_separate_pairs_of_nodes() {
        run(1, async |world: World| {
            let (a, b, c) = (address("a:1"), address("b:1"), address("c:1"));
            let net = world.net.seen_from(a.clone());
            net.cut(&b, &a);
            assert_eq!(ask(&net, &b).await, (ErrorKind::Timeout, 5));
            assert_eq!(
                ask(&net, &c).await,
                (ErrorKind::Unavailable, 0),
                "refused at once, as no service runs there"
            );
            assert_eq!(ask(&net.seen_from(c), &b).await.0, ErrorKind::Unavailable);
            net.heal(&a, &b);
            assert_eq!(ask(&net, &b).await.0, ErrorKind::Unavailable);
        });
    }
}
