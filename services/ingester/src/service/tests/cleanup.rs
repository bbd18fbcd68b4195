//! Freeing resources: log files on a nearly full disk, idle tenants and uploaded files.

use larch_types::SegmentId;
use larch_wal::Dir;

use super::uploads::{begin, check_once, flush_and_wait};
use super::*;

fn of(tenant: &str) -> TenantContext {
    TenantContext { tenant: tenant.parse().unwrap(), ..context() }
}

async fn append_to(node: &TestNode, tenant: u64, number: u64) -> Result<(), CallError> {
    let line = format!("{number}{}", "x".repeat(10_000));
    let request = push(u128::from(number), &[(APP, number as i64, &line)]);
    node.service.append(of(&format!("tenant-{tenant}")), Arc::unwrap_or_clone(request)).await.map(drop)
}

/// Fills the log with rows of many small tenants. A refused push must succeed on a retry. Returns the number of refusals.
async fn fill(world: &World, node: &TestNode) -> Result<u64, CallError> {
    let mut refused = 0;
    for number in 0..1200 {
        let mut tries = 0;
        while let Err(error) = append_to(node, number % 10, number).await {
            assert_eq!(error.kind(), ErrorKind::TooMany, "{error}");
            tries += 1;
            if tries == 10 {
                return Err(error);
            }
            refused += 1;
            world.env.sleep(Duration::from_secs(1)).await;
        }
        world.env.sleep(Duration::from_millis(20)).await;
    }
    Ok(refused)
}

fn generous() -> TenantLimits {
    limits(|limits| limits.per_stream_rate_limit_burst = ByteSize::gib(1))
}

const SMALL_FILES: u64 = 512 << 10;

#[test]
fn flushes_free_a_budget_that_the_log_has_filled() {
    for store_is_away in [false, true] {
        let (result, _) = run(1, |world| async move {
            let mut settings = IngesterSettings::default();
            settings.wal.disk_budget = ByteSize::bytes(8 * SMALL_FILES);
            let log = LogSettings { file_bytes: SMALL_FILES, ..LogSettings::default() };
            let node = try_start(&world, log, &generous(), usize::MAX, &settings).unwrap();
            node.ingester.start_uploads();
            if store_is_away {
                world.store.refuse(1000);
            }
            fill(&world, &node).await
        });
        result.unwrap();
    }
}

#[test]
fn flushes_free_a_disk_that_the_log_has_filled() {
    let (result, _) = run(2, |world| async move {
        world.wal_dir.set_capacity(8 * SMALL_FILES);
        let log = LogSettings { file_bytes: SMALL_FILES, ..LogSettings::default() };
        let node = start_with_log(&world, log, &generous(), usize::MAX);
        node.ingester.start_uploads();
        fill(&world, &node).await
    });
    assert!(result.unwrap() > 0, "the disk was full several times");
}

#[test]
fn idle_tenants_are_forgotten() {
    let (result, _) = run(3, |world| async move {
        let node = begin(&world);
        let ingester = Arc::clone(&node.ingester);
        for tenant in 0..50 {
            append_to(&node, tenant, tenant).await?;
        }
        append_line(&node.service, 99, 99, "here").await?;
        let request = || SubscribeRequest {
            selection: selection(&[], 0, 1),
            needles: vec![],
            from: None,
            missed_for: None,
        };
        let tail = node.service.subscribe(of("listens"), request()).await?;
        let count = || {
            ingester.forget_idle();
            ingester.shared.tenants.count()
        };
        assert_eq!(count(), 52);
        flush(&node.service).await?;
        world.env.sleep(Duration::from_secs(20 * 60)).await;
        assert_eq!(count(), 52, "their segments are still named");
        // A push on its way holds its tenant like this.
        let in_use = ingester.shared.tenants.find(&of("tenant-7").tenant).unwrap();
        world.env.sleep(Duration::from_secs(20 * 60)).await;
        assert_eq!(count(), 2, "one is held, and one has a live tail");
        drop((in_use, tail));
        assert_eq!(count(), 1, "the tail may reconnect");
        world.env.sleep(Duration::from_secs(31)).await;
        assert_eq!((count(), ingester.shared.tenants.memory_bytes()), (0, 0));
        append_line(&node.service, 100, 100, "again").await?;
        assert_eq!(rows(&node.service).await?.len(), 1);
        check_once(&world, &node, &["here", "again"]).await;
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = begin(&world);
        check_once(&world, &node, &["here", "again"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_failed_removal_is_repeated() {
    let (result, _) = run(4, |world| async move {
        let node = begin(&world);
        let ingester = Arc::clone(&node.ingester);
        append_line(&node.service, 1, 1, "one").await?;
        flush_and_wait(&node).await?;
        let first: SegmentId = ingester.shared.tenants.all()[0].rows.handed_over()[0].file_id();
        append_line(&node.service, 2, 2, "two").await?;
        flush_and_wait(&node).await?;
        let both = ingester.shared.capacity.disk.uploaded();
        let kept = crate::segment_file::name::finished(first, &context().tenant);
        world.wal_dir.keep_names(Some(kept.as_str()));
        world.env.sleep(Duration::from_secs(3600)).await;
        let left = ingester.shared.capacity.disk.uploaded();
        assert!(left > 0 && left < both, "{left} of {both}: only one file is removed");
        assert!(world.wal_dir.list().unwrap().contains(&kept));
        world.wal_dir.keep_names(None);
        world.env.sleep(Duration::from_secs(10)).await;
        assert_eq!(ingester.shared.capacity.disk.uploaded(), 0);
        assert!(!world.wal_dir.list().unwrap().contains(&kept));
        Ok::<(), CallError>(())
    });
    result.unwrap();
}
