//! Kills and faults of the store: nothing counts twice, and losses stay within the documented bounds.

use std::time::Duration;

use futures_util::future::join;
use larch_testkit::sim::{self, World};
use larch_testkit::soak;
use larch_types::Monotonic;

use super::process::{DAY, MINUTE, TestProcess, compaction, stored, stored_bytes};

/// Each push has a service of its own and one byte, so that the report shows how often it counts.
async fn counts_of_pushes(world: &World, pushes: usize) -> Vec<u64> {
    let from = &world.env.clock.now().minus((10 * DAY).into()).to_string()[..10];
    let reader = TestProcess::start(world);
    let report = reader.json(&format!("/cluster/usage?by=service&from={from}")).await;
    reader.kill();
    let mut counts = vec![0; pushes];
    for row in report["rows"].as_array().unwrap() {
        counts[row["service"].as_str().unwrap().parse::<usize>().unwrap()] =
            row["storedBytes"].as_u64().unwrap();
    }
    counts
}

async fn sleep_until_before_midnight(world: &World, before: Duration) {
    let now = world.env.clock.now();
    world.env.sleep(now.day().next().next().start().since(now).to_std() - before).await;
}

#[test]
fn kills_and_outages_lose_only_the_documented_counts() {
    for seed in soak::seeds(6, 300) {
        sim::run(seed, |world: World| async move {
            let env = &world.env;
            let store = &world.store;
            sleep_until_before_midnight(&world, 30 * MINUTE).await;
            store.set_latency(Duration::from_millis(env.random.below(500)));
            // Each process with its pushes and their times.
            let mut running: Vec<(TestProcess, Vec<(usize, Monotonic)>)> =
                Vec::from_iter((0..3).map(|_| (TestProcess::start(&world), Vec::new())));
            let mut may_be_lost = Vec::new();
            let mut pushes = 0;
            // The store has worked for long enough before this time, and may have failed since.
            let mut safe_until = env.clock.monotonic();
            let mut well_since = Some(env.clock.monotonic());
            for _ in 0..400 {
                env.sleep(Duration::from_millis(env.random.below(20_000))).await;
                let now = env.clock.monotonic();
                let place = env.random.below(3) as usize;
                if well_since.is_some_and(|since| now.since(since) >= 2 * MINUTE) {
                    safe_until = now;
                }
                match env.random.below(50) {
                    0 => {
                        store.set_hanging(seed % 3 == 0);
                        store.refuse(if seed % 3 == 1 { 1000 } else { 0 });
                        store.lose_answers(if seed % 3 == 2 { 1000 } else { 0 });
                        well_since = None;
                    }
                    1..=4 => {
                        heal(&world);
                        well_since.get_or_insert(now);
                    }
                    event @ 5..=8 => {
                        let new = (TestProcess::start(&world), Vec::new());
                        let (process, own) = std::mem::replace(&mut running[place], new);
                        let is_clean = event > 6;
                        if is_clean {
                            process.stop().await
                        } else {
                            process.kill()
                        }
                        if !is_clean || well_since.is_none() {
                            let recent = own.iter().filter(|(_, time)| safe_until.since(*time) < MINUTE);
                            may_be_lost.extend(recent.map(|(push, _)| *push));
                        }
                    }
                    _ => {
                        running[place].0.add("shop", stored(&pushes.to_string(), ""), 1);
                        running[place].1.push((pushes, now));
                        pushes += 1;
                    }
                }
            }
            heal(&world);
            for (process, _) in running {
                process.stop().await;
            }
            let counts = counts_of_pushes(&world, pushes).await;
            for (push, count) in counts.iter().enumerate() {
                assert!(
                    *count == 1 || (*count == 0 && may_be_lost.contains(&push)),
                    "seed {seed}: {push}: {count}"
                );
            }
            compact_with_faults(&world).await;
            assert_eq!(counts_of_pushes(&world, pushes).await, counts, "seed {seed}");
        });
    }
}

fn heal(world: &World) {
    world.store.set_hanging(false);
    world.store.refuse(0);
    world.store.lose_answers(0);
}

/// Runs two compactors at once for a week, and checks that each report in between is complete.
async fn compact_with_faults(world: &World) {
    let env = &world.env;
    let store = &world.store;
    let want = stored_bytes(env, store).await;
    let days = env.clock.now().day();
    let first = compaction(world, 0);
    let second = compaction(world, 0);
    for _ in 0..28 {
        env.sleep(DAY / 4).await;
        store.set_list_lag(20 * MINUTE);
        // Shows the time of the store.
        let other = TestProcess::start(world);
        other.add("shop", larch_role::UsageItem::Labelled { label: "a".into(), value: "b".into() }, 1);
        other.stop().await;
        store.refuse(400);
        store.lose_answers(400);
        drop(join(first.run_once(), second.run_once()).await);
        heal(world);
        assert_eq!(stored_bytes(env, store).await, want);
    }
    let names = Vec::from_iter(store.contents().into_iter().map(|(name, _)| name));
    let of_day = Vec::from_iter(names.iter().filter(|name| name.contains(&format!("/{days}/"))));
    assert_eq!(of_day, [&format!(".usage/{days}/sum")]);
}

#[test]
fn a_late_write_does_not_undo_a_clean_stop() {
    for seed in soak::seeds(4, 100) {
        sim::run(seed, |world: World| async move {
            world.store.repeat_puts(1000, DAY);
            let process = TestProcess::start(&world);
            for _ in 0..20 {
                process.push(1);
                world.env.sleep(MINUTE).await;
            }
            process.stop().await;
            for _ in 0..5 {
                assert_eq!(stored_bytes(&world.env, &world.store).await, 20, "seed {seed}");
                world.env.sleep(DAY / 4).await;
            }
        });
    }
}

#[test]
fn an_outage_loses_a_day_only_two_days_after_its_end() {
    for (hours, want) in [(47, 11), (49, 10)] {
        let ((), trace) = sim::run(1, |world: World| async move {
            sleep_until_before_midnight(&world, MINUTE).await;
            world.store.set_hanging(true);
            let process = TestProcess::start(&world);
            process.push(1);
            world.env.sleep(2 * MINUTE).await;
            process.push(10);
            world.env.sleep(Duration::from_hours(hours)).await;
            heal(&world);
            world.env.sleep(2 * MINUTE).await;
            process.kill();
            assert_eq!(stored_bytes(&world.env, &world.store).await, want);
        });
        let tells = trace.lines().iter().any(|line| line.contains("the usage of a day may be incomplete"));
        assert_eq!(tells, want < 11);
    }
}

#[test]
fn a_report_fails_while_the_store_is_down() {
    sim::run(1, |world: World| async move {
        let process = TestProcess::start(&world);
        process.push(1);
        world.store.refuse(1000);
        assert_eq!(process.get("/larch/api/v1/usage").await.0, 503);
    });
}
