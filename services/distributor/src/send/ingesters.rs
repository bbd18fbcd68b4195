//! Calls to single ingesters, with a limit on bytes in flight and a circuit breaker for each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use larch_membership::{Member, MemberState, ServiceKind};
use larch_proto::{
    AppendRequest, AppendResponse, Attempt, ReplicateResponse, SettleRequest, Settlement, StreamOutcome,
};
use larch_ring::Roster;
use larch_role::Host;
use larch_rpc::{CallContext, CallError, TenantContext};
use larch_runtime::Scope;
use larch_types::{ErrorKind, NodeId};
use parking_lot::Mutex;

use crate::metrics::Metrics;

/// Operation name in Loki's dashboards.
const OPERATION: &str = "/logproto.Pusher/Push";

/// Compressed bytes on their way to one ingester: several seconds of the most that it can take.
const MAX_BYTES_IN_FLIGHT: usize = 64 << 20;

/// Rough memory of a call besides its rows.
const CALL_BYTES: usize = 8 << 10;

/// Time between probes of a suspect, and their timeout.
const PROBE_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Ingesters {
    host: Host,
    pub(super) metrics: Metrics,
    scope: OnceLock<Scope>,
    /// Ingesters that have failed, and have not answered a probe since.
    suspects: Mutex<BTreeSet<NodeId>>,
    bytes_in_flight: Mutex<BTreeMap<NodeId, usize>>,
}

/// Counts bytes as in flight until it is dropped.
struct Reservation<'a> {
    ingesters: &'a Ingesters,
    node: NodeId,
    bytes: usize,
}

impl Ingesters {
    pub(super) fn new(host: &Host, metrics: Metrics) -> Self {
        Self {
            host: host.clone(),
            metrics,
            scope: OnceLock::new(),
            suspects: Mutex::default(),
            bytes_in_flight: Mutex::default(),
        }
    }

    pub(super) fn start(&self, scope: &Scope) {
        self.scope.get_or_init(|| scope.clone());
    }

    /// Drops the task if the distributor does not run.
    pub(super) fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let Some(scope) = self.scope.get() else { return };
        let inner = scope.clone();
        scope.spawn(name, async move {
            inner.until_cancelled(task).await;
        });
    }

    /// Pushes to the ingester of a single process.
    pub(super) async fn append(
        &self,
        to: &Member,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<Vec<StreamOutcome>, CallError> {
        let ingester = self.host.transport.ingester(&to.address);
        let streams = request.streams.len();
        check_outcomes(self.measure(to, ingester.append(context, request)).await?, streams)
    }

    pub(super) async fn replicate(
        self: &Arc<Self>,
        to: &Member,
        context: TenantContext,
        attempt: Attempt,
    ) -> Result<ReplicateResponse, CallError> {
        let call = async {
            let _reservation = self.reserve(to, attempt.rows.len())?;
            match self.host.transport.replica(&to.address).replicate(context, attempt).await? {
                ReplicateResponse::Stored(response) if response.node != to.node => Err(CallError::new(
                    ErrorKind::Unavailable,
                    format!("another ingester runs at {} now", to.address),
                )),
                response => Ok(response),
            }
        };
        let response = self.measure(to, call).await;
        match &response {
            Ok(ReplicateResponse::Fenced(nodes)) => nodes.iter().for_each(|node| self.suspect(*node)),
            Err(error) if error.kind().http() >= 500 => self.suspect(to.node),
            Ok(ReplicateResponse::Stored(_)) | Err(_) => {}
        }
        response
    }

    /// If this fails, the backup adopts the rows later.
    pub(super) async fn settle(&self, to: &Member, settlement: Settlement) {
        let Ok(_reservation) = self.reserve(to, 0) else { return };
        let context = self.context(self.host.settings.ingester_client.remote_timeout.to_std());
        let request = SettleRequest { settlements: vec![settlement] };
        drop(self.host.transport.replica(&to.address).settle(context, request).await);
    }

    pub(super) fn is_suspect(&self, node: NodeId) -> bool {
        self.suspects.lock().contains(&node)
    }

    /// Makes pushes avoid an ingester until it answers a probe, or until gossip has noticed its failure.
    pub(super) fn suspect(self: &Arc<Self>, node: NodeId) {
        if self.suspects.lock().insert(node) {
            self.spawn("distributor-probe", Arc::clone(self).probe(node));
        }
    }

    async fn probe(self: Arc<Self>, node: NodeId) {
        loop {
            self.host.env.sleep(PROBE_EVERY).await;
            let view = self.host.members.view();
            let member = view.find(ServiceKind::Ingester, node);
            let Some(member) = member.filter(|member| member.state == MemberState::Active) else { break };
            let replica = self.host.transport.replica(&member.address);
            let status = replica.exchange(self.context(PROBE_EVERY), Roster::default()).await;
            if status.is_ok_and(|status| status.node == node && status.takes_pushes) {
                break;
            }
        }
        self.suspects.lock().remove(&node);
    }

    fn reserve(&self, to: &Member, row_bytes: usize) -> Result<Reservation<'_>, CallError> {
        let mut by_node = self.bytes_in_flight.lock();
        let in_flight = by_node.entry(to.node).or_default();
        if *in_flight >= MAX_BYTES_IN_FLIGHT {
            let text = format!(
                "the ingester at {} is too slow: {in_flight} bytes are on their way to it",
                to.address
            );
            return Err(CallError::new(ErrorKind::Unavailable, text));
        }
        let bytes = row_bytes + CALL_BYTES;
        *in_flight += bytes;
        Ok(Reservation { ingesters: self, node: to.node, bytes })
    }

    async fn measure<T>(
        &self,
        to: &Member,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let ingester = to.address.as_str();
        let clock = &self.host.env.clock;
        self.metrics.appends.with([ingester]).inc();
        let started = clock.monotonic();
        let answer = call.await;
        let status = match &answer {
            Ok(_) => "2xx",
            Err(error) if error.kind().http() < 500 => "4xx",
            Err(_) => "5xx",
        };
        self.metrics
            .append_seconds
            .with([OPERATION, status])
            .observe_duration(clock.monotonic().since(started));
        if let Err(error) = &answer {
            self.metrics.append_failures.with([ingester]).inc();
            if error.kind() == ErrorKind::Timeout {
                self.metrics.append_timeouts.with([ingester]).inc();
            }
        }
        answer
    }

    fn context(&self, timeout: Duration) -> CallContext {
        CallContext::background(self.host.env.random.next_u128(), timeout)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let mut in_flight = self.ingesters.bytes_in_flight.lock();
        match in_flight.get_mut(&self.node) {
            Some(bytes) if *bytes > self.bytes => *bytes -= self.bytes,
            _ => drop(in_flight.remove(&self.node)),
        }
    }
}

/// A primary must answer for each stream.
pub(super) fn check_outcomes(
    response: AppendResponse,
    streams: usize,
) -> Result<Vec<StreamOutcome>, CallError> {
    if response.outcomes.len() != streams {
        let text = format!("an ingester answered for {} of {streams} streams", response.outcomes.len());
        return Err(CallError::new(ErrorKind::Internal, text));
    }
    Ok(response.outcomes)
}
