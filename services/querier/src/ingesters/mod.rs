//! Calls all ingesters that may hold rows, and makes sure that the answers are complete.
//!
//! A read runs in rounds, usually only one. If an ingester does not answer, the next round asks the others again, after
//! they have adopted its rows. If an answer shows a different roster, the next round asks the nodes that are new in it.

mod deletes;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt;
use futures_util::future::join_all;
use larch_launch::{Frame, SharedSettings};
use larch_membership::{Member, MemberState, Members, ServiceKind, View};
use larch_proto::{AdoptRequest, Estimate, ReadHead};
use larch_ring::{NodeInfo, NodeState, Roster};
use larch_rpc::{CallError, Ingester, StreamResponse, TenantContext, Transport, name_wait};
use larch_runtime::Env;
use larch_store::{NodeRegistry, RegistryError};
use larch_types::{ErrorKind, Monotonic, NodeId};

use deletes::MissedDeletes;
use watchdog::{IngesterName, Watchdog};

/// Each further round needs a new failure or a new member.
const MAX_ROUNDS: usize = 10;

/// Age of the registry's listing that a read accepts before it fails.
const RECENT_LISTING: Duration = Duration::from_secs(1);

/// A read that lacks ingesters fails anyway, unless the registry has changed. So it does not wait long for the store.
const LOOK_TIMEOUT: Duration = Duration::from_secs(2);

const STORE: &str = "the object store";

pub(crate) struct Ingesters {
    members: Members,
    transport: Arc<dyn Transport>,
    /// `None` if the process runs alone.
    cluster: Option<Cluster>,
}

struct Cluster {
    env: Env,
    settings: Arc<SharedSettings>,
    registry: NodeRegistry,
    watchdog: Arc<Watchdog>,
}

/// State of one read over all its rounds.
struct ReadState {
    began: Monotonic,
    /// All nodes that have answered have adopted the rows of these.
    adopted: BTreeSet<NodeId>,
    missed: MissedDeletes,
}

pub(crate) struct Answer<T> {
    pub(crate) node: NodeId,
    pub(crate) answer: T,
}

/// The response of an ingester.
pub(crate) trait Response {
    fn head(&mut self) -> Option<&mut ReadHead>;

    /// Makes the rest of the response fail if the ingester stops answering.
    fn watched(self, watchdog: &Arc<Watchdog>, member: &Member) -> Self;
}

impl<B: Send + 'static> Response for StreamResponse<ReadHead, B> {
    fn head(&mut self) -> Option<&mut ReadHead> {
        Some(&mut self.head)
    }

    fn watched(self, watchdog: &Arc<Watchdog>, member: &Member) -> Self {
        Self { head: self.head, body: watchdog.watch_stream(member, self.body) }
    }
}

/// An estimate has no head, so it may leave out ingesters that have just joined.
impl Response for Estimate {
    fn head(&mut self) -> Option<&mut ReadHead> {
        None
    }

    fn watched(self, _: &Arc<Watchdog>, _: &Member) -> Self {
        self
    }
}

impl Ingesters {
    pub(crate) fn new(frame: &Frame) -> Self {
        let cluster = frame.settings.has_cluster().then(|| Cluster {
            env: frame.env.clone(),
            settings: Arc::clone(&frame.settings),
            registry: NodeRegistry::new(frame.store.clone(), frame.env.clone()),
            watchdog: Arc::new(Watchdog::new(frame.env.clone(), Arc::clone(&frame.transport))),
        });
        Self { cluster, ..Self::without_cluster(frame.members.clone(), Arc::clone(&frame.transport)) }
    }

    pub(crate) fn without_cluster(members: Members, transport: Arc<dyn Transport>) -> Self {
        Self { members, transport, cluster: None }
    }

