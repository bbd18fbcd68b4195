//! One tenant does not hold up the others, and requests that cannot be applied do no harm.

use futures_util::FutureExt;
use larch_runtime::Compute;
use larch_store::{DeleteState, NewDelete};
use larch_testkit::soak;
use larch_types::DeleteRequestId;

use super::*;
use crate::metrics::VerifyMetrics;
use crate::verify::{Verifier, VerifyOptions};

impl Compactor {
    async fn delete(&self, tenant: &TenantId, query: &str) -> DeleteRequestId {
        let id = self.context.env.new_delete_request_id();
        let end = self.context.env.clock.now();
        let new =
            NewDelete { query: query.to_owned(), start: end.minus(Span::from_hours(1)), end, created: end };
        self.context.deletes.create(tenant, id, new).await.unwrap();
        id
    }

    /// Announces the lines `keep` and `drop` of a minute ago.
    async fn two_lines(&self, tenant: &TenantId) {
        let time = self.context.env.clock.now().minus(Span::from_mins(1)).nanos();
        self.announce_for(tenant, &[(0, time, "keep".to_owned()), (0, time, "drop".to_owned())])
            .await
            .unwrap();
    }

    async fn lines(&self) -> Vec<String> {
        self.stored().await.unwrap().into_keys().map(|(_, _, line)| line).collect()
    }

    /// Gives a tenant one segment on each of many days.
    async fn many_days(&self, tenant: &TenantId, days: i64) {
        for day in 0..days {
            let time = self.context.env.clock.now().minus(Span::from_days(day)).nanos();
            self.announce_for(tenant, &[(0, time, "line".to_owned())]).await.unwrap();
        }
    }
}

