//! Stores one push in rounds. Each round assigns the remaining streams to ingesters that have not failed yet.

use std::sync::Arc;

use futures_util::future::join_all;
use larch_membership::{Member, MemberState, ServiceKind, View};
use larch_proto::{AppendRequest, AppendStream, Attempt, RefusalReason, pack_rows};
use larch_ring::{Candidate, quorum, shuffle_shard};
use larch_rpc::{CallContext, CallError, Deadline, TenantContext};
use larch_types::{ErrorKind, NodeId};

use super::attempt::{AttemptCall, AttemptFailure, AttemptResult, not_running};
use super::place::{Part, Share, place};
use super::shortage::{self, Failures};
use super::{Origin, SendResult, Sender, line_bytes};
use crate::error::PushError;
use crate::metrics::Volume;

/// Each round rules out at least one ingester. A zone with more ingesters fails over during several pushes at once.
const MAX_ROUNDS: usize = 8;

/// Larger attempts are compressed on another thread, because they take more than a millisecond.
const SMALL_BYTES: usize = 256 << 10;

/// A push on its way to the ingesters.
pub(super) struct Delivery<'a> {
    sender: &'a Sender,
    origin: &'a Origin,
    /// The push without its streams.
    head: AppendRequest,
    /// Number of primaries for the tenant.
    shard_size: usize,
    /// Streams for the next round.
    pending: Vec<Part>,
    failures: Failures,
    /// The latest error that asked for another round.
    last_error: Option<CallError>,
    result: SendResult,
}

/// The ingesters of one round.
struct Round {
    view: Arc<View>,
    /// The tenant's replica sets.
    sets: Vec<Vec<NodeId>>,
    /// Whether a slow ingester could be replaced.
    has_spare: bool,
}

/// The answer of one replica set.
struct ShareResult {
    /// For another round. Empty without a cluster, where no other ingester exists.
    streams: Vec<AppendStream>,
    result: AttemptResult,
}

impl<'a> Delivery<'a> {
    pub(super) fn new(sender: &'a Sender, origin: &'a Origin, mut push: AppendRequest) -> Self {
        let shard_size = sender.shard_size(&origin.tenant, &push);
        let streams = std::mem::take(&mut push.streams).into_iter().enumerate();
        Self {
            sender,
            origin,
            head: push,
            shard_size,
            pending: streams.map(|(place, stream)| Part { place, stream }).collect(),
            failures: Failures::new(),
            last_error: None,
            result: SendResult::default(),
        }
    }

    pub(super) async fn run(mut self) -> Result<SendResult, PushError> {
        for _ in 0..MAX_ROUNDS {
            match self.plan_round() {
                Some(round) => self.run_round(&round).await,
                None if self.last_error.is_some() => break,
                None => return Err(PushError::Ingester(self.explain_shortage())),
            }
            if self.pending.is_empty() {
                break;
            }
        }
        self.fail_pending();
        self.result.failed.sort_by_key(|(place, _)| *place);
        self.result.failed.dedup_by_key(|(place, _)| *place);
        Ok(self.result)
    }

    /// Prefers ingesters that are known to work. Gossip lags, so the others get a chance before a push fails.
    fn plan_round(&self) -> Option<Round> {
        let host = &self.sender.host;
        let view = host.members.view();
        let settings = &host.settings;
        let factor = settings.common.replication_factor;
        let doubt = |member: &Member| match member.state {
            // The others have joined a single process, probably with a higher replication factor.
            _ if settings.has_bucket && !settings.has_seeds() && member.address != host.here => 1,
            MemberState::Active if !self.sender.ingesters.is_suspect(member.node) => 0,
            MemberState::Unhealthy => 2,
            _ => 1,
        };
        let needed = quorum(factor);
        for max_doubt in 0..=2 {
            let mut candidates = Vec::new();
            for member in view.of(ServiceKind::Ingester) {
                if doubt(member) <= max_doubt && !self.failures.contains_key(&member.node) {
                    candidates.push(Candidate { node: member.node, zone: settings.zone_of(&member.process) });
                }
            }
            let sets = shuffle_shard(&self.origin.tenant, &candidates, self.shard_size, factor as usize);
            if sets.first().is_some_and(|set| set.len() >= needed) {
                let has_spare = max_doubt == 0 && candidates.len() > needed;
                return Some(Round { view, sets, has_spare });
            }
        }
        None
    }

    async fn run_round(&mut self, round: &Round) {
        let ring = self.sender.rings.ring(&round.view);
        let shares = place(&self.origin.tenant, std::mem::take(&mut self.pending), &ring, &round.sets);
        let mut places = Vec::new();
        let mut calls = Vec::new();
        for Share { nodes, places: of_share, streams } in shares {
            places.push(of_share);
            calls.push(self.send_share(round, nodes, streams));
        }
        let results = join_all(calls).await;
        let is_first_round = self.last_error.is_none();
        for (places, result) in places.into_iter().zip(results) {
            self.record(places, result, is_first_round);
        }
    }