    /// Returns answers that together contain or name every acknowledged row of the tenant.
    pub(crate) async fn ask<T: Response, F>(
        &self,
        context: &TenantContext,
        call: impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<Vec<Answer<T>>, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let answers = match &self.cluster {
            Some(cluster) => Box::pin(self.ask_cluster(cluster, context, &call)).await?,
            None => {
                let mut answers = BTreeMap::new();
                for member in self.members.view().of(ServiceKind::Ingester) {
                    let answer = call(self.transport.ingester(&member.address));
                    answers.insert(member.node, name_wait(IngesterName(member), answer).await?);
                }
                answers
            }
        };
        if answers.is_empty() {
            return Err(unavailable("empty ring: there is no ingester to ask"));
        }
        Ok(answers.into_iter().map(|(node, answer)| Answer { node, answer }).collect())
    }

    async fn ask_cluster<T: Response, F>(
        &self,
        cluster: &Cluster,
        context: &TenantContext,
        call: &impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<BTreeMap<NodeId, T>, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let refresh = cluster.registry.refresh_for_query().map_err(unavailable);
        context.call.deadline.wait_for(STORE, refresh).await?;
        let (mut answers, mut failures) = (BTreeMap::<NodeId, T>::new(), BTreeMap::new());
        let mut read = ReadState {
            began: cluster.env.clock.monotonic(),
            adopted: BTreeSet::new(),
            missed: MissedDeletes::default(),
        };
        for _ in 0..MAX_ROUNDS {
            let (view, registered) = (self.members.view(), cluster.registry.view());
            let roster = cluster.add_unregistered(registered.roster.clone(), &view);
            let open: BTreeSet<NodeId> =
                roster.members().filter(|node| !answers.contains_key(node)).collect();
            let missing = cluster.choose_missing(&roster, &view, &open, &failures);
            if !roster.can_spare(&missing) || missing.len() == roster.members().count() {
                let changes = tokio::time::timeout(LOOK_TIMEOUT, cluster.look_for_changes(&missing)).await;
                if matches!(changes, Ok(Ok(now)) if now != registered.roster) {
                    continue;
                }
                return Err(too_few(&roster, &missing, &failures));
            }
            if !missing.is_subset(&read.adopted) {
                answers.clear();
            }
            read.adopted = missing;
            let to_ask: Vec<&Member> = roster
                .members()
                .filter(|node| !answers.contains_key(node) && !read.adopted.contains(node))
                .filter_map(|node| view.find(ServiceKind::Ingester, node))
                .collect();
            if to_ask.is_empty() {
                if let Some(head) = answers.values_mut().find_map(Response::head) {
                    head.handed_over.extend(registered.uploads(&context.tenant).cloned());
                }
                return Ok(answers);
            }
            let mut calls = Vec::with_capacity(to_ask.len());
            for member in &to_ask {
                let answer = self.ask_one(cluster, member, context, &read, call);
                calls.push(cluster.watchdog.watch(member, answer));
            }
            for (result, member) in join_all(calls).await.into_iter().zip(to_ask) {
                match result {
                    Ok(answer) => {
                        drop(answers.insert(member.node, answer.watched(&cluster.watchdog, member)))
                    }
                    Err(error) if error.kind().http() < 500 || context.call.deadline.has_passed() => {
                        return Err(error);
                    }
                    Err(error) => drop(failures.insert(member.node, error)),
                }
            }
            let applied = answers
                .iter_mut()
                .filter_map(|(node, answer)| Some((*node, &*answer.head()?.tombstones_applied)));
            for node in read.missed.find(&applied.collect()) {
                answers.remove(&node);
            }
        }
        Err(unavailable("the ring of ingesters changes too fast"))
    }

