//! Keeps a process without an ingester from answering out of another store than the one that the ingesters write to.
//!
//! Such a process has no disk on which it could notice a change of its settings. So it compares the location of its store
//! with those that ingesters publish by gossip:
//!
//! | location of an ingester | reaction |
//! |---|---|
//! | the same, or none because its store is in memory | none, so an outage or a restored bucket changes nothing |
//! | another, but the own store has the ingester's registration | none: it is another address of the store, or a copy |
//! | any other | holds the store, so that queries and `/ready` fail |
//!
//! With access control, every role reads keys from the store, and another store would turn valid keys into 401. So the
//! store is held from the start until the first comparison.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_membership::{Member, MemberState, Members, ServiceKind};
use larch_role::Host;
use larch_runtime::{Env, Module, Scope, StartError};
use larch_store::{NodeRecord, NodeRegistry, Store};
use larch_telemetry::Throttle;
use larch_types::NodeId;
use tracing::error;

/// Roles that use the store. The others may have no settings for it.
const STORE_USERS: [ServiceKind; 4] =
    [ServiceKind::Querier, ServiceKind::Planner, ServiceKind::Compactor, ServiceKind::Ruler];

/// Rounds of gossip after which a process is ready without an active ingester: twice what news takes to spread.
const ROUNDS_TO_LISTEN: u32 = 10;

/// Short, because queries fail until a check succeeds.
const CHECK_EVERY: Duration = Duration::from_secs(1);

const LOG_EVERY: Duration = Duration::from_mins(1);

#[derive(Clone)]
pub(crate) struct StoreMatch {
    env: Env,
    members: Members,
    /// The client of the roles.
    store: Store,
    listen_time: Duration,
    /// Readiness waits for the first comparison, because a rollout goes on after one successful probe.
    is_listening: Arc<AtomicBool>,
    has_access: bool,
}

impl StoreMatch {
    /// `None` if the process has no seeds, runs an ingester, or does not use the store.
    pub(crate) fn new(host: &Host, roles: &[&str]) -> Option<Self> {
        let has_access = host.settings.has_access;
        let runs = |kind: ServiceKind| roles.contains(&kind.role());
        let uses_store = has_access || STORE_USERS.into_iter().any(runs);
        let applies = host.settings.has_seeds() && !runs(ServiceKind::Ingester) && uses_store;
        if applies && has_access {
            host.store.hold("waiting a few seconds for gossip from the ingesters".to_owned());
            // Gossip needs the notes in the registry.
            host.store.release_registry();
        }
        applies.then(|| Self {
            env: host.env.clone(),
            members: host.members.clone(),
            store: host.store.clone(),
            listen_time: host.settings.memberlist.gossip_interval.to_std() * ROUNDS_TO_LISTEN,
            is_listening: Arc::new(AtomicBool::new(true)),
            has_access,
        })
    }

    async fn watch(&self) {
        let registry = NodeRegistry::new(self.store.detached(), self.env.clone());
        let mut views = self.members.watch();
        let throttle = Throttle::new(1, LOG_EVERY);
        let listen_until = self.env.clock.monotonic().plus(self.listen_time);
        let mut accepted = BTreeSet::from([String::new(), self.members.own_process().store.clone()]);
        let mut suspects = BTreeSet::<NodeId>::new();
        loop {
            let view = Arc::clone(&views.borrow_and_update());
            // An ingester in another state may never have joined, so its wrong settings must not stop any query. A
            // suspect remains one in every state, because queriers still ask it.
            let counts = |member: &Member| {
                matches!(member.state, MemberState::Active | MemberState::Stalled)
                    || suspects.contains(&member.node)
            };
            let foreign: Vec<&Member> = view
                .of(ServiceKind::Ingester)
                .filter(|member| counts(member) && !accepted.contains(&member.process.store))
                .collect();
            suspects = foreign.iter().map(|member| member.node).collect();
            let has_listened = !self.is_listening.load(Ordering::Relaxed)
                || view.active(ServiceKind::Ingester).count() > 0
                || self.env.clock.monotonic() >= listen_until;
            if let Some(ingester) = foreign.first() {
                let Err(reason) = self.compare(&registry, ingester).await else {
                    accepted.insert(ingester.process.store.clone());
                    continue;
                };
                if throttle.admit(self.env.clock.monotonic()).is_some() {
                    error!("{reason}");
                }
                self.store.hold(reason);
            } else if has_listened || !self.has_access {
                self.store.release();
            }
            if has_listened {
                self.is_listening.store(false, Ordering::Relaxed);
            }
            drop(tokio::time::timeout(CHECK_EVERY, views.changed()).await);
        }
    }

