//! A month of retention.

use super::*;

/// 1,000 streams with four periods. A day's rows of a stream are due when the last row of that day is old enough.
#[test]
fn thirty_days_remove_exactly_what_is_due() {
    run(1, async |world: World| {
        let rule = |selector: &str, priority, hours| StreamRetention {
            selector: selector.to_owned(),
            priority,
            period: Span::from_hours(hours),
        };
        let limits = LimitsSettings {
            retention_period: Span::from_hours(120),
            retention_stream: vec![
                rule(r#"{app="b"}"#, 1, 36),
                rule(r#"{pod="7"}"#, 2, 480),
                rule(r#"{pod="8"}"#, 1, 1),
            ],
            ..LimitsSettings::default()
        };
        let hours = |stream: usize| match stream {
            7 => 480,
            8 => 1,
            _ => [120, 36][stream % 2],
        };
        let mut one = compactor(&world, false, &Members::default());
        let limits = TenantLimits::new(limits, Default::default()).with_retention(true);
        one.compact = CompactJob::new(CompactContext { limits, ..one.context.clone() });
        let mut expected = BTreeSet::<TestRow>::new();
        let mut yesterday = BTreeSet::new();
        for day in 0..30 {
            let noon = world.env.clock.now().day().start().plus(Span::from_hours(12));
            let rows: Vec<TestRow> =
                (0..1000).map(|stream| (stream, noon.nanos(), format!("day {day}"))).collect();
            for half in rows.chunks(500) {
                one.announce(half).await.unwrap();
            }
            expected.extend(rows);
            // A little more than a day, so that yesterday's removals are old enough to sweep.
            world.env.sleep(24 * HOUR + HOUR / 4).await;
            one.sweep().await;
            one.compact().await;
            let now = world.env.clock.now();
            let two_days_ago = std::mem::replace(&mut yesterday, expected.clone());
            expected.retain(|row| now.since(Timestamp::from_nanos(row.1)) < Span::from_hours(hours(row.0)));
            let stored = one.stored().await.unwrap();
            assert!(stored.keys().eq(&expected), "day {day}: {} rows, not {}", stored.len(), expected.len());
            assert!(stored.values().all(|copies| *copies == 1));
            if day == 29 {
                let is_recent = |row: &TestRow| yesterday.contains(row) || two_days_ago.contains(row);
                assert!(one.rows_in_any_object().await.iter().all(is_recent), "the objects are deleted, too");
            }
        }
        assert_eq!(expected.len(), 499 * 5 + 499 + 20);
    });
}