    /// Afterwards, the registry knows all members that the ingester knew when it answered.
    async fn ask_one<T: Response, F>(
        &self,
        cluster: &Cluster,
        member: &Member,
        context: &TenantContext,
        read: &ReadState,
        call: &impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let replica = self.transport.replica(&member.address);
        let check = |node: NodeId| match node == member.node {
            true => Ok(()),
            false => Err(unavailable(format!("another ingester runs at {} now", member.address))),
        };
        if !read.adopted.is_empty() {
            let request = AdoptRequest { missing: read.adopted.iter().copied().collect() };
            check(replica.adopt(context.clone(), request).await.map_err(unavailable)?.node)?;
        }
        let ingester = self.transport.ingester(&member.address);
        read.missed.load(member.node, &*ingester, context).await?;
        let mut answer = call(ingester).await?;
        let Some(&mut ReadHead { node, ring_digest, readable_for, .. }) = answer.head() else {
            return Ok(answer);
        };
        check(node)?;
        // Its backups may have answered before they adopted the rows that it lacks.
        if readable_for.is_some_and(|time| time < cluster.env.clock.monotonic().since(read.began)) {
            return Err(unavailable("it has just restarted"));
        }
        let known = cluster.registry.view();
        if ring_digest.0 != known.roster.digest() {
            let status = replica.exchange(context.call.clone(), known.roster.clone()).await?;
            check(status.node)?;
            let learn = cluster.registry.learn(status.roster).map_err(unavailable);
            context.call.deadline.wait_for(STORE, learn).await?;
        }
        Ok(answer)
    }
}

impl Cluster {
    /// Adds ingesters that only gossip knows so far. A listing of the registry may lag.
    fn add_unregistered(&self, mut roster: Roster, view: &View) -> Roster {
        for member in view.active(ServiceKind::Ingester) {
            let (name, zone) =
                (member.process.name.clone(), self.settings.zone_of(&member.process).to_owned());
            let info = NodeInfo { name, zone, replication_factor: self.settings.common.replication_factor };
            roster.add(member.node, NodeState::Joining, &info);
        }
        roster
    }

    /// Chooses the nodes that a round does without: those that cannot answer and, if possible, those that would
    /// probably keep it waiting.
    fn choose_missing(
        &self,
        roster: &Roster,
        view: &View,
        open: &BTreeSet<NodeId>,
        failures: &BTreeMap<NodeId, CallError>,
    ) -> BTreeSet<NodeId> {
        let (mut certain, mut likely) = (BTreeSet::new(), BTreeSet::new());
        for node in open {
            match view.find(ServiceKind::Ingester, *node).filter(|_| !failures.contains_key(node)) {
                None => certain.insert(*node),
                // After a restart, an ingester is joining until it has compared its logs with the others.
                Some(Member { state: MemberState::Unhealthy | MemberState::Joining, .. }) => {
                    likely.insert(*node)
                }
                Some(_) if self.watchdog.suspects.contains(*node) => likely.insert(*node),
                Some(_) => continue,
            };
        }
        likely.extend(&certain);
        if roster.can_spare(&likely) && likely.len() < roster.members().count() { likely } else { certain }
    }

    /// The missing nodes may have left, and new ones may have joined.
    async fn look_for_changes(&self, missing: &BTreeSet<NodeId>) -> Result<Roster, RegistryError> {
        self.registry.refresh(RECENT_LISTING).await?;
        self.registry.look_up(missing).await?;
        Ok(self.registry.view().roster.clone())
    }
}

fn too_few(roster: &Roster, missing: &BTreeSet<NodeId>, failures: &BTreeMap<NodeId, CallError>) -> CallError {
    let mut reasons = Vec::new();
    for (node, entry) in roster.entries().filter(|(node, _)| missing.contains(node)) {
        let reason = failures.get(&node).map_or("not running", CallError::text);
        reasons.push(format!("{} ({node}): {reason}", entry.info.name));
    }
    if reasons.is_empty() {
        return unavailable("empty ring: there is no ingester to ask");
    }
    unavailable(format!("too many unhealthy instances in the ring: {}", reasons.join("; ")))
}

fn unavailable(text: impl ToString) -> CallError {
    CallError::new(ErrorKind::Unavailable, text.to_string())
}