    /// Holds the store, and checks that it has the registration of the ingester. The error is the text to show.
    async fn compare(&self, registry: &NodeRegistry, ingester: &Member) -> Result<(), String> {
        let name = &ingester.process.name;
        let theirs = &ingester.process.store;
        let own = &self.members.own_process().store;
        let difference = format!("the ingester {name} writes to {theirs}, but this process uses {own}");
        if self.store.hold_reason().is_none() {
            self.store.hold(format!("{difference}: checking whether both are the same store"));
        }
        match registry.read(NodeRecord::Registered(ingester.node)).await {
            Ok(Some(_)) => Ok(()),
            Ok(None) => Err(format!(
                "{difference}, which is another store: give all processes the same storage settings"
            )),
            Err(error) => Err(format!("{difference}, which cannot be checked: {error}")),
        }
    }
}

impl Module for StoreMatch {
    fn name(&self) -> &'static str {
        "store-match"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async move {
            let module = self.clone();
            let stop = scope.clone();
            scope.spawn("store-match", async move {
                stop.until_cancelled(Box::pin(module.watch())).await;
            });
            Ok(())
        })
    }

    fn unready(&self) -> Option<String> {
        // The flag is cleared after a hold begins, so it is read first.
        let is_listening = self.is_listening.load(Ordering::Relaxed);
        match self.store.hold_reason() {
            Some(reason) => Some(format!("Store not ready: {reason}")),
            None => is_listening.then(|| "Waiting a few seconds for gossip from the ingesters".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use larch_membership::ProcessInfo;
    use larch_store::{Backing, StoreOptions};
    use larch_telemetry::Registry;
    use larch_testkit::sim::run;

    use super::*;

    fn process(store: &str) -> ProcessInfo {
        ProcessInfo { store: store.to_owned(), ..ProcessInfo::default() }
    }

    #[test]
    fn only_an_ingester_that_has_joined_another_store_causes_a_hold() {
        run(1, async |world| {
            let backing = Backing::other(Arc::new(world.store.clone()));
            let check = StoreMatch {
                env: world.env.clone(),
                members: Members::of_process(process("s3://own")),
                store: Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default()),
                listen_time: Duration::from_secs(10),
                is_listening: Arc::new(AtomicBool::new(true)),
                has_access: false,
            };
            let scope = Scope::default();
            check.start(&scope).await.unwrap();
            assert!(check.unready().unwrap().contains("gossip"));
            for (store, state, is_ready) in [
                ("s3://other", MemberState::Joining, true),
                ("s3://other", MemberState::Leaving, true),
                ("", MemberState::Active, true),
                ("s3://other", MemberState::Active, false),
                ("s3://other", MemberState::Leaving, false),
                ("s3://own", MemberState::Active, true),
            ] {
                let node = NodeId::from_u128(1);
                let address = "a:1".parse().unwrap();
                let process = Arc::new(process(store));
                check.members.set_others(vec![Member {
                    kind: ServiceKind::Ingester,
                    node,
                    address,
                    state,
                    process,
                }]);
                world.env.sleep(Duration::from_secs(15)).await;
                assert_eq!(check.unready().is_none(), is_ready, "{store} {state:?}");
            }
            scope.close(Duration::from_secs(1)).await.unwrap();
        });
    }

    #[test]
    fn with_access_control_the_store_stays_held_until_the_first_comparison() {
        run(1, async |world| {
            let backing = Backing::other(Arc::new(world.store.clone()));
            let check = StoreMatch {
                env: world.env.clone(),
                members: Members::of_process(process("s3://own")),
                store: Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default()),
                listen_time: Duration::from_secs(10),
                is_listening: Arc::new(AtomicBool::new(true)),
                has_access: true,
            };
            check.store.hold("starting".to_owned());
            let scope = Scope::default();
            check.start(&scope).await.unwrap();
            for is_held in [true, false] {
                world.env.sleep(Duration::from_secs(6)).await;
                assert_eq!(check.store.hold_reason().is_some(), is_held);
            }
            scope.close(Duration::from_secs(1)).await.unwrap();
        });
    }
}
