//! Sends a checked push to ingesters, and again to others if these fail.
//!
//! The streams of one primary make one *attempt*. It succeeds when the primary and enough backups for a quorum have
//! stored it. Answers to different attempts never count together.

mod attempt;
mod ingesters;
mod place;
mod shortage;
mod tenants;

use std::sync::Arc;

use futures_util::future::join_all;
use larch_membership::{Member, MemberState, ServiceKind, View};
use larch_proto::{AppendRequest, AppendStream, Attempt, RefusalReason, ReplicaSet, pack_rows};
use larch_ring::{Candidate, quorum, shuffle_shard};
use larch_role::Frame;
use larch_rpc::{CallContext, CallError, Deadline, TenantContext};
use larch_runtime::{FairQueue, Scope};
use larch_types::{ErrorKind, NodeId, RequestId, TenantId, TraceContext};

use crate::error::PushError;
use crate::metrics::Metrics;
use attempt::{AttemptCall, AttemptFailure, Verdict};
use ingesters::Ingesters;
use place::{Part, RingBook, Share, place};
use shortage::Failures;
use tenants::Tenants;

/// Each try rules out at least one ingester. A zone with more ingesters fails over during several pushes at once.
const MAX_TRIES: usize = 8;

/// Larger attempts are compressed on another thread, because they take more than a millisecond.
const SMALL_BYTES: usize = 256 << 10;

/// Client for ingesters.
pub(crate) struct Sender {
    frame: Frame,
    ingesters: Arc<Ingesters>,
    tenants: Tenants,
    rings: RingBook,
    /// Limits the attempts that clients wait for.
    attempts: FairQueue,
}

/// Tenant and request context of a push.
#[derive(Debug, Clone)]
pub(crate) struct Origin {
    pub(crate) tenant: TenantId,
    pub(crate) request: RequestId,
    pub(crate) trace: TraceContext,
}

/// Result of sending a push.
#[derive(Debug, Default)]
pub(crate) struct SendResult {
    /// The error for the client. One that it retries wins over one that it does not.
    pub(crate) failure: Option<CallError>,
    /// Indexes of streams that are not stored, in ascending order, with the reason.
    pub(crate) failed: Vec<(usize, Option<RefusalReason>)>,
}

/// One try to store the remaining streams of a push.
struct Round<'a> {
    origin: &'a Origin,
    /// The push without its streams.
    push: &'a AppendRequest,
    view: Arc<View>,
    /// The tenant's replica sets.
    sets: Vec<Vec<NodeId>>,
    /// Whether a slow ingester could be replaced.
    has_spare: bool,
}

struct ShareResult {
    places: Vec<usize>,
    /// For another try. Empty without a cluster, where no other ingester exists.
    streams: Vec<AppendStream>,
    verdict: Verdict,
}

impl Sender {
    pub(crate) fn new(frame: &Frame, metrics: Metrics, max_attempts: usize) -> Self {
        // A tenant gets half of the permits. Without tenants, there is nobody to leave room for.
        let permits = if frame.settings.top.auth_enabled { max_attempts } else { 2 * max_attempts };
        Self {
            frame: frame.clone(),
            ingesters: Arc::new(Ingesters::new(frame, metrics)),
            tenants: Tenants::new(frame.env.clone()),
            rings: RingBook::default(),
            attempts: FairQueue::new(permits, max_attempts),
        }
    }

    /// Calls that outlive their push run in this scope.
    pub(crate) fn start(&self, scope: &Scope) {
        self.ingesters.start(scope);
    }

    /// Every stream that the result does not list as failed is stored on a quorum of its replicas.
    ///
    /// # Cancel safety
    /// After cancellation, streams may or may not be stored.
    pub(crate) async fn send(
        &self,
        origin: &Origin,
        mut push: AppendRequest,
    ) -> Result<SendResult, PushError> {
        let size = self.shard_size(&origin.tenant, &push);
        let streams = std::mem::take(&mut push.streams).into_iter().enumerate();
        let mut parts: Vec<Part> = streams.map(|(place, stream)| Part { place, stream }).collect();
        let (mut sent, mut failed, mut last_error) = (SendResult::default(), Failures::new(), None);
        for _ in 0..MAX_TRIES {
            let round = match self.plan(origin, &push, size, &failed) {
                Some(round) => round,
                None if last_error.is_some() => break,
                None => return Err(PushError::Ingester(shortage::explain(&self.frame, &failed))),
            };
            let shares =
                place(&origin.tenant, std::mem::take(&mut parts), &self.rings.ring(&round.view), &round.sets);
            for result in join_all(shares.into_iter().map(|share| self.send_share(&round, share))).await {
                let ShareResult { places, streams, verdict } = result;
                match verdict {
                    Ok(outcomes) => {
                        for (place, outcome) in places.into_iter().zip(outcomes) {
                            if let Some(refusal) = outcome.refusal {
                                sent.add(place, refusal.into(), outcome.reason);
                            }
                        }
                    }
                    Err(AttemptFailure::Final(error)) => {
                        places.iter().for_each(|place| sent.add(*place, error.clone(), None))
                    }
                    Err(AttemptFailure::Retry { error, without }) => {
                        parts.extend(
                            places.into_iter().zip(streams).map(|(place, stream)| Part { place, stream }),
                        );
                        failed.extend(without);
                        last_error = Some(error);
                    }
                }
            }
            if parts.is_empty() {
                break;
            }
        }
        if let Some(mut error) = last_error.filter(|_| !parts.is_empty()) {
            // A refusal, such as that of a full disk, keeps its status and text.
            if error.kind().http() >= 500 {
                error = shortage::explain(&self.frame, &failed);
            }
            parts.iter().for_each(|part| sent.add(part.place, error.clone(), None));
        }
        sent.failed.sort_by_key(|(place, _)| *place);
        sent.failed.dedup_by_key(|(place, _)| *place);
        Ok(sent)
    }

