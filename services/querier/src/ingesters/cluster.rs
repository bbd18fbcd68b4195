//! Reads from the ingesters of a cluster.
//!
//! A read runs in rounds, usually only one. If an ingester does not answer, the next round asks the others again, after
//! they have adopted its rows. If an answer shows a different roster, the next round asks the nodes that are new in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt;
use futures_util::future::join_all;
use larch_membership::{Member, MemberState, ServiceKind, View};
use larch_proto::{AdoptRequest, Comparison, ReadHead};
use larch_ring::{NodeInfo, Roster, RosterState};
use larch_role::Host;
use larch_rpc::{CallError, Ingester, TenantContext};
use larch_runtime::Env;
use larch_settings::SharedSettings;
use larch_store::{NodeRegistry, RegistryError};
use larch_types::{Monotonic, NodeId};

use super::deletes::MissedDeletes;
use super::response::Response;
use super::watchdog::Watchdog;
use super::{Ingesters, unavailable};

/// Each further round needs a new failure or a new member.
const MAX_ROUNDS: usize = 10;
/// Age of the registry's listing that a read accepts before it fails.
const RECENT_LISTING: Duration = Duration::from_secs(1);
/// A read that lacks ingesters fails anyway, unless the registry has changed. So it does not wait long for the store.
const LOOK_TIMEOUT: Duration = Duration::from_secs(2);
const STORE: &str = "the object store";

pub(super) struct Cluster {
    env: Env,
    settings: Arc<SharedSettings>,
    registry: NodeRegistry,
    watchdog: Arc<Watchdog>,
}

