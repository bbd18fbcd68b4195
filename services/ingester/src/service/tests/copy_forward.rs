//! Old log files with few remaining rows: the rows are copied to the end of the log.

use std::collections::BTreeSet;

use futures_util::future::{Either, select};
use larch_wal::Dir;

use super::*;
use crate::shared::capacity::MAX_LOG_FILES;

fn of(tenant: &str) -> TenantContext {
    TenantContext { tenant: tenant.parse().unwrap(), ..context() }
}

async fn append_to(
    node: &TestNode,
    tenant: &str,
    number: u64,
    line: &str,
) -> Result<AppendResponse, CallError> {
    let request = push(u128::from(number), &[(APP, number as i64, line)]);
    node.service.append(of(tenant), Arc::unwrap_or_clone(request)).await
}

fn generous() -> TenantLimits {
    limits(|limits| limits.per_stream_rate_limit_burst = ByteSize::gib(1))
}

/// One tenant fills the log, and a thousand tenants have one row each. Only the large tenant is flushed.
#[test]
fn a_large_tenant_does_not_cause_flushes_of_small_ones() {
    const TENANTS: u64 = 1000;
    const FILE: u64 = 2 << 20;
    let (result, _) = run(1, |world| async move {
        let small_files = LogSettings { file_bytes: FILE, ..LogSettings::default() };
        let node = start_with_log(&world, small_files.clone(), &generous(), usize::MAX);
        for number in 0..TENANTS {
            append_to(&node, &format!("small-{number}"), number, "few").await?;
        }
        let line = "x".repeat(512 << 10);
        for number in 0..100 {
            append_to(&node, "large", number, &format!("{number}{line}")).await?;
            world.env.sleep(Duration::from_millis(700)).await;
        }
        world.env.sleep(Duration::from_secs(3)).await;
        let ingester = &node.ingester;
        let files = ingester.shared.log.files();
        assert!(files.len() <= MAX_LOG_FILES + 1, "{} files", files.len());
        assert!(files[0].first.0 > 2 * TENANTS, "the rows were copied more than once");
        // The large tenant is flushed once for every eight log files.
        let flushes = ingester.metrics.flush.flushes.get();
        assert!(flushes <= 5, "{flushes} flushes");
        let copied = ingester.metrics.flush.copied_bytes.get();
        assert!(copied > 0 && copied < 100 * (512 << 10) / 3, "{copied} bytes were copied");
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = start_with_log(&world, small_files, &generous(), usize::MAX);
        for number in 0..TENANTS {
            let id = format!("small-{number}").parse().unwrap();
            let stats = node.ingester.shared.tenants.find(&id).unwrap().rows.stats();
            assert_eq!((stats.rows, stats.files), (1, 0), "small-{number}");
        }
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// A tenant is flushed if it has more than a quarter of the log file, or enough rows for an object of its own.
#[test]
fn larger_remainders_are_flushed() {
    for (file_bytes, lines, is_flushed) in
        [(64 << 10, 5, false), (64 << 10, 30, true), (8 << 20, 800, false), (8 << 20, 3000, true)]
    {
        let (result, _) = run(2, |world| async move {
            let files = LogSettings { file_bytes, ..LogSettings::default() };
            let node = start_with_log(&world, files, &generous(), usize::MAX);
            let line = "y".repeat(1 << 10);
            for number in 0..lines {
                append_to(&node, "middle", number, &format!("{number}{line}")).await?;
            }
            let filler = "x".repeat(file_bytes as usize / 2);
            for number in 0..20 {
                append_to(&node, "large", number, &format!("{number}{filler}")).await?;
            }
            world.env.sleep(Duration::from_secs(3)).await;
            let ingester = &node.ingester;
            let stats = ingester.shared.tenants.find(&"middle".parse().unwrap()).unwrap().rows.stats();
            assert_eq!(
                (stats.rows, stats.files),
                if is_flushed { (0, 1) } else { (lines, 0) },
                "{file_bytes} {lines}"
            );
            assert!(ingester.shared.log.files().len() <= MAX_LOG_FILES + 1);
            Ok::<(), CallError>(())
        });
        result.unwrap();
    }
}

/// The rows of an unreadable log file are still in memory and can be flushed.
#[test]
fn an_unreadable_log_file_causes_flushes() {
    let (result, _) = run(3, |world| async move {
        let files = LogSettings { file_bytes: 8192, ..LogSettings::default() };
        let node = start_with_log(&world, files, &generous(), usize::MAX);
        append_to(&node, "acme", 1, "one").await?;
        append_to(&node, "acme", 2, "two").await?;
        let name =
            world.wal_dir.list().unwrap().into_iter().find(|name| name.as_str().ends_with(".wal")).unwrap();
        world.wal_dir.damage(&name, 60);
        let filler = "x".repeat(4000);
        for number in 0..40 {
            append_to(&node, "large", number, &format!("{number}{filler}")).await?;
        }
        world.env.sleep(Duration::from_secs(3)).await;
        let ingester = &node.ingester;
        let stats = ingester.shared.tenants.find(&"acme".parse().unwrap()).unwrap().rows.stats();
        assert_eq!((stats.rows, stats.files), (0, 1));
        assert!(ingester.shared.log.files().len() <= MAX_LOG_FILES + 1);
        assert_eq!(rows(&node.service).await?.len(), 2);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

const FILES: LogSettings = LogSettings {
    sync: SyncMode::Always,
    file_bytes: 8192,
    budget_bytes: 0,
    full_threshold: 0.85,
    queue_bytes: 64 << 20,
    queue_records: 10_000,
};

fn begin(world: &World) -> Result<TestNode, larch_runtime::StartError> {
    try_start(world, FILES, &generous(), usize::MAX, &IngesterSettings::default())
}

/// Pushes a few rows of one tenant, then rows of another until the first are copied, and flushes in the end.
async fn script(world: &World, node: &TestNode, acknowledged: &parking_lot::Mutex<BTreeSet<String>>) {
    let filler = "x".repeat(7000);
    for round in 0..3_u64 {
        let line = format!("round {round}");
        if append_to(node, "acme", round, &line).await.is_ok() {
            acknowledged.lock().insert(line);
        }
        for number in 0..5 {
            drop(append_to(node, "other", round * 5 + number, &format!("{round} {number}{filler}")).await);
        }
        world.env.sleep(Duration::from_secs(2)).await;
    }
    let tenant = Some(context().tenant);
    let request = FlushRequest { tenant, any_of: Vec::new(), wait_for_upload: false };
    drop(node.service.flush(context().call, request).await);
    drop(append_to(node, "other", 99, "after the flush").await);
}

/// The power fails at each disk write in turn. After one restart and after two, every acknowledged line exists once.
#[test]
fn a_crash_at_any_step_loses_and_duplicates_nothing() {
    let mut runs_with_copies = 0;
    for calls in 0..2000 {
        let ((finished, copied), _) = run(calls, |world| async move {
            world.fuse.blow_after(calls);
            let acknowledged = parking_lot::Mutex::new(BTreeSet::new());
            let mut finished = false;
            let mut copied = 0;
            if let Ok(node) = begin(&world) {
                let running = Box::pin(script(&world, &node, &acknowledged));
                finished = matches!(select(running, Box::pin(world.fuse.blown())).await, Either::Left(_));
                copied = node.ingester.metrics.flush.copied_bytes.get();
                world.wal_dir.power_cut();
                drop(node.scope.close(Duration::from_secs(1)).await);
            } else {
                world.wal_dir.power_cut();
            }
            world.fuse.reset();
            let acknowledged = acknowledged.into_inner();
            for _ in 0..2 {
                let node = begin(&world).unwrap();
                let found = rows(&node.service).await.unwrap();
                assert!(found.values().all(|count| *count == 1), "{calls}: {found:?}");
                let lines: BTreeSet<String> = found.into_keys().collect();
                assert!(lines.is_superset(&acknowledged), "{calls}: {acknowledged:?} in {lines:?}");
                world.env.sleep(Duration::from_secs(3)).await;
                if let Some(tenant) = node.ingester.shared.tenants.find(&context().tenant) {
                    let stats = tenant.rows.stats();
                    let stats = (stats.rows as usize, stats.files);
                    assert!(
                        stats == (lines.len(), 0) || stats == (0, 1),
                        "{calls}: {stats:?} of {}",
                        lines.len()
                    );
                }
                world.wal_dir.power_cut();
                drop(node.scope.close(Duration::from_secs(1)).await);
            }
            (finished, copied)
        });
        runs_with_copies += u64::from(copied > 0);
        if finished {
            assert!(runs_with_copies > 10, "rows were copied in {runs_with_copies} of {calls} runs");
            return;
        }
    }
    panic!("the script ends");
}
