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
use larch_membership::{Member, MemberState, Members, ServiceKind, View};
use larch_proto::{AdoptRequest, Comparison, Estimate, ReadHead};
use larch_ring::{NodeInfo, NodeState, Roster};
use larch_role::Frame;
use larch_rpc::{CallError, Ingester, StreamResponse, TenantContext, Transport, name_wait};
use larch_runtime::Env;
use larch_settings::SharedSettings;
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
    /// Primaries that answer, by the backup that must adopt their rows all the same.
    uncompared: BTreeMap<NodeId, BTreeSet<NodeId>>,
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
        let mut read = ReadState::new(cluster.env.clock.monotonic());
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
            let heads = answers.iter_mut().filter_map(|(node, answer)| Some((*node, &*answer.head()?)));
            for node in read.find_outdated(&heads.collect(), cluster.env.clock.monotonic()) {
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
        let uncompared = read.uncompared.get(&member.node).into_iter().flatten();
        let request = AdoptRequest { missing: read.adopted.iter().chain(uncompared).copied().collect() };
        if !request.missing.is_empty() {
            check(replica.adopt(context.clone(), request).await.map_err(unavailable)?.node)?;
        }
        let ingester = self.transport.ingester(&member.address);
        read.missed.load(member.node, &*ingester, context).await?;
        let mut answer = call(ingester).await?;
        let Some(&mut ReadHead { node, ring_digest, .. }) = answer.head() else {
            return Ok(answer);
        };
        check(node)?;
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

impl ReadState {
    fn new(began: Monotonic) -> Self {
        Self {
            began,
            adopted: BTreeSet::new(),
            missed: MissedDeletes::default(),
            uncompared: BTreeMap::new(),
        }
    }

    /// Returns the ingesters that must answer again: they have missed a delete request, or may have rows that a primary
    /// has lost in a restart.
    fn find_outdated(&mut self, heads: &BTreeMap<NodeId, &ReadHead>, now: Monotonic) -> Vec<NodeId> {
        let applied = heads.iter().map(|(node, head)| (*node, &*head.tombstones_applied));
        let mut outdated = self.missed.find(&applied.collect());
        for (primary, head) in heads {
            for Comparison { backup, age } in &head.comparisons {
                if *age <= now.since(self.began)
                    && self.uncompared.entry(*backup).or_default().insert(*primary)
                {
                    outdated.push(*backup);
                }
            }
        }
        outdated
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
        let (mut certain, mut silent, mut joining) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for node in open {
            match view.find(ServiceKind::Ingester, *node).filter(|_| !failures.contains_key(node)) {
                None => certain.insert(*node),
                Some(member)
                    if member.state == MemberState::Unhealthy || self.watchdog.suspects.contains(*node) =>
                {
                    silent.insert(*node)
                }
                // After a restart, it refuses reads until it has compared its logs with the others.
                Some(member) if member.state == MemberState::Joining => joining.insert(*node),
                Some(_) => continue,
            };
        }
        for likely in [silent, joining] {
            let more = &certain | &likely;
            if roster.can_spare(&more) && more.len() < roster.members().count() {
                certain = more;
            }
        }
        certain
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
        match entry.info.zone.as_str() {
            "" => reasons.push(format!("{} ({node}): {reason}", entry.info.name)),
            zone => reasons.push(format!("{} (zone {zone}, {node}): {reason}", entry.info.name)),
        }
    }
    if reasons.is_empty() {
        return unavailable("empty ring: there is no ingester to ask");
    }
    let has_zones = roster.entries().any(|(_, entry)| !entry.info.zone.is_empty());
    let cause = if has_zones { ", so too few zones are complete" } else { "" };
    unavailable(format!("too many unhealthy instances in the ring{cause}: {}", reasons.join("; ")))
}

fn unavailable(text: impl ToString) -> CallError {
    CallError::new(ErrorKind::Unavailable, text.to_string())
}