/// One read over all its rounds.
pub(super) struct ClusterRead<'a> {
    ingesters: &'a Ingesters,
    cluster: &'a Cluster,
    context: &'a TenantContext,
    began: Monotonic,
    failures: BTreeMap<NodeId, CallError>,
    /// All nodes that have answered have adopted the rows of these.
    adopted: BTreeSet<NodeId>,
    missed: MissedDeletes,
    /// Primaries that answer, by the backup that must adopt their rows all the same.
    uncompared: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl<'a> ClusterRead<'a> {
    pub(super) async fn begin(
        ingesters: &'a Ingesters,
        cluster: &'a Cluster,
        context: &'a TenantContext,
    ) -> Result<Self, CallError> {
        let refresh = cluster.registry.refresh_for_query().map_err(unavailable);
        context.call.deadline.wait_for(STORE, refresh).await?;
        Ok(Self {
            ingesters,
            cluster,
            context,
            began: cluster.env.clock.monotonic(),
            failures: BTreeMap::new(),
            adopted: BTreeSet::new(),
            missed: MissedDeletes::default(),
            uncompared: BTreeMap::new(),
        })
    }

    pub(super) async fn run<T: Response, F>(
        mut self,
        call: &impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<BTreeMap<NodeId, T>, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let mut answers = BTreeMap::<NodeId, T>::new();
        for _ in 0..MAX_ROUNDS {
            let view = self.ingesters.members.view();
            let registered = self.cluster.registry.view();
            let roster = self.cluster.add_unregistered(registered.roster.clone(), &view);
            let open: BTreeSet<NodeId> =
                roster.members().filter(|node| !answers.contains_key(node)).collect();
            let missing = self.choose_missing(&roster, &view, &open);
            if !can_do_without(&roster, &missing) {
                let changes =
                    tokio::time::timeout(LOOK_TIMEOUT, self.cluster.look_for_changes(&missing)).await;
                if matches!(changes, Ok(Ok(now)) if now != registered.roster) {
                    continue;
                }
                return Err(self.too_few(&roster, &missing));
            }
            if !missing.is_subset(&self.adopted) {
                // These answers were given before their ingesters adopted the missing rows.
                answers.clear();
            }
            self.adopted = missing;
            let to_ask: Vec<&Member> = roster
                .members()
                .filter(|node| !answers.contains_key(node) && !self.adopted.contains(node))
                .filter_map(|node| view.find(ServiceKind::Ingester, node))
                .collect();
            if to_ask.is_empty() {
                if let Some(head) = answers.values_mut().find_map(Response::head) {
                    head.handed_over.extend(registered.uploads(&self.context.tenant).cloned());
                }
                return Ok(answers);
            }
            answers.extend(self.ask_all(&to_ask, call).await?);
            let heads = answers.iter_mut().filter_map(|(node, answer)| Some((*node, &*answer.head()?)));
            for node in self.find_outdated(&heads.collect()) {
                answers.remove(&node);
            }
        }
        Err(unavailable("the ring of ingesters changes too fast"))
    }

    /// Chooses the nodes that a round does without: those that cannot answer and, if possible, those that would
    /// probably keep it waiting.
    fn choose_missing(&self, roster: &Roster, view: &View, open: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        let mut certain = BTreeSet::new();
        let mut silent = BTreeSet::new();
        let mut joining = BTreeSet::new();
        for node in open {
            match view.find(ServiceKind::Ingester, *node).filter(|_| !self.failures.contains_key(node)) {
                None => certain.insert(*node),
                Some(member)
                    if member.state == MemberState::Unhealthy
                        || self.cluster.watchdog.suspects.contains(*node) =>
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
            if can_do_without(roster, &more) {
                certain = more;
            }
        }
        certain
    }

    /// Returns the answers of one round. Records the failures that another round can work around.
    async fn ask_all<T: Response, F>(
        &mut self,
        members: &[&Member],
        call: &impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<Vec<(NodeId, T)>, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let watchdog = &self.cluster.watchdog;
        let mut calls = Vec::with_capacity(members.len());
        for member in members {
            calls.push(watchdog.watch(member, self.ask_one(member, call)));
        }
        let results = join_all(calls).await;
        let mut answers = Vec::with_capacity(members.len());
        for (result, member) in results.into_iter().zip(members) {
            match result {
                Ok(answer) => answers.push((member.node, answer.watched(watchdog, member))),
                Err(error) if error.kind().http() < 500 || self.context.call.deadline.has_passed() => {
                    return Err(error);
                }
                Err(error) => drop(self.failures.insert(member.node, error)),
            }
        }
        Ok(answers)
    }

    /// Afterwards, the registry knows all members that the ingester knew when it answered.
    async fn ask_one<T: Response, F>(
        &self,
        member: &Member,
        call: &impl Fn(Arc<dyn Ingester>) -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let context = self.context;
        let replica = self.ingesters.transport.replica(&member.address);
        let uncompared = self.uncompared.get(&member.node).into_iter().flatten();
        let request = AdoptRequest { missing: self.adopted.iter().chain(uncompared).copied().collect() };
        // The adoption must finish before the read, and each read asks again: a primary that only this querier cannot
        // reach goes on taking rows.
        if !request.missing.is_empty() {
            check_node(member, replica.adopt(context.clone(), request).await.map_err(unavailable)?.node)?;
        }
        let ingester = self.ingesters.transport.ingester(&member.address);
        self.missed.load(member.node, &*ingester, context).await?;
        let mut answer = call(ingester).await?;
        let Some(&mut ReadHead { node, ring_digest, .. }) = answer.head() else {
            return Ok(answer);
        };
        check_node(member, node)?;
        let known = self.cluster.registry.view();
        if ring_digest.0 != known.roster.digest() {
            let status = replica.exchange(context.call.clone(), known.roster.clone()).await?;
            check_node(member, status.node)?;
            let learn = self.cluster.registry.learn(status.roster).map_err(unavailable);
            context.call.deadline.wait_for(STORE, learn).await?;
        }
        Ok(answer)
    }

    /// Returns the ingesters that must answer again: they have missed a delete request, or may have rows that a primary
    /// has lost in a restart.
    fn find_outdated(&mut self, heads: &BTreeMap<NodeId, &ReadHead>) -> Vec<NodeId> {
        let elapsed = self.cluster.env.clock.monotonic().since(self.began);
        let applied = heads.iter().map(|(node, head)| (*node, &*head.deletes_applied));
        let mut outdated = self.missed.find(&applied.collect());
        for (primary, head) in heads {
            for Comparison { backup, age } in &head.comparisons {
                if *age <= elapsed && self.uncompared.entry(*backup).or_default().insert(*primary) {
                    outdated.push(*backup);
                }
            }
        }
        outdated
    }

    fn too_few(&self, roster: &Roster, missing: &BTreeSet<NodeId>) -> CallError {
        let mut reasons = Vec::new();
        for (node, entry) in roster.entries().filter(|(node, _)| missing.contains(node)) {
            let reason = self.failures.get(&node).map_or("not running", CallError::text);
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
}

impl Cluster {
    pub(super) fn new(host: &Host) -> Self {
        Self {
            env: host.env.clone(),
            settings: Arc::clone(&host.settings),
            registry: NodeRegistry::new(host.store.clone(), host.env.clone()),
            watchdog: Arc::new(Watchdog::new(host.env.clone(), Arc::clone(&host.transport))),
        }
    }

    /// Adds ingesters that only gossip knows so far. A listing of the registry may lag.
    fn add_unregistered(&self, mut roster: Roster, view: &View) -> Roster {
        for member in view.active(ServiceKind::Ingester) {
            let name = member.process.name.clone();
            let zone = self.settings.zone_of(&member.process).to_owned();
            let info = NodeInfo { name, zone, replication_factor: self.settings.common.replication_factor };
            roster.add(member.node, RosterState::Introduced, &info);
        }
        roster
    }

    /// The missing nodes may have left, and new ones may have joined.
    async fn look_for_changes(&self, missing: &BTreeSet<NodeId>) -> Result<Roster, RegistryError> {
        self.registry.refresh(RECENT_LISTING).await?;
        self.registry.look_up(missing).await?;
        Ok(self.registry.view().roster.clone())
    }
}

/// Whether the other members have all rows of these.
fn can_do_without(roster: &Roster, missing: &BTreeSet<NodeId>) -> bool {
    roster.can_spare(missing) && missing.len() < roster.members().count()
}

fn check_node(member: &Member, node: NodeId) -> Result<(), CallError> {
    if node == member.node {
        return Ok(());
    }
    Err(unavailable(format!("another ingester runs at {} now", member.address)))
}
