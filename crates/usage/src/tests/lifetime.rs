//! The life of the objects: requests, expiry, damage and copies.

use larch_store::{CopyTotals, Key};
use larch_testkit::sim::{self, SimStore, World};
use larch_types::Span;

use super::process::{DAY, MINUTE, TestProcess, client, compaction, stored, stored_bytes};
use crate::{check_usage, copy_usage};

/// Each day, three processes start, count a byte, and stop.
async fn pass_days(world: &World, days: u32, retention_days: i64) {
    for _ in 0..days {
        for _ in 0..3 {
            let process = TestProcess::start(world);
            process.push(1);
            process.stop().await;
        }
        compaction(world, retention_days).run_once().await.unwrap();
        world.env.sleep(DAY + MINUTE).await;
    }
}

/// Damages the oldest object whose name has this end.
async fn damage(world: &World, end: &str) -> Key {
    let (path, bytes) = world.store.contents().into_iter().find(|(name, _)| name.ends_with(end)).unwrap();
    let [_, day, name] = path.split('/').collect::<Vec<_>>()[..] else { panic!("{path}") };
    let key = Key::usage(day.parse().unwrap(), name);
    client(&world.env, &world.store).put(&key, bytes.slice(..bytes.len() - 1)).await.unwrap();
    key
}

#[test]
fn thousands_of_tenants_cost_one_write_and_idle_processes_none() {
    sim::run(1, |world: World| async move {
        let busy = TestProcess::start(&world);
        let _idle = TestProcess::start(&world);
        for tenant in 0..5000 {
            busy.add(&format!("t{tenant}"), stored("cart", ""), 1);
        }
        world.env.sleep(10 * MINUTE).await;
        assert_eq!(world.store.version(), 1);
        assert_eq!(stored_bytes(&world.env, &world.store).await, 5000);
    });
}

#[test]
fn old_days_have_one_object_until_they_expire() {
    sim::run(1, |world: World| async move {
        pass_days(&world, 60, 30).await;
        assert_eq!(stored_bytes(&world.env, &world.store).await, 31 * 3);
        // The last five days still have their parts, and the oldest of them its sum too.
        assert_eq!(world.store.contents().len(), 27 + 5 * 3);
    });
}

#[test]
fn a_compactor_with_a_wrong_clock_deletes_nothing() {
    sim::run(1, |world: World| async move {
        pass_days(&world, 3, 30).await;
        let (env, clock) = world.another_machine();
        clock.step(Span::from_days(1000));
        let before = world.store.version();
        crate::compact::Compaction { env, ..compaction(&world, 30) }.run_once().await.unwrap();
        assert_eq!(world.store.version(), before);
    });
}

#[test]
fn damage_is_reported_and_never_summed_and_a_restore_repairs_it() {
    sim::run(1, |world: World| async move {
        let env = &world.env;
        let archive = SimStore::new(world.env.clone());
        let store = client(env, &world.store);
        let backup = client(env, &archive);
        let from = env.clock.now().to_string()[..10].to_owned();
        pass_days(&world, 1, 0).await;
        assert!(copy_usage(env, (&store, &backup), &mut CopyTotals::default()).await.unwrap().is_empty());
        let key = damage(&world, "-closed").await;
        pass_days(&world, 9, 0).await;

        let report = TestProcess::start(&world).json(&format!("/larch/api/v1/usage?from={from}")).await;
        assert_eq!(report["total"]["storedBytes"], 29);
        assert!(report["warnings"][0].as_str().unwrap().contains(key.as_str()), "{report}");
        assert_eq!(check_usage(env, &store).await.unwrap()[0].object, key.to_string());
        let left_out = copy_usage(env, (&store, &backup), &mut CopyTotals::default()).await.unwrap();
        assert_eq!((left_out.len(), stored_bytes(env, &archive).await), (1, 30));

        let mut totals = CopyTotals::default();
        copy_usage(env, (&backup, &store), &mut totals).await.unwrap();
        assert_eq!((totals.copied, stored_bytes(env, &world.store).await), (1, 30));
        assert!(check_usage(env, &store).await.unwrap().is_empty());
    });
}

#[test]
fn a_damaged_sum_keeps_its_parts() {
    sim::run(1, |world: World| async move {
        pass_days(&world, 5, 0).await;
        let key = damage(&world, "/sum").await;
        pass_days(&world, 5, 0).await;
        client(&world.env, &world.store).delete(&key).await.unwrap();
        assert_eq!(stored_bytes(&world.env, &world.store).await, 30);
    });
}

#[test]
fn an_object_of_a_newer_version_is_neither_replaced_nor_called_damaged() {
    sim::run(1, |world: World| async move {
        let env = &world.env;
        let archive = SimStore::new(world.env.clone());
        let store = client(env, &world.store);
        let backup = client(env, &archive);
        pass_days(&world, 1, 0).await;
        copy_usage(env, (&store, &backup), &mut CopyTotals::default()).await.unwrap();
        let key = damage(&world, "-closed").await;
        let newer = zstd::encode_all(&b"{\"version\":2}\n"[..], 1).unwrap();
        store.put(&key, newer.clone().into()).await.unwrap();
        assert!(copy_usage(env, (&backup, &store), &mut CopyTotals::default()).await.is_err());
        assert_eq!(store.get(&key, 1000).await.unwrap(), newer);
        let error = check_usage(env, &store).await.unwrap_err().to_string();
        assert!(error.contains("use the build of Larch that wrote it"), "{error}");
    });
}

#[test]
fn a_copy_never_replaces_newer_totals() {
    sim::run(1, |world: World| async move {
        let env = &world.env;
        let archive = SimStore::new(world.env.clone());
        let store = client(env, &world.store);
        let backup = client(env, &archive);
        let process = TestProcess::start(&world);
        for want in 1..4 {
            process.push(1);
            env.sleep(MINUTE).await;
            copy_usage(env, (&backup, &store), &mut CopyTotals::default()).await.unwrap();
            copy_usage(env, (&store, &backup), &mut CopyTotals::default()).await.unwrap();
            assert_eq!([stored_bytes(env, &world.store).await, stored_bytes(env, &archive).await], [want; 2]);
        }
    });
}
