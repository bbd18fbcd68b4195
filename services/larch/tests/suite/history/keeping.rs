//! Compactors as separate processes, and checks of the store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use larch_role::Host;
use larch_runtime::{Env, Scope};
use larch_store::{FactKind, list_partition};
use larch_testkit::sim::{SimClock, World};
use larch_types::{SegmentId, Span, TenantId, Timestamp};

use super::querying::host_on;

/// Number of unfolded catalog objects above which readers write a snapshot.
const MOST_FACTS: usize = 64;

/// Two compactors that do not know each other, so that both work for all tenants.
pub(crate) struct Keeper {
    host: Host,
    clock: Arc<SimClock>,
    /// Difference between its clock and the store's.
    off: Span,
    _scope: Scope,
    /// The second compactor has a correct clock, and crashes.
    rival: (Env, Scope),
}

/// Contents of the store for some tenants.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Census {
    /// Rows in live segments, including duplicates.
    pub(crate) rows: u64,
    pub(crate) segments: usize,
    /// Segment objects that are not live.
    pub(crate) orphans: usize,
}

impl Keeper {
    pub(crate) async fn start(world: &World) -> Self {
        let (env, clock) = world.another_machine();
        let host = host_on(world, &env);
        let rival = world.another_machine().0;
        let scope = start_compactor(&host).await;
        let rival_scope = start_compactor(&host_on(world, &rival)).await;
        Self { host, clock, off: Span::ZERO, _scope: scope, rival: (rival, rival_scope) }
    }

    /// Restarts the second compactor, and kills it again at a random step of its first round.
    pub(crate) async fn crash(&mut self, world: &World) {
        let (env, scope) = &mut self.rival;
        drop(scope.close(Duration::ZERO).await);
        let dying = start_compactor(&host_on(world, env)).await;
        env.sleep(larch_compactor::CompactorSettings::default().compaction_interval.to_std()).await;
        let last_call = world.fuse.calls() + 1 + env.random.below(60);
        let enough = async {
            while world.fuse.calls() < last_call {
                env.sleep(Duration::from_millis(10)).await;
            }
        };
        // The round starts with a jitter of a minute, and may need fewer requests.
        tokio::time::timeout(Duration::from_secs(61), enough).await.unwrap_or_default();
        drop(dying.close(Duration::ZERO).await);
        *scope = start_compactor(&host_on(world, env)).await;
    }

    /// Stops the second compactor for good. Idle rounds take most of the time of a history.
    pub(crate) fn stop_rival(&self) {
        self.rival.1.cancel();
    }

    /// The time of the store.
    pub(crate) fn true_time(&self) -> Timestamp {
        self.rival.0.clock.now()
    }

    /// Sets the clock difference. The compactor must not delete anything if it exceeds a few minutes.
    pub(crate) fn set_clock_off(&mut self, off: Span) {
        self.clock.step(Span::from_nanos(off.nanos() - self.off.nanos()));
        self.off = off;
    }

    /// Counts objects and checks that every live segment exists and that long catalogs have snapshots.
    pub(crate) async fn count(&self, tenants: &[TenantId]) -> Census {
        let mut census = Census::default();
        for tenant in tenants {
            for partition in self.host.catalog.partitions(tenant).await.expect("a store that answers") {
                let found =
                    list_partition(&self.host.store, tenant, partition).await.expect("a store that answers");
                let view = self.host.catalog.view(tenant, partition, Duration::ZERO).await;
                let view = view.expect("a store that answers");
                let mut live: BTreeSet<SegmentId> = BTreeSet::new();
                for entry in view.segments() {
                    census.rows += entry.rows;
                    census.segments += 1;
                    live.insert(entry.id);
                    let is_there = match entry.embedded {
                        Some(place) => found.facts.keys().any(|fact| fact.id.as_u128() == place.add_id),
                        None => found.segments.contains_key(&entry.id),
                    };
                    assert!(is_there, "{tenant} {partition}: segment {} is live and not there", entry.id);
                }
                census.orphans += found.segments.keys().filter(|id| !live.contains(id)).count();
                let of = |kind: FactKind| found.facts.keys().filter(|fact| fact.kind == kind).count();
                assert!(
                    of(FactKind::Add) <= MOST_FACTS || of(FactKind::Snap) > 0,
                    "{tenant} {partition}: {} adds, and nobody has folded them",
                    of(FactKind::Add)
                );
            }
        }
        census
    }
}

async fn start_compactor(host: &Host) -> Scope {
    let scope = Scope::default();
    for module in &larch_compactor::role().build(host).expect("a compactor").modules {
        module.start(&scope).await.expect("the compactor starts");
    }
    scope
}