    /// Fails if other ingesters would not help.
    async fn send_share(
        &self,
        round: &Round,
        nodes: Vec<NodeId>,
        streams: Vec<AppendStream>,
    ) -> Result<ShareResult, CallError> {
        let Sender { host, ingesters, attempts, .. } = self.sender;
        let Origin { tenant, request, trace } = self.origin;
        let timeout = host.settings.ingester_client.remote_timeout.to_std();
        let call =
            CallContext { request: request.clone(), trace: *trace, deadline: Deadline::after(timeout) };
        let context = TenantContext { tenant: tenant.clone(), call };
        let Ok(_turn) = tokio::time::timeout(timeout, attempts.turn(tenant)).await else {
            let text = "timed out waiting for a free connection to an ingester";
            return Err(CallError::new(ErrorKind::Timeout, text));
        };
        let replicas: Vec<Member> =
            nodes.iter().filter_map(|node| round.view.find(ServiceKind::Ingester, *node)).cloned().collect();
        let request = AppendRequest { streams, ..self.head.clone() };
        if self.is_single_process(&round.view) {
            let outcomes = ingesters.append(&replicas[0], context, request).await?;
            return Ok(ShareResult { streams: Vec::new(), result: Ok(outcomes) });
        }
        let (request, attempt) = self.pack(round, &nodes, request).await?;
        let rows = request.streams.iter().map(|stream| stream.entries.len() as u64).collect();
        let factor = host.settings.common.replication_factor;
        let call = AttemptCall { context, attempt, replicas, rows, factor, has_spare: round.has_spare };
        Ok(ShareResult { streams: request.streams, result: call.send(ingesters).await })
    }

    /// Whether the only ingester is in this process, so that rows need no compression and no attempt.
    fn is_single_process(&self, view: &View) -> bool {
        let is_here = |member: &Member| member.address == self.sender.host.here;
        let settings = &self.sender.host.settings;
        !settings.has_cluster()
            || (settings.common.replication_factor == 1 && view.of(ServiceKind::Ingester).all(is_here))
    }

    /// Compresses the rows once for all replicas.
    async fn pack(
        &self,
        round: &Round,
        nodes: &[NodeId],
        request: AppendRequest,
    ) -> Result<(AppendRequest, Attempt), CallError> {
        let is_small = line_bytes(&request) <= SMALL_BYTES;
        let pack = move || (pack_rows(&request), request);
        let (rows, request) = if is_small {
            pack()
        } else {
            self.sender.host.env.compute(pack).await.map_err(|_| not_running())?
        };
        let attempt = Attempt {
            id: self.sender.tenants.next_attempt(&self.origin.tenant, nodes),
            primary: nodes[0],
            backups: nodes[1..].to_vec(),
            primaries: round.sets.len() as u32,
            rows: rows.map_err(|error| CallError::new(ErrorKind::TooLarge, error.to_string()))?,
        };
        Ok((request, attempt))
    }

    /// Notes the result for the streams at these places of the push.
    fn record(&mut self, places: Vec<usize>, result: Result<ShareResult, CallError>, is_first_round: bool) {
        match result {
            Ok(ShareResult { result: Ok(outcomes), .. }) => {
                for (place, outcome) in places.into_iter().zip(outcomes) {
                    if let Some(refusal) = outcome.refusal {
                        self.fail(place, refusal.into(), outcome.reason);
                    } else if is_first_round && outcome.duplicate_rows > 0 {
                        // A later round can meet the rows of an earlier one, which the client has not repeated.
                        let known = self.result.duplicates.entry(place).or_default();
                        known.add(Volume {
                            rows: outcome.duplicate_rows,
                            line_bytes: outcome.duplicate_bytes,
                            metadata_bytes: outcome.duplicate_metadata_bytes,
                        });
                    }
                }
            }
            Ok(ShareResult { result: Err(AttemptFailure::Retry { error, without }), streams }) => {
                let parts = places.into_iter().zip(streams).map(|(place, stream)| Part { place, stream });
                self.pending.extend(parts);
                self.failures.extend(without);
                self.last_error = Some(error);
            }
            Ok(ShareResult { result: Err(AttemptFailure::Final(error)), .. }) | Err(error) => {
                places.into_iter().for_each(|place| self.fail(place, error.clone(), None));
            }
        }
    }

    /// Gives up the streams that no round has stored.
    fn fail_pending(&mut self) {
        let Some(mut error) = self.last_error.take().filter(|_| !self.pending.is_empty()) else { return };
        // A refusal, such as that of a full disk, keeps its status and text.
        if error.kind().http() >= 500 {
            error = self.explain_shortage();
        }
        for part in std::mem::take(&mut self.pending) {
            self.fail(part.place, error.clone(), None);
        }
    }

    fn fail(&mut self, place: usize, error: CallError, reason: Option<RefusalReason>) {
        self.result.failed.push((place, reason));
        if self.result.failure.as_ref().is_none_or(|known| known.kind().http() <= error.kind().http()) {
            self.result.failure = Some(error);
        }
    }

    fn explain_shortage(&self) -> CallError {
        shortage::explain(&self.sender.host, &self.failures)
    }
}
