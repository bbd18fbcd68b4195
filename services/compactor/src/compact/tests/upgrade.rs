//! Segments of older formats.

use larch_segment::FormatVersion::{self, V1, V2};

use super::*;

/// Runs a round and the rewrites after it.
async fn run_with_rewrites(one: &Compactor, interval: Duration) {
    let mut job = UpgradingJob::new(one.context.clone(), interval);
    while job.run_once(one.context.env.clock.now()).await == Next::Again {}
}

/// The version of each live segment, read from its bytes. Older days come first.
async fn versions(one: &Compactor) -> Vec<FormatVersion> {
    let catalog = &one.context.catalog;
    let mut partitions = catalog.partitions(&tenant()).await.unwrap();
    let mut versions = Vec::new();
    partitions.sort_unstable();
    for partition in partitions {
        let view = catalog.view(&tenant(), partition, Duration::ZERO).await.unwrap();
        for entry in view.segments() {
            let place = SegmentPlace::of(&tenant(), entry);
            let read = catalog.get_ranges(&place, std::slice::from_ref(&(0..place.bytes))).await.unwrap();
            let version = Segment::open(&read[0], place.bytes).unwrap().version();
            assert_eq!(entry.format_version, version.number());
            versions.push(version);
        }
    }
    versions
}

async fn announce_in(one: &Compactor, version: FormatVersion, days_ago: i64, line: &str) {
    let time = one.context.env.clock.now().minus(Span::from_days(days_ago));
    one.context.write_version.set(version);
    one.announce(&[(0, time.nanos(), line.to_owned())]).await.unwrap();
}

#[test]
fn old_segments_are_rewritten_once_the_cluster_reads_the_new_format() {
    // Without a pause, a round follows each rewrite.
    for interval in [HOUR, Duration::ZERO] {
        run(1, async |world: World| {
            let one = compactor(&world, true, &Members::default());
            for (days_ago, line) in [(20, "a=1"), (20, "a=2"), (3, r#"{"a":3}"#), (0, "plain")] {
                announce_in(&one, V1, days_ago, line).await;
            }
            let rows = one.stored().await.unwrap();
            run_with_rewrites(&one, interval).await;
            assert_eq!(versions(&one).await, [V1, V1, V1], "the merge keeps the format");
            assert_eq!(one.metric("larch_compactor_old_segments"), 3);

            one.context.write_version.set(V2);
            run_with_rewrites(&one, interval).await;
            assert_eq!(versions(&one).await, [V2, V2, V2]);
            assert_eq!(one.metric("larch_compactor_old_segments"), 0);
            assert_eq!(one.stored().await.unwrap(), rows);
            assert_eq!(one.metric(r#"larch_compactor_rows_total{result="written"}"#), 2 + 4);
        });
    }
}

#[test]
fn a_merge_never_goes_back_to_an_older_format() {
    run(1, async |world: World| {
        let mut one = compactor(&world, true, &Members::default());
        announce_in(&one, V2, 20, "new").await;
        announce_in(&one, V1, 20, "old").await;
        one.compact().await;
        assert_eq!(versions(&one).await, [V2]);
    });
}
