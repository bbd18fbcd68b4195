//! A tenant whose rows cannot be flushed: its pushes are refused, the log is freed, and no row is lost.

use futures_util::future::{Either, select};
use larch_wal::Dir;

use super::*;

/// Each push starts one or two log files.
const SMALL: u64 = 4096;

fn log() -> LogSettings {
    LogSettings { file_bytes: SMALL, ..LogSettings::default() }
}

fn begin(world: &World) -> TestNode {
    start_with_log(world, log(), &limits(|_| {}), usize::MAX)
}

fn other() -> TenantContext {
    TenantContext { tenant: "other".parse().unwrap(), ..context() }
}

async fn append_other(node: &TestNode, number: u128) -> Result<(), CallError> {
    let request = push(number, &[(APP, number as i64, &"o".repeat(2000))]);
    node.service.append(other(), Arc::unwrap_or_clone(request)).await.map(drop)
}

async fn flush_tenant(node: &TestNode) -> Result<u64, CallError> {
    let tenant = Some(context().tenant);
    let request = FlushRequest { tenant, any_of: Vec::new(), wait_for_upload: false };
    Ok(node.service.flush(context().call, request).await?.segments)
}

fn copies(world: &World) -> Vec<larch_wal::FileName> {
    let names = world.wal_dir.list().unwrap();
    names.into_iter().filter(|name| name.as_str().ends_with(".rows")).collect()
}

async fn end(world: &World, node: TestNode) {
    world.wal_dir.power_cut();
    drop(node.scope.close(Duration::from_secs(1)).await);
}

/// Lets three flushes of the tenant fail, so that its rows are set aside.
async fn set_aside(world: &World, node: &TestNode) -> Result<(), CallError> {
    append_line(&node.service, 1, 1, "one").await?;
    append_line(&node.service, 2, 2, "two").await?;
    world.wal_dir.refuse_names(Some(".seg-new"));
    for _ in 0..3 {
        assert!(flush_tenant(node).await.is_err());
    }
    Ok(())
}

