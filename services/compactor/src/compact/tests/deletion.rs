//! Delete requests remove their rows from all objects, and their reports tell the truth.

use larch_proto::NodeReport;
use larch_ring::{NodeInfo, RosterState};
use larch_store::{DeleteReport, FactKind, FactName, NewDelete, NodeRecord, NodeRegistry};
use larch_types::DeleteRequestId;

use super::*;

/// Six segments and a request that matches rows in five of them.
struct Deletion {
    one: Compactor,
    id: DeleteRequestId,
    all: BTreeSet<TestRow>,
    kept: BTreeSet<TestRow>,
}

impl Deletion {
    async fn start(world: &World) -> Self {
        let one = compactor(world, false, &Members::default());
        let start = world.env.clock.now();
        let mut all = BTreeSet::new();
        for batch in 0..6 {
            let row = |number: i64| {
                let time = start.nanos() + (batch * 40 + number) * 1_000_000;
                (2 * (number % 2) as usize, time, format!("user-4{} batch {batch}", number % 5))
            };
            let rows: Vec<TestRow> = (0..40).map(row).collect();
            one.announce(&rows).await.unwrap();
            all.extend(rows);
        }
        let id = world.env.new_delete_request_id();
        let end = start.plus(Span::from_millis(200));
        let query = r#"{pod="0"} |= "user-42""#.to_owned();
        one.context
            .deletes
            .create(&tenant(), id, NewDelete { query, start, end, created: start })
            .await
            .unwrap();
        let mut kept = all.clone();
        kept.retain(|row| !(row.0 == 0 && row.2.contains("user-42") && row.1 < end.nanos()));
        Self { one, id, all, kept }
    }

    /// Works until the request is finished, for four days at most.
    async fn report(&mut self) -> Option<DeleteReport> {
        for _ in 0..24 {
            self.one.sweep().await;
            self.one.compact().await;
            if let Some(report) = self.one.context.deletes.report(&tenant(), self.id).await.unwrap() {
                return Some(report);
            }
            self.one.context.env.sleep(4 * HOUR).await;
        }
        None
    }
}

/// The compactor dies between any two requests to the store, which take 5 ms each.
#[test]
fn deleted_lines_leave_no_trace() {
    for crash in (0..200).step_by(4) {
        run(crash, async |world: World| {
            let mut test = Deletion::start(&world).await;
            drop(tokio::time::timeout(Duration::from_millis(crash), test.one.compact()).await);
            test.one = compactor(&world, false, &Members::default());
            let report = test.report().await.unwrap();
            assert_eq!((report.segments_rewritten, report.rows_removed), (5, 20), "crash after {crash} ms");
            assert_eq!(test.one.rows_in_any_object().await, test.kept, "crash after {crash} ms");
            // A matching row that arrives late is removed, too.
            let late = test.all.difference(&test.kept).next().unwrap().clone();
            test.one.announce(&[late]).await.unwrap();
            test.one.compact().await;
            assert!(test.one.stored().await.unwrap().keys().eq(&test.kept));
        });
    }
}

#[test]
fn the_report_waits_for_orphans() {
    run(1, async |world: World| {
        let mut test = Deletion::start(&world).await;
        let (_, bytes) = first_object(&test).await;
        let orphan = Key::segment(&tenant(), today(&test), world.env.new_segment_id());
        test.one.context.store.put(&orphan, bytes).await.unwrap();
        assert!(test.report().await.is_some());
        assert_eq!(test.one.rows_in_any_object().await, test.kept);
    });
}

#[test]
fn the_report_comes_if_an_orphan_becomes_live() {
    run(1, async |world: World| {
        let mut test = Deletion::start(&world).await;
        let CompactContext { store, catalog, deletes, env, .. } = test.one.context.clone();
        // The sweeper keeps it, because its day has no catalog.
        let start = env.clock.now().minus(Span::from_days(1));
        let mut builder = SegmentBuilder::new();
        let id = env.new_segment_id();
        let stream = builder.stream(&labels(0).parse().unwrap()).unwrap();
        builder
            .push(stream, &Row { timestamp: start, line: b"kept", metadata: &[], level: None }, None)
            .unwrap();
        let built = builder.finish(Provenance::fresh(id, env.new_node_id()), Effort::Fresh).unwrap();
        let orphan = Key::segment(&tenant(), Partition::Day(start.day()), id);
        store.put(&orphan, built.bytes.into()).await.unwrap();
        let query = r#"{pod="2"}"#.to_owned();
        let end = start.plus(Span::from_millis(1));
        test.id = env.new_delete_request_id();
        deletes.create(&tenant(), test.id, NewDelete { query, start, end, created: start }).await.unwrap();
        assert_eq!(test.report().await, None);
        larch_store::rebuild_tenant(&store, &catalog, &env, &tenant(), true, &mut |_| {}).await.unwrap();
        assert!(test.report().await.is_some());
    });
}