/// A restore has stored these requests.
#[test]
fn requests_that_cannot_be_compiled_are_set_aside() {
    run(1, async |world: World| {
        let mut one = compactor(&world, false, &Members::default());
        one.two_lines(&tenant()).await;
        let invalid = one.delete(&tenant(), r#"{app="a"} |~ "(""#).await;
        let valid = one.delete(&tenant(), r#"{app="a"} |= "drop""#).await;
        for _ in 0..54 {
            one.sweep().await;
            one.compact().await;
            world.env.sleep(4 * HOUR).await;
        }
        let requests = one.context.deletes.of(&tenant(), Duration::ZERO).await.unwrap();
        let state = |id| requests.iter().find(|request| request.id == id).unwrap().state;
        assert_eq!((state(invalid), state(valid)), (DeleteState::Received, DeleteState::Finished));
        assert_eq!(one.lines().await, ["keep"]);
        assert_eq!(one.metric("larch_compactor_failures_total{reason=\"delete_request\"}"), 54);
        assert_eq!(one.metric("loki_compactor_pending_delete_requests_count"), 1);
    });
}

#[test]
fn a_tenant_with_many_requests_uses_the_slow_lane() {
    run(1, async |world: World| {
        let mut one = compactor(&world, false, &Members::default());
        one.two_lines(&tenant()).await;
        for _ in 0..101 {
            one.delete(&tenant(), r#"{app="a"} |= "drop""#).await;
        }
        one.compact().await;
        assert_eq!(one.lines().await, ["drop", "keep"]);
        assert_eq!(one.metric("loki_compactor_pending_delete_requests_count"), 101);
        one.compact = CompactJob::new(CompactContext { lane: Lane::Slow, ..one.context.clone() });
        one.compact().await;
        assert_eq!(one.lines().await, ["keep"]);
        world.env.sleep(24 * HOUR).await;
        one.compact().await;
        assert!(!one.context.slow_tenants.has(&tenant()));
    });
}

#[test]
fn a_tenant_whose_requests_compile_slowly_uses_the_slow_lane() {
    run(1, async |world: World| {
        let mut one = compactor(&world, false, &Members::default());
        let mut env = one.context.env.clone();
        env.compute = Compute::Threads;
        let deletes = Deletes::new(one.context.store.clone(), env);
        one.context.deletes = deletes.clone();
        one.compact = CompactJob::new(one.context.clone());
        one.two_lines(&tenant()).await;
        one.delete(&tenant(), r#"{app="a"} |= "drop""#).await;
        // A compilation that nobody polls never ends, and all others of its tenant wait for it.
        let endless = loop {
            let deletes = deletes.clone();
            let id = world.env.new_delete_request_id();
            let mut compiling =
                Box::pin(async move { deletes.filters(&tenant(), &[(id, r#"{a="b"}"#)]).await });
            if compiling.as_mut().now_or_never().is_none() {
                break compiling;
            }
        };
        tokio::time::timeout(HOUR, Box::pin(one.compact())).await.unwrap();
        assert!(one.context.slow_tenants.has(&tenant()));
        drop(endless);
        one.compact = CompactJob::new(CompactContext { lane: Lane::Slow, ..one.context.clone() });
        one.compact().await;
        assert_eq!(one.lines().await, ["keep"]);
    });
}

#[test]
fn groups_of_requests_take_turns_and_their_tenant_sits_out() {
    run(1, async |world: World| {
        let mut one = compactor(&world, false, &Members::default());
        one.two_lines(&tenant()).await;
        let mut ids = Vec::new();
        for text in ["a", "b", "c", "drop"] {
            ids.push(one.delete(&tenant(), &format!(r#"{{app="a"}} |= "{text}""#)).await);
            world.env.sleep(Duration::from_secs(1)).await;
        }
        let slow = one.context.slow_tenants.clone();
        let now = world.env.clock.monotonic();
        slow.add(&tenant(), now);
        slow.add(&"other".parse().unwrap(), now);
        slow.split(&tenant(), &ids, HOUR, now);
        slow.split(&tenant(), &ids[2..], HOUR, now);
        let turns: Vec<bool> = ids.iter().map(|id| slow.has_turn(&tenant(), *id)).collect();
        assert_eq!(turns, [true, true, false, false]);
        one.compact = CompactJob::new(CompactContext { lane: Lane::Slow, ..one.context.clone() });
        world.env.sleep(5 * HOUR).await;
        one.compact().await;
        assert_eq!(one.lines().await, ["drop", "keep"]);
        world.env.sleep(2 * HOUR).await;
        one.compact().await;
        assert_eq!(one.lines().await, ["keep"]);
        let requests = one.context.deletes.of(&tenant(), Duration::ZERO).await.unwrap();
        assert!(requests.iter().all(|request| request.state == DeleteState::Started));
    });
}

#[test]
fn the_sweep_of_a_large_tenant_lets_others_pass() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        one.many_days(&"a".parse().unwrap(), 300).await;
        one.many_days(&tenant(), 1).await;
        let examined = |one: &Compactor| one.metric("larch_compactor_sweep_examined_partitions_total");
        for _ in 0..2 {
            one.sweeper.run_once(world.env.clock.now()).await;
        }
        // Only days whose segment is not embedded have work, which is about half of them.
        assert!(examined(&one) <= 101, "a hundred days of the first tenant, and the day of the second");
        one.sweep().await;
        assert!(examined(&one) > 120, "the first tenant gets another turn");
    });
}

#[test]
fn the_verification_of_a_large_tenant_lets_others_pass() {
    for seed in soak::seeds(1, 4) {
        run(seed, async |world: World| {
            let one = compactor(&world, true, &Members::default());
            for large in ["a", "b", "u"] {
                one.many_days(&large.parse().unwrap(), 15).await;
            }
            one.many_days(&tenant(), 1).await;
            for (partition, found) in list_tenant(&one.context.store, &tenant()).await.unwrap().partitions {
                let key = Key::fact(&tenant(), partition, *found.facts.keys().next().unwrap());
                one.context.store.put(&key, Bytes::from_static(b"damaged")).await.unwrap();
            }
            // Each day takes four seconds, after a first pause of five minutes.
            let metrics = VerifyMetrics::new(&one.registry);
            let options = VerifyOptions { bytes_per_second: 256 << 10, interval: 12 * HOUR, metrics };
            let verifier = Box::pin(Verifier::new(one.context.clone(), options).run());
            tokio::time::timeout(Duration::from_secs(330), verifier).await.unwrap_err();
            assert_eq!(one.metric("larch_compactor_damaged_objects"), 1, "seed {seed}");
        });
    }
}