#[test]
fn other_tenants_go_on() {
    let (result, _) = run(1, |world| async move {
        let mut node = begin(&world);
        set_aside(&world, &node).await?;
        let ingester = &node.ingester;
        let refused = append_line(&node.service, 3, 3, "three").await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::TooMany, "{refused}");
        assert_eq!(copies(&world).len(), 1);
        assert!(ingester.flusher.set_aside.used() > 0);
        // The log can be freed of the other tenant's rows because the first tenant's are set aside.
        world.wal_dir.refuse_names(None);
        for number in 0..20 {
            append_other(&node, number).await?;
        }
        world.wal_dir.refuse_names(Some(".acme.seg-new"));
        flush(&node.service).await.unwrap_err();
        let stats = ingester.shared.tenants.find(&other().tenant).unwrap().rows.stats();
        assert!(stats.rows == 0 && stats.files > 0, "a flush of all tenants goes on after a failure");
        world.env.sleep(Duration::from_secs(3)).await;
        assert!(
            ingester.shared.log.used_bytes() < 3 * SMALL,
            "{} bytes of log",
            ingester.shared.log.used_bytes()
        );
        assert_eq!(
            rows(&node.service).await?,
            BTreeMap::from([("one".to_owned(), 1), ("two".to_owned(), 1)])
        );
        for _ in 0..2 {
            end(&world, node).await;
            node = begin(&world);
            assert_eq!(rows(&node.service).await?.into_values().sum::<u32>(), 2, "they are restored");
            assert_eq!(
                append_line(&node.service, 4, 4, "four").await.unwrap_err().kind(),
                ErrorKind::TooMany
            );
            assert!(node.ingester.flusher.set_aside.used() > 0);
            world.env.sleep(Duration::from_secs(100)).await;
            assert_eq!(copies(&world).len(), 1, "the rows are copied only once");
        }
        world.wal_dir.refuse_names(None);
        world.env.sleep(Duration::from_secs(61)).await;
        append_line(&node.service, 5, 5, "five").await?;
        assert_eq!(rows(&node.service).await?.into_values().sum::<u32>(), 3);
        assert_eq!((copies(&world).len(), node.ingester.flusher.set_aside.used()), (0, 0));
        end(&world, node).await;
        let node = begin(&world);
        assert_eq!(rows(&node.service).await?.into_values().collect::<Vec<_>>(), [1, 1, 1]);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn set_aside_files_have_their_own_budget() {
    let (result, _) = run(2, |world| async move {
        let mut settings = IngesterSettings::default();
        settings.wal.set_aside_budget = ByteSize::bytes(200);
        let node = try_start(&world, log(), &limits(|_| {}), usize::MAX, &settings).unwrap();
        set_aside(&world, &node).await?;
        assert_eq!((copies(&world).len(), node.ingester.flusher.set_aside.used()), (0, 0));
        assert!(append_line(&node.service, 3, 3, "three").await.is_err());
        end(&world, node).await;
        let node = begin(&world);
        assert_eq!(rows(&node.service).await?.len(), 2, "they are still in the log");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn readable_rows_of_a_damaged_file_are_restored() {
    let (result, _) = run(3, |world| async move {
        let node = begin(&world);
        set_aside(&world, &node).await?;
        for number in 0..10 {
            append_other(&node, number).await?;
        }
        world.env.sleep(Duration::from_secs(3)).await;
        end(&world, node).await;
        let name = copies(&world).remove(0);
        let bytes = world.wal_dir.open(&name).unwrap().size().unwrap();
        world.wal_dir.damage(&name, bytes - 1);
        let node = begin(&world);
        let found = rows(&node.service).await?;
        assert!(found.contains_key("one"), "{found:?}");
        world.wal_dir.refuse_names(None);
        world.env.sleep(Duration::from_secs(3)).await;
        append_line(&node.service, 5, 5, "five").await?;
        assert_eq!(copies(&world).len(), 0);
        let names: Vec<String> = world.wal_dir.list().unwrap().iter().map(ToString::to_string).collect();
        assert!(names.contains(&format!("{name}-damaged")), "{names:?}");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// Pushes rows before and after the tenant is set aside.
async fn script(world: &World, node: &TestNode, acknowledged: &parking_lot::Mutex<Vec<String>>) {
    for (number, line) in ["one", "two", "three"].into_iter().enumerate() {
        if append_line(&node.service, number as u128, number as i64, line).await.is_ok() {
            acknowledged.lock().push(line.to_owned());
        }
        if number == 1 {
            world.wal_dir.refuse_names(Some(".acme.seg-new"));
            world.env.sleep(Duration::from_secs(1)).await;
            for _ in 0..4 {
                drop(flush_tenant(node).await);
            }
            for number in 0..4 {
                drop(append_other(node, number).await);
            }
            drop(flush(&node.service).await);
            world.wal_dir.refuse_names(None);
            drop(flush_tenant(node).await);
        }
    }
}

#[test]
fn a_crash_at_any_step_loses_nothing() {
    for calls in 0.. {
        let (finished, _) = run(calls, |world| async move {
            world.fuse.blow_after(calls);
            let acknowledged = parking_lot::Mutex::new(Vec::new());
            let mut finished = false;
            let node = try_start(&world, log(), &limits(|_| {}), usize::MAX, &IngesterSettings::default());
            if let Ok(node) = node {
                let running = Box::pin(script(&world, &node, &acknowledged));
                finished = matches!(select(running, Box::pin(world.fuse.blown())).await, Either::Left(_));
                end(&world, node).await;
            } else {
                world.wal_dir.power_cut();
            }
            world.fuse.reset();
            world.wal_dir.refuse_names(None);
            let acknowledged = acknowledged.into_inner();
            for _ in 0..2 {
                let node = begin(&world);
                world.env.sleep(Duration::from_secs(3)).await;
                let found = rows(&node.service).await.unwrap();
                assert!(found.values().all(|count| *count == 1), "{calls}: {found:?}");
                for line in &acknowledged {
                    assert!(found.contains_key(line), "{calls}: {line} of {acknowledged:?} in {found:?}");
                }
                assert_eq!(copies(&world).len(), 0, "{calls}");
                end(&world, node).await;
            }
            finished
        });
        if finished {
            return;
        }
    }
}
