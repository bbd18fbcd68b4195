//! Merges run in parallel, within their limits, and tenants share them.

use futures_util::future::{Either, select};

use super::*;
use crate::compact::memory::estimate_memory;

/// Two such segments fill a merge, which then needs a little more than 88 MiB.
const LARGE: ByteSize = ByteSize::mib(512);

#[derive(Debug)]
struct Case {
    tenants: usize,
    days: usize,
    segments: i64,
    parallelism: usize,
    memory_mib: u64,
    /// The largest number of merges at a time.
    peak: i64,
}

#[test]
fn merges_run_in_parallel_within_their_limits() {
    let days = Case { tenants: 1, days: 6, segments: 2, parallelism: 4, memory_mib: 1024, peak: 4 };
    for case in [
        Case { tenants: 4, ..days },
        Case { days: 1, segments: 16, ..days },
        Case { tenants: 3, segments: 4, parallelism: 2, peak: 2, ..days },
        Case { tenants: 3, memory_mib: 200, peak: 2, ..days },
        Case { memory_mib: 1, peak: 1, ..days },
        days,
    ] {
        run(1, async |world: World| check(&world, &case).await);
    }
}

async fn check(world: &World, case: &Case) {
    let mut one = compactor(world, true, &Members::default());
    let parallelism = case.parallelism;
    let memory = MergeMemory::new(ByteSize::mib(case.memory_mib));
    one.compact = CompactJob::new(CompactContext { parallelism, memory, ..one.context.clone() });
    let tenants: Vec<TenantId> = (0..case.tenants).map(|id| format!("t{id}").parse().unwrap()).collect();
    for tenant in &tenants {
        for day in 0..case.days {
            one.announce_large(tenant, 2 + day as i64, case.segments, LARGE).await;
        }
    }
    let running = one.context.metrics.running_merges.clone();
    let mut peak = 0;
    let watch = async {
        loop {
            peak = running.get().max(peak);
            world.env.sleep(Duration::from_millis(1)).await;
        }
    };
    assert!(matches!(select(Box::pin(one.compact()), Box::pin(watch)).await, Either::Left(_)));
    assert_eq!(peak, case.peak, "{case:?}");
    for tenant in &tenants {
        assert_eq!(one.live_segments(tenant).await, case.days, "{case:?}");
    }
}

#[test]
fn a_backlog_leaves_slots_for_other_tenants() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        let busy: TenantId = "a".parse().unwrap();
        for day in 2..42 {
            one.announce_large(&busy, day, 2, LARGE).await;
        }
        one.announce_large(&tenant(), 2, 2, LARGE).await;
        // Between two calls, unfinished steps can hold the locks of their catalog.
        let reader = compactor(&world, true, &Members::default());
        while reader.live_segments(&tenant()).await > 1 {
            one.compact.run_once(world.env.clock.now()).await;
        }
        assert!(reader.live_segments(&busy).await >= 70, "at most ten of its merges came first");
    });
}

#[test]
fn interrupted_merges_return_their_memory() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        one.context.memory = MergeMemory::new(ByteSize::mib(1));
        one.compact = CompactJob::new(one.context.clone());
        one.announce_large(&tenant(), 2, 8, LARGE).await;
        let running = one.context.metrics.running_merges.clone();
        let first_merge = async {
            while running.get() == 0 {
                world.env.sleep(Duration::from_millis(1)).await;
            }
        };
        assert!(matches!(select(Box::pin(one.compact()), Box::pin(first_merge)).await, Either::Right(_)));
        assert_eq!(one.metric("larch_compactor_merge_memory_bytes"), 0);
        tokio::time::timeout(HOUR, Box::pin(one.compact())).await.unwrap();
        assert_eq!(one.live_segments(&tenant()).await, 1);
        assert_eq!(one.stored().await.unwrap().len(), 8);
    });
}

#[test]
fn the_estimate_covers_all_decoded_chunks() {
    // The number of inputs, the raw MiB of each, and the MiB of chunks. The writer takes 16 more.
    for (inputs, raw, decoded) in [(2, 1_u64, 2_u64), (2, 10, 20), (20, 50, 80 + 64)] {
        run(1, async |world: World| {
            let one = compactor(&world, true, &Members::default());
            let (entry, _) = one.build(&[(0, world.env.clock.now().nanos(), "line".to_owned())]);
            let entries = vec![SegmentEntry { object_bytes: 0, ..with_raw_bytes(entry, raw << 20) }; inputs];
            assert_eq!(estimate_memory(&entries, false), (16 + decoded) << 20, "{inputs} of {raw} MiB");
        });
    }
}