#[test]
fn a_broken_segment_blocks_only_the_report() {
    for is_missing in [false, true] {
        run(1, async |world: World| {
            let mut test = Deletion::start(&world).await;
            let (key, bytes) = first_object(&test).await;
            let store = test.one.context.store.clone();
            store.delete(&key).await.unwrap();
            if !is_missing {
                store.put(&key, vec![0; bytes.len()].into()).await.unwrap();
            }
            assert_eq!(test.report().await, None);
            assert_eq!(
                test.one.metric("loki_compactor_deleted_lines"),
                16,
                "the other segments are rewritten"
            );
            store.put(&key, bytes).await.unwrap();
            assert_eq!(test.report().await.unwrap().rows_removed, 20);
        });
    }
}

#[test]
fn a_request_that_is_cancelled_during_a_round_removes_nothing() {
    run(1, async |world: World| {
        let mut test = Deletion::start(&world).await;
        // The first step loads the request.
        test.one.compact.run_once(world.env.clock.now()).await;
        test.one.context.deletes.cancel(&tenant(), test.id).await.unwrap();
        tokio::time::timeout(Duration::from_millis(500), test.one.compact()).await.expect("the round ends");
        assert!(test.one.stored().await.unwrap().keys().eq(&test.all));
    });
}

#[test]
fn a_lasting_backlog_does_not_hold_up_a_request() {
    run(1, async |world: World| {
        let mut test = Deletion::start(&world).await;
        let old = world.env.clock.now().minus(Span::from_days(1000));
        let limits = TenantLimits::new(LimitsSettings::default(), Default::default()).with_retention(true);
        test.one.compact =
            CompactJob::new(CompactContext { limits, parallelism: 1, ..test.one.context.clone() });
        // Each of these days needs a merge before every round, and together they exceed its share.
        let days = i64::from(super::super::tenant::MAX_CHANGES_PER_ROUND) + 1;
        let rounds = |one: &Compactor| {
            let text = one.registry.encode(Format::Prometheus);
            text.lines()
                .filter(|line| line.starts_with("loki_boltdb_shipper_compact_tables_operation_total"))
                .collect::<String>()
        };
        for round in 0..20 {
            for number in 0..2 * days {
                let time = old.minus(Span::from_days(number / 2)).nanos() + 100 * round + number;
                test.one.announce(&[(0, time, "late".to_owned())]).await.unwrap();
            }
            test.one.sweep().await;
            let before = rounds(&test.one);
            while rounds(&test.one) == before {
                test.one.compact.run_once(world.env.clock.now()).await;
            }
            world.env.sleep(12 * HOUR).await;
        }
        let report = test.one.context.deletes.report(&tenant(), test.id).await.unwrap();
        assert_eq!(report.map(|report| report.rows_removed), Some(20));
    });
}

#[test]
fn the_report_waits_for_an_ingester_that_does_not_answer() {
    run(1, async |world: World| {
        let mut test = Deletion::start(&world).await;
        let node = world.env.new_node_id();
        let context = &test.one.context;
        let registry = NodeRegistry::new(context.store.clone(), world.env.clone());
        let mut born = NodeReport::default();
        born.roster.add(node, RosterState::Registered, &NodeInfo::default());
        registry.write(NodeRecord::Registered(node), born).await.unwrap();
        assert_eq!(test.report().await, None);
        registry.end(node).await.unwrap();
        assert!(test.report().await.is_some());
    });
}

#[test]
fn the_report_waits_for_a_fact_that_was_set_aside() {
    run(1, async |world: World| {
        let mut test = Deletion::start(&world).await;
        let name = FactName { kind: FactKind::Add, id: world.env.new_fact_id() };
        let key = Key::set_aside(&tenant(), today(&test), name);
        let store = test.one.context.store.clone();
        store.put(&key, Bytes::from_static(b"user-42")).await.unwrap();
        assert_eq!(test.report().await, None);
        store.delete(&key).await.unwrap();
        assert!(test.report().await.is_some());
    });
}

fn today(test: &Deletion) -> Partition {
    Partition::Day(test.one.context.env.clock.now().day())
}

/// The oldest segment that is not embedded.
async fn first_object(test: &Deletion) -> (Key, Bytes) {
    let store = &test.one.context.store;
    let (id, info) =
        list_partition(store, &tenant(), today(test)).await.unwrap().segments.pop_first().unwrap();
    let key = Key::segment(&tenant(), today(test), id);
    let bytes = store.get(&key, info.size).await.unwrap();
    (key, bytes)
}
