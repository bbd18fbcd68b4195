//! Day indexes follow the segments of their days.

use super::*;

async fn indexed_days(one: &Compactor) -> Vec<Partition> {
    let mut job = DayIndexJob::new(one.context.clone());
    assert_eq!(job.run_once(one.context.env.clock.now()).await, Next::Wait);
    list_tenant(&one.context.store, &tenant()).await.unwrap().indexed_days.into_iter().collect()
}

#[test]
fn large_days_have_an_index_from_their_end_until_they_expire() {
    run(1, async |world: World| {
        let mut one = compactor(&world, false, &Members::default());
        // About half of the segments have an object of their own.
        for (days_ago, segments) in [(0, 40), (2, 8), (3, 40)] {
            one.announce_large(&tenant(), days_ago, segments, ByteSize::gib(1)).await;
        }
        let large = Partition::Day(world.env.clock.now().minus(Span::from_days(3)).day());
        for _ in 0..2 {
            assert_eq!(indexed_days(&one).await, [large]);
            assert_eq!(one.metric(r#"larch_compactor_day_indexes_total{result="built"}"#), 1);
        }
        world.env.sleep(HOUR * 24 * 12).await;
        one.compact().await;
        assert_eq!(one.live_segments(&tenant()).await, 0);
        assert!(indexed_days(&one).await.is_empty());
    });
}
