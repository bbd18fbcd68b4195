//! Compactors share the days of a large tenant, and its delete requests still cover all days.

use larch_store::NewDelete;
use larch_testkit::soak;
use larch_types::DeleteRequestId;

use super::*;

const DAYS: usize = 4;

/// Two compactors, each with its own list of members, and a tenant with two segments on each day.
struct Pair {
    /// Owns the tenant while both know each other.
    owner: Compactor,
    helper: Compactor,
    kept: BTreeSet<TestRow>,
}

impl Pair {
    async fn start(world: &World, large_tenant: ByteSize) -> Self {
        let [mut owner, mut helper] = [(); 2].map(|()| compactor(world, false, &Members::default()));
        let nodes = [owner.context.node, helper.context.node];
        for one in [&mut owner, &mut helper] {
            one.context.large_tenant = large_tenant;
            one.context.limits =
                TenantLimits::new(LimitsSettings::default(), Default::default()).with_retention(true);
            one.compact = CompactJob::new(one.context.clone());
            for node in nodes {
                one.set_member(node, true);
            }
        }
        if !owner.context.owns(&tenant()) {
            std::mem::swap(&mut owner, &mut helper);
        }
        let mut kept = BTreeSet::new();
        for number in 0..2 * DAYS as i64 {
            let time = world.env.clock.now().minus(Span::from_days(2 + number / 2)).nanos() + number;
            owner.announce(&[(0, time, "keep".to_owned()), (0, time, "drop".to_owned())]).await.unwrap();
            kept.insert((0, time, "keep".to_owned()));
        }
        Self { owner, helper, kept }
    }

    async fn delete(&self) -> DeleteRequestId {
        let CompactContext { env, deletes, .. } = &self.owner.context;
        let id = env.new_delete_request_id();
        let end = env.clock.now();
        let query = r#"{app="a"} |= "drop""#;
        let new =
            NewDelete { query: query.to_owned(), start: end.minus(Span::from_days(10)), end, created: end };
        deletes.create(&tenant(), id, new).await.unwrap();
        id
    }
}

impl Compactor {
    fn set_member(&self, node: NodeId, is_member: bool) {
        if is_member {
            self.context.members.join(ServiceKind::Compactor, node, "compactor:1".parse().unwrap());
        } else {
            self.context.members.leave(ServiceKind::Compactor, node);
        }
    }

    /// Works until the request is processed, for ten days at most.
    async fn processes(&mut self, id: DeleteRequestId) -> bool {
        for _ in 0..30 {
            self.sweep().await;
            self.compact().await;
            if self.context.deletes.report(&tenant(), id).await.unwrap().is_some() {
                return true;
            }
            self.context.env.sleep(8 * HOUR).await;
        }
        false
    }
}

#[test]
fn compactors_share_only_large_tenants() {
    let any_size = ByteSize::bytes(0);
    for (large_tenant, days_of_helper) in [(LARGE_TENANT, 0), (any_size, DAYS / 2)] {
        run(1, async |world: World| {
            let Pair { mut owner, mut helper, .. } = Pair::start(&world, large_tenant).await;
            owner.compact().await;
            assert_eq!(owner.live_segments(&tenant()).await, DAYS + days_of_helper);
            helper.compact().await;
            assert_eq!(owner.live_segments(&tenant()).await, DAYS);
            assert_eq!(owner.stored().await.unwrap().into_values().collect::<Vec<u32>>(), [1; 4 * DAYS]);
        });
    }
}

#[test]
fn the_owner_applies_a_request_to_the_days_of_an_idle_helper() {
    run(1, async |world: World| {
        let mut pair = Pair::start(&world, ByteSize::bytes(0)).await;
        let id = pair.delete().await;
        assert!(pair.owner.processes(id).await);
        assert_eq!(pair.owner.rows_in_any_object().await, pair.kept);
    });
}

#[test]
fn a_helper_processes_a_request_only_after_it_has_taken_over() {
    run(1, async |world: World| {
        let mut pair = Pair::start(&world, ByteSize::bytes(0)).await;
        // Afterwards, no merge can remove the rows.
        pair.owner.compact().await;
        pair.helper.compact().await;
        let id = pair.delete().await;
        assert!(!pair.helper.processes(id).await);
        pair.helper.set_member(pair.owner.context.node, false);
        assert!(pair.helper.processes(id).await);
        assert_eq!(pair.helper.rows_in_any_object().await, pair.kept);
    });
}

#[test]
fn compactors_that_disagree_neither_lose_rows_nor_keep_deleted_ones() {
    for seed in soak::seeds(4, 200) {
        run(seed, async |world: World| {
            let mut pair = Pair::start(&world, ByteSize::bytes(0)).await;
            let id = pair.delete().await;
            let random = &world.env.random;
            let Pair { owner, helper, kept } = &mut pair;
            for _ in 0..6 {
                owner.set_member(helper.context.node, random.below(2) == 0);
                helper.set_member(owner.context.node, random.below(2) == 0);
                // Both may die in the middle of their rounds.
                let both = Box::pin(futures_util::future::join(owner.compact(), helper.compact()));
                drop(tokio::time::timeout(Duration::from_millis(random.below(600)), both).await);
                let stored = owner.stored().await.unwrap();
                assert!(kept.iter().all(|row| stored.contains_key(row)), "seed {seed}");
                world.env.sleep(HOUR).await;
            }
            owner.set_member(helper.context.node, true);
            helper.set_member(owner.context.node, true);
            assert!(owner.processes(id).await, "seed {seed}");
            assert_eq!(owner.rows_in_any_object().await, *kept, "seed {seed}");
            helper.compact().await;
            let stored = owner.stored().await.unwrap();
            assert!(
                stored.keys().eq(kept.iter()) && stored.values().all(|copies| *copies == 1),
                "seed {seed}"
            );
        });
    }
}
