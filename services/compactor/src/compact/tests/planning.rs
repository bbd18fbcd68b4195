//! The choice of merges on an open day.

use super::*;
use crate::compact::plan::next_merges;

/// Sizes of segments in MiB, the limit of merges, and the number of inputs of each merge.
const CASES: [(&[u64], usize, &[usize]); 7] = [
    (&[1; 9], 4, &[]),
    (&[1; 10], 4, &[10]),
    // Another small one would fit.
    (&[7; 9], 4, &[]),
    (&[7; 10], 4, &[9]),
    (&[7; 30], 4, &[9, 9, 9]),
    (&[7; 30], 2, &[9, 9]),
    // Doubling the size is not worth a rewrite.
    (&[30; 10], 4, &[]),
];

#[test]
fn an_open_day_is_merged_as_soon_as_a_merge_is_full() {
    for (sizes, limit, expected) in CASES {
        run(1, async |world: World| {
            let one = compactor(&world, true, &Members::default());
            let now = world.env.clock.now();
            let catalog = &one.context.catalog;
            let partition = Partition::Day(now.day());
            // The plan reads only the catalog, so these segments need no objects.
            for mib in sizes {
                let (entry, _) = one.build(&[(0, now.nanos(), "line".to_owned())]);
                let entry = SegmentEntry { object_bytes: *mib << 20, ..entry };
                let new = vec![NewSegment { entry, embedded_bytes: None }];
                catalog
                    .add(&tenant(), partition, catalog.new_fact_id(), new, one.in_an_hour())
                    .await
                    .unwrap();
            }
            let view = catalog.view(&tenant(), partition, Duration::ZERO).await.unwrap();
            let merges = next_merges(partition, view.sets(), &BTreeSet::new(), now, limit);
            assert_eq!(merges.iter().map(Vec::len).collect::<Vec<_>>(), expected, "{sizes:?}");
            let inputs: BTreeSet<_> = merges.iter().flatten().map(|entry| entry.id).collect();
            assert_eq!(inputs.len(), expected.iter().sum::<usize>(), "{sizes:?}");
        });
    }
}

#[test]
fn large_segments_do_not_wait_for_the_next_day() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        // Four fit into a merge.
        one.announce_large(&tenant(), 0, 9, ByteSize::mib(256)).await;
        one.compact().await;
        assert_eq!(one.live_segments(&tenant()).await, 2 + 1);
        assert_eq!(one.stored().await.unwrap().len(), 9);
    });
}

#[test]
fn a_finished_day_gets_one_snapshot() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        // Too large to be merged, so each keeps its fact.
        for days_ago in [0, 2] {
            one.announce_large(&tenant(), days_ago, 9, ByteSize::gib(1)).await;
        }
        one.announce_large(&tenant(), 3, 8, ByteSize::gib(1)).await;
        one.compact().await;
        one.compact().await;
        let mut snapshots = Vec::new();
        for found in list_tenant(&one.context.store, &tenant()).await.unwrap().partitions.values() {
            snapshots
                .push(found.facts.keys().filter(|name| name.kind == larch_store::FactKind::Snap).count());
        }
        assert_eq!(snapshots, [0, 1, 0]);
    });
}
