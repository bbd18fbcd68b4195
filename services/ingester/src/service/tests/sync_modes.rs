//! A log that is synced at intervals: a power loss takes only rows that were not synced.

use futures_util::future::{Either, select};
use larch_testkit::soak;
use larch_wal::Dir;

use super::uploads::{end, everywhere};
use super::*;

const EVERY: Duration = Duration::from_secs(1);

fn try_begin(world: &World) -> Result<TestNode, larch_runtime::StartError> {
    let log = LogSettings { sync: SyncMode::Interval(EVERY), file_bytes: 400, ..LogSettings::default() };
    let node = try_start(world, log, &limits(|_| {}), usize::MAX, &IngesterSettings::default())?;
    node.ingester.start_uploads();
    Ok(node)
}

/// Pushes rows that are synced, flushed, uploaded and removed from a nearly full disk, and rows that may be lost.
async fn script(world: &World, node: &TestNode, durable: &parking_lot::Mutex<Vec<String>>) {
    for round in 0..2_u32 {
        for number in 0..4_u32 {
            let line = format!("{round} {number} {}", "x".repeat(200));
            if append_line(&node.service, u128::from(round * 4 + number), 1, &line).await.is_ok() {
                world.env.sleep(2 * EVERY).await;
                durable.lock().push(line);
            }
        }
        drop(append_line(&node.service, 9, 1, "may be lost").await);
        drop(flush(&node.service).await);
        // Makes the cleanup remove uploaded files early.
        let used = world.wal_dir.space().map(|space| space.total - space.available).unwrap_or(0);
        world.wal_dir.set_capacity(used + used / 8);
        world.env.sleep(10 * EVERY).await;
        world.wal_dir.set_capacity(1 << 30);
        world.env.sleep(2 * EVERY).await;
    }
}

#[test]
fn synced_rows_survive_a_power_loss() {
    let crash_at = |calls: u64, seed: u64| {
        run(seed << 32 | calls, move |world| async move {
            world.fuse.blow_after(calls);
            let durable = parking_lot::Mutex::new(Vec::new());
            let mut finished = false;
            match try_begin(&world) {
                Ok(node) => {
                    let ended = select(
                        Box::pin(script(&world, &node, &durable)),
                        Box::pin(async { world.fuse.blown().await }),
                    );
                    finished = matches!(ended.await, Either::Left(_));
                    end(&world, node).await;
                }
                Err(_) => world.wal_dir.power_cut(),
            }
            world.fuse.reset();
            world.wal_dir.set_capacity(1 << 30);
            let node = try_begin(&world).unwrap_or_else(|error| panic!("{calls} {seed}: {error}"));
            for wait in [Duration::ZERO, Duration::from_secs(3 * 3600)] {
                world.env.sleep(wait).await;
                let found = everywhere(&world, &node).await;
                for line in durable.lock().iter() {
                    assert!(found.contains_key(line), "{calls} {seed}: {line} is lost");
                }
            }
            finished
        })
        .0
    };
    for seed in soak::seeds(1, 20) {
        let mut calls = 0;
        while !crash_at(calls, seed) {
            calls += 1;
            assert!(calls < 1000, "the script ends");
        }
        assert!(calls > 60, "{calls} calls");
    }
}