    /// Number of primaries for the tenant.
    fn shard_size(&self, tenant: &TenantId, push: &AppendRequest) -> usize {
        match self.frame.limits.limits(tenant).ingestion_tenant_shard_size {
            0 if self.frame.settings.has_cluster() => {
                // Assumes that all distributors get the same share of the tenant's pushes.
                let distributors = self.frame.members.view().active(ServiceKind::Distributor).count().max(1);
                self.tenants.count_primaries(tenant, line_bytes(push) * distributors)
            }
            size => size.max(1) as usize,
        }
    }

    /// Prefers ingesters that are known to work. Gossip lags, so the others get a chance before a push fails.
    fn plan<'a>(
        &self,
        origin: &'a Origin,
        push: &'a AppendRequest,
        size: usize,
        failed: &Failures,
    ) -> Option<Round<'a>> {
        let (view, settings) = (self.frame.members.view(), &self.frame.settings);
        let factor = settings.common.replication_factor;
        let doubt = |member: &Member| match member.state {
            // The others have joined a single process, probably with a higher replication factor.
            _ if settings.has_bucket && !settings.has_seeds() && member.address != self.frame.here => 1,
            MemberState::Active if !self.ingesters.is_suspect(member.node) => 0,
            MemberState::Unhealthy => 2,
            _ => 1,
        };
        let needed = quorum(factor);
        for max_doubt in 0..=2 {
            let mut candidates = Vec::new();
            for member in view.of(ServiceKind::Ingester) {
                if doubt(member) <= max_doubt && !failed.contains_key(&member.node) {
                    candidates.push(Candidate { node: member.node, zone: settings.zone_of(&member.process) });
                }
            }
            let sets = shuffle_shard(&origin.tenant, &candidates, size, factor as usize);
            if sets.first().is_some_and(|set| set.len() >= needed) {
                let has_spare = max_doubt == 0 && candidates.len() > needed;
                return Some(Round { origin, push, view, sets, has_spare });
            }
        }
        None
    }

    async fn send_share(&self, round: &Round<'_>, share: Share) -> ShareResult {
        let (Share { nodes, places, streams }, origin) = (share, round.origin);
        let replicas: Vec<Member> =
            nodes.iter().filter_map(|node| round.view.find(ServiceKind::Ingester, *node)).cloned().collect();
        let request =
            AppendRequest { streams, replica_sets: vec![ReplicaSet { nodes }], ..round.push.clone() };
        let timeout = self.frame.settings.ingester_client.remote_timeout.to_std();
        let call = CallContext {
            request: origin.request.clone(),
            trace: origin.trace,
            deadline: Deadline::after(timeout),
        };
        let context = TenantContext { tenant: origin.tenant.clone(), call };
        let ended = |places, result: Result<_, CallError>| ShareResult {
            places,
            streams: Vec::new(),
            verdict: result.map_err(AttemptFailure::Final),
        };
        let Ok(_turn) = tokio::time::timeout(timeout, self.attempts.turn(&origin.tenant)).await else {
            let text = "timed out waiting for a free connection to an ingester";
            return ended(places, Err(CallError::new(ErrorKind::Timeout, text)));
        };
        if self.is_single_process(&round.view) {
            return ended(places, self.ingesters.append(&replicas[0], context, request).await);
        }
        let (request, attempt) = match self.pack(round, request).await {
            Ok(packed) => packed,
            Err(error) => return ended(places, Err(error)),
        };
        let rows = request.streams.iter().map(|stream| stream.entries.len() as u64).collect();
        let factor = self.frame.settings.common.replication_factor;
        let call = AttemptCall { context, attempt, replicas, rows, factor, has_spare: round.has_spare };
        ShareResult { places, streams: request.streams, verdict: call.send(&self.ingesters).await }
    }

    /// Whether the only ingester is in this process, so that rows need no compression and no attempt.
    fn is_single_process(&self, view: &View) -> bool {
        let is_here = |member: &Member| member.address == self.frame.here;
        let settings = &self.frame.settings;
        !settings.has_cluster()
            || (settings.common.replication_factor == 1 && view.of(ServiceKind::Ingester).all(is_here))
    }

    /// Compresses the rows once for all replicas.
    async fn pack(
        &self,
        round: &Round<'_>,
        request: AppendRequest,
    ) -> Result<(AppendRequest, Attempt), CallError> {
        let is_small = line_bytes(&request) <= SMALL_BYTES;
        let pack = move || (pack_rows(&request), request);
        let (rows, request) = if is_small {
            pack()
        } else {
            self.frame.env.compute(pack).await.map_err(|_| attempt::not_running())?
        };
        let nodes = &request.replica_sets[0].nodes;
        let attempt = Attempt {
            id: self.tenants.next_attempt(&round.origin.tenant, nodes),
            primary: nodes[0],
            backups: nodes[1..].to_vec(),
            primaries: round.sets.len() as u32,
            rows: rows.map_err(|error| CallError::new(ErrorKind::TooLarge, error.to_string()))?,
        };
        Ok((request, attempt))
    }
}

impl SendResult {
    fn add(&mut self, place: usize, error: CallError, reason: Option<RefusalReason>) {
        self.failed.push((place, reason));
        if self.failure.as_ref().is_none_or(|known| known.kind().http() <= error.kind().http()) {
            self.failure = Some(error);
        }
    }
}

fn line_bytes(request: &AppendRequest) -> usize {
    request.streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.len()).sum()
}
