//! A whole ingester on a simulated disk and object store.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use larch_limits::{LimitsSettings, OperationalSettings};
use larch_proto::Direction;
use larch_role::TenantLimits;
use larch_rpc::Deadline;
use larch_runtime::Scope;
use larch_store::{Backing, Catalog, Deletes, Store, StoreOptions};
use larch_telemetry::{Namespace, Registry};
use larch_testkit::sim::{World, run};
use larch_testkit::soak;
use larch_types::{ByteSize, RequestId, TenantId, TraceContext};
use larch_wal::{LogMetrics, LogSettings, SyncMode};

use super::*;
use crate::flush::flush_everything;
use crate::ingester::Setup;
use crate::ingester::metrics::Metrics;
use crate::replay::Replay;
use crate::settings::IngesterSettings;
use crate::testing::{push, selection};

const APP: &str = "{app=\"a\"}";

mod cleanup;
mod copy_forward;
mod hostile;
mod imports;
mod log_files;
mod set_aside;
mod shutdown;
mod sync_modes;
mod uploads;

/// An ingester from its start to its end. A restart is a new one on the same simulated disk.
struct TestNode {
    service: IngesterService,
    ingester: Arc<Ingester>,
    scope: Scope,
    store: Store,
}

impl TestNode {
    /// The catalog as another process reads it.
    fn fresh_catalog(&self, world: &World) -> Catalog {
        Catalog::new(self.store.clone(), world.env.clone(), &Registry::default())
    }
}

fn limits(change: impl FnOnce(&mut LimitsSettings)) -> TenantLimits {
    let mut limits = LimitsSettings::default();
    change(&mut limits);
    TenantLimits::new(limits, OperationalSettings::default())
}

fn start(world: &World, sync: SyncMode, limits: &TenantLimits, memory_bytes: usize) -> TestNode {
    start_with_log(world, LogSettings { sync, ..LogSettings::default() }, limits, memory_bytes)
}

fn start_with_log(world: &World, log: LogSettings, limits: &TenantLimits, memory_bytes: usize) -> TestNode {
    try_start(world, log, limits, memory_bytes, &IngesterSettings::default()).unwrap()
}

/// Uploads are off until a test starts them.
fn try_start(
    world: &World,
    log: LogSettings,
    limits: &TenantLimits,
    memory_bytes: usize,
    settings: &IngesterSettings,
) -> Result<TestNode, larch_runtime::StartError> {
    let mut settings = settings.clone();
    settings.wal.replay_memory_ceiling = ByteSize::bytes(memory_bytes as u64);
    settings.wal.disk_full_threshold = log.full_threshold;
    let registry = Registry::new("loki".parse::<Namespace>().unwrap());
    let metrics = Metrics::new(&registry);
    let replay = Replay {
        env: world.env.clone(),
        limits: limits.clone(),
        metrics: metrics.replay.clone(),
        flush_metrics: metrics.flush.clone(),
        log_metrics: LogMetrics::new(&registry, &world.env),
        max_memory_bytes: memory_bytes,
    };
    let dir: Arc<dyn larch_wal::Dir> = Arc::new(world.wal_dir.clone());
    let (recovery, replayed) = replay.run(&dir, log)?;
    let options = StoreOptions::default();
    let store =
        Store::new(Backing::other(Arc::new(world.store.clone())), options, world.env.clone(), &registry);
    let setup = Setup {
        env: world.env.clone(),
        limits: limits.clone(),
        settings,
        dir,
        store: store.clone(),
        catalog: Catalog::new(store.clone(), world.env.clone(), &registry),
        deletes: Deletes::new(store.clone(), world.env.clone()),
        metrics,
    };
    let scope = Scope::default();
    let ingester = Arc::new(Ingester::new(setup, recovery, replayed, &scope));
    ingester.start_flushes();
    let service = IngesterService::default();
    service.open(Arc::clone(&ingester));
    Ok(TestNode { service, ingester, scope, store })
}

fn context() -> TenantContext {
    let call = CallContext {
        request: RequestId::from_random(1),
        trace: TraceContext::new(1, 1, 0).unwrap(),
        deadline: Deadline::after(Duration::from_secs(3600)),
    };
    TenantContext { tenant: "acme".parse::<TenantId>().unwrap(), call }
}

async fn rows(service: &IngesterService) -> Result<BTreeMap<String, u32>, CallError> {
    let request = ReadRequest {
        selection: selection(&[], 0, i64::MAX),
        needles: Vec::new(),
        direction: Direction::Forward,
        limit: 0,
        deletes_known: Vec::new(),
        max_chunk_bytes: 0,
    };
    let mut answer = service.read(context(), request).await?.body;
    let mut lines = BTreeMap::new();
    while let Some(batch) = answer.next().await {
        for row in batch?.into_rows().unwrap().rows {
            *lines.entry(String::from_utf8(row.line.to_vec()).unwrap()).or_insert(0) += 1;
        }
    }
    Ok(lines)
}

/// Times and lines of a query, in its order.
async fn rows_in_order(
    service: &IngesterService,
    direction: Direction,
    limit: u64,
) -> Result<Vec<(i64, String)>, CallError> {
    let request = ReadRequest {
        selection: selection(&[], 0, i64::MAX),
        needles: Vec::new(),
        direction,
        limit,
        deletes_known: Vec::new(),
        max_chunk_bytes: 0,
    };
    let mut answer = service.read(context(), request).await?.body;
    let mut rows = Vec::new();
    while let Some(batch) = answer.next().await {
        for row in batch?.into_rows().unwrap().rows {
            rows.push((row.timestamp.nanos(), String::from_utf8(row.line.to_vec()).unwrap()));
        }
    }
    Ok(rows)
}

async fn flush(service: &IngesterService) -> Result<u64, CallError> {
    let request = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: false };
    Ok(service.flush(context().call, request).await?.segments)
}

async fn append_line(
    service: &IngesterService,
    stamp: u128,
    time: i64,
    line: &str,
) -> Result<AppendResponse, CallError> {
    let request = push(stamp, &[(APP, time, line)]);
    service.append(context(), Arc::unwrap_or_clone(request)).await
}

/// Pushes from four clients and adds the acknowledged lines to the list.
async fn push_lines(world: &World, node: &TestNode, round: u64, acknowledged: &mut Vec<String>) {
    let clients = (0..4_u64).map(|client| async move {
        let mut lines = Vec::new();
        for number in 0..world.env.random.below(20) {
            let line = format!("{round}-{client}-{number}");
            let stamp = u128::from(round << 32 | client << 16 | number);
            if append_line(&node.service, stamp, number as i64, &line).await.is_ok() {
                lines.push(line);
            }
            world.env.sleep(Duration::from_millis(world.env.random.below(3))).await;
        }
        lines
    });
    for lines in join_all(clients).await {
        acknowledged.extend(lines);
    }
}

/// Restarts an ingester again and again, each time after a power loss. Returns the number of acknowledged lines that are
/// lost.
async fn restart_after_power_losses(world: World, sync: SyncMode, count: u64) -> usize {
    let limits = limits(|_| {});
    let mut acknowledged = Vec::new();
    for round in 0..count {
        let node = start(&world, sync, &limits, usize::MAX);
        let found = rows(&node.service).await.unwrap();
        assert!(found.values().all(|count| *count == 1), "every line exists once");
        let lost = acknowledged.iter().filter(|line| !found.contains_key(*line)).count();
        if lost > 0 {
            return lost;
        }
        push_lines(&world, &node, round, &mut acknowledged).await;
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
    }
    0
}

#[test]
fn acknowledged_lines_survive_a_power_loss() {
    for seed in soak::seeds(8, 1000) {
        assert_eq!(
            run(seed, |world| restart_after_power_losses(world, SyncMode::Always, 10)).0,
            0,
            "seed {seed}"
        );
    }
    let lost: usize =
        (0..20).map(|seed| run(seed, |world| restart_after_power_losses(world, SyncMode::Never, 10)).0).sum();
    assert!(lost > 0, "without syncs some lines are lost, so the test can detect a loss");
}

#[test]
fn a_full_disk_refuses_pushes_and_answers_queries() {
    let (result, _) = run(1, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append_line(&node.service, 1, 1, "before").await?;
        world.wal_dir.set_capacity(2000);
        let refused = append_line(&node.service, 2, 2, &"x".repeat(5000)).await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::TooMany, "{refused}");
        assert_eq!(rows(&node.service).await?.len(), 1, "queries do not see refused rows");
        world.wal_dir.set_capacity(1 << 30);
        world.env.sleep(Duration::from_secs(3)).await;
        append_line(&node.service, 3, 3, "after").await?;
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        let found = rows(&node.service).await?;
        assert!(found.contains_key("before") && found.contains_key("after"));
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_read_only_disk_refuses_pushes_and_answers_queries() {
    let (result, _) = run(2, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append_line(&node.service, 1, 1, "before").await?;
        world.wal_dir.set_read_only(true);
        let refused = append_line(&node.service, 2, 2, "refused").await.unwrap_err();
        assert!(refused.text().contains("write-ahead log"), "{refused}");
        assert_eq!(rows(&node.service).await?.len(), 1);
        world.wal_dir.set_read_only(false);
        world.env.sleep(Duration::from_secs(3)).await;
        append_line(&node.service, 3, 3, "after").await?;
        assert_eq!(rows(&node.service).await?.len(), 2);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_stream_over_its_limit_is_refused_as_a_whole() {
    let (result, _) = run(3, |world| async move {
        let limits = limits(|limits| {
            limits.max_global_streams_per_user = 1;
            limits.per_stream_rate_limit = ByteSize::bytes(10);
            limits.per_stream_rate_limit_burst = ByteSize::bytes(10);
        });
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        let request = push(1, &[(APP, 1, "12345"), ("{app=\"b\"}", 1, "other"), (APP, 2, "12345")]);
        let answer = node.service.append(context(), Arc::unwrap_or_clone(request)).await?;
        assert_eq!(answer.outcomes[0].refusal, None);
        let refusal = answer.outcomes[1].refusal.as_ref().unwrap();
        assert!(refusal.text.starts_with("maximum active stream limit exceeded"), "{}", refusal.text);
        let answer = append_line(&node.service, 2, 3, "1").await?;
        let refusal = answer.outcomes[0].refusal.as_ref().unwrap();
        assert!(refusal.text.contains("Per stream rate limit exceeded (limit: 10B/sec)"), "{}", refusal.text);
        assert_eq!(rows(&node.service).await?.values().sum::<u32>(), 2);
        let again = push(3, &[(APP, 1, "12345")]);
        world.env.sleep(Duration::from_secs(1)).await;
        let answer = node.service.append(context(), Arc::unwrap_or_clone(again)).await?;
        assert_eq!((answer.outcomes[0].duplicate_rows, answer.outcomes[0].duplicate_bytes), (1, 5));
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn memory_has_a_limit() {
    let (result, _) = run(4, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), 200_000);
        // Without this, flushes would start at half of the limit.
        world.wal_dir.refuse_names(Some(".seg-new"));
        let mut refused = None;
        for number in 0..1000 {
            if let Err(error) = append_line(&node.service, number, number as i64, &"y".repeat(1000)).await {
                refused = Some((number, error));
                break;
            }
        }
        let (number, error) = refused.expect("the limit is reached");
        assert_eq!(error.kind(), ErrorKind::TooMany);
        assert!(number > 10, "{number} rows fit");
        assert_eq!(rows(&node.service).await?.values().sum::<u32>(), number as u32);
        world.wal_dir.refuse_names(None);
        world.env.sleep(Duration::from_secs(5)).await;
        append_line(&node.service, 1000, 1000, "fits again").await?;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn invalid_rows_are_refused_before_they_are_logged() {
    let (result, _) = run(5, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        for labels in ["{b=\"1\",a=\"2\"}", "app", "{app=\"\"}"] {
            let request = push(1, &[(labels, 1, "x")]);
            let refused = node.service.append(context(), Arc::unwrap_or_clone(request)).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::Invalid, "{labels}");
        }
        let line = "z".repeat(larch_segment::MAX_LINE_BYTES + 1);
        let refused = append_line(&node.service, 1, 1, &line).await.unwrap_err();
        assert!(!refused.kind().row().retryable, "{refused}");
        assert_eq!(node.ingester.shared.log.used_bytes(), node.ingester.shared.log.files()[0].bytes);
        assert_eq!(rows(&node.service).await?.len(), 0);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_tail_starts_after_the_applied_pushes() {
    let (result, _) = run(6, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append_line(&node.service, 1, 1, "read").await?;
        let request = SubscribeRequest {
            selection: selection(&[], 0, i64::MAX),
            needles: Vec::new(),
            from: None,
            missed_for: None,
        };
        let mut tail = node.service.subscribe(context(), request).await?;
        append_line(&node.service, 2, 2, "live").await?;
        let Some(Ok(TailEvent::Rows { batch, position })) = tail.body.next().await else { panic!() };
        assert_eq!((batch.rows.len(), &batch.rows[0].line[..]), (1, &b"live"[..]));
        assert!(position > tail.head.position);
        let Some(Ok(TailEvent::Rows { batch, .. })) = tail.body.next().await else { panic!() };
        assert_eq!(batch.rows.len(), 0, "a heartbeat");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// Runs random pushes, repeated pushes, flushes and restarts. After each step, queries in both directions and with a
/// limit return the rows of a model.
async fn history(world: World, steps: u64) {
    let limits = limits(|_| {});
    let mut node = start(&world, SyncMode::Always, &limits, usize::MAX);
    let mut model: Vec<(i64, String)> = Vec::new();
    for step in 0..steps {
        match world.env.random.below(10) {
            0..=4 => {
                // Few different times and lines make many duplicates.
                let time = 1 + world.env.random.below(3) as i64 * 86_400_000_000_000;
                let line = format!("line {}", world.env.random.below(40));
                append_line(&node.service, u128::from(step), time, &line).await.unwrap();
                if !model.contains(&(time, line.clone())) {
                    model.push((time, line));
                }
            }
            5 | 6 => {
                flush(&node.service).await.unwrap();
            }
            7 => {
                world.wal_dir.power_cut();
                drop(node.scope.close(Duration::from_secs(1)).await);
                node = start(&world, SyncMode::Always, &limits, usize::MAX);
            }
            8 => {
                drop(node.scope.close(Duration::from_secs(1)).await);
                node = start(&world, SyncMode::Always, &limits, usize::MAX);
            }
            _ => world.env.sleep(Duration::from_secs(2)).await,
        }
        // Rows with equal times are sorted by push stamp, and stamps rise here.
        let mut forward = model.clone();
        forward.sort_by_key(|(time, _)| *time);
        let backward: Vec<_> = forward.iter().rev().cloned().collect();
        assert_eq!(
            rows_in_order(&node.service, Direction::Forward, 0).await.unwrap(),
            forward,
            "step {step}"
        );
        assert_eq!(rows_in_order(&node.service, Direction::Backward, 0).await.unwrap(), backward);
        let limit = 1 + world.env.random.below(5) as usize;
        let mut first = limit.min(forward.len());
        // All rows with the time of the last one are returned.
        while first > 0 && first < forward.len() && forward[first].0 == forward[first - 1].0 {
            first += 1;
        }
        let limited = rows_in_order(&node.service, Direction::Forward, limit as u64).await.unwrap();
        assert_eq!(limited, forward[..first]);
    }
}

#[test]
fn memory_and_files_give_the_same_rows() {
    for seed in soak::seeds(6, 600) {
        run(seed, |world| history(world, 60));
    }
}

#[test]
fn flushes_free_the_log() {
    let (result, _) = run(7, |world| async move {
        let limits = limits(|limits| limits.per_stream_rate_limit_burst = ByteSize::gib(1));
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        let line = "x".repeat(1 << 20);
        for number in 0..140 {
            append_line(&node.service, number, number as i64, &format!("{number}{line}")).await?;
            world.env.sleep(Duration::from_millis(100)).await;
        }
        world.env.sleep(Duration::from_secs(5)).await;
        let ingester = &node.ingester;
        let stats = ingester.shared.tenants.all()[0].rows.stats();
        assert!(
            stats.raw_bytes < 80 << 20,
            "rows are flushed at 64 MiB, and {} bytes are in memory",
            stats.raw_bytes
        );
        assert!(stats.files >= 1, "{} files", stats.files);
        assert!(
            ingester.shared.log.used_bytes() < 140 << 20,
            "{} bytes of log",
            ingester.shared.log.used_bytes()
        );
        assert!(
            ingester.shared.tenants.memory_bytes() < 200 << 20,
            "{} bytes of memory",
            ingester.shared.tenants.memory_bytes()
        );
        assert_eq!(rows(&node.service).await?.len(), 140);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_single_old_row_is_flushed() {
    let (result, _) = run(8, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append_line(&node.service, 1, 1, "old").await?;
        world.env.sleep(Duration::from_secs(7300)).await;
        let tenant = Arc::clone(&node.ingester.shared.tenants.all()[0]);
        let stats = tenant.rows.stats();
        assert_eq!((stats.rows, stats.files), (0, 1), "flushed after two hours");
        assert!(tenant.rows.oldest_file_record().is_some_and(|at| at.0 > 0), "the log lists the file");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// Rows and files of quiet tenants do not keep the log records of a busy one.
#[test]
fn quiet_tenants_do_not_keep_the_log() {
    let (result, _) = run(10, |world| async move {
        let limits = limits(|limits| limits.per_stream_rate_limit_burst = ByteSize::gib(1));
        let small_files = LogSettings { file_bytes: 1 << 20, ..LogSettings::default() };
        let node = start_with_log(&world, small_files.clone(), &limits, usize::MAX);
        let quiet = |line: &str, time| push(time as u128, &[(APP, time, line)]);
        let of = |tenant: &str| TenantContext { tenant: tenant.parse().unwrap(), ..context() };
        node.service.append(of("filed"), Arc::unwrap_or_clone(quiet("filed", 1))).await?;
        flush(&node.service).await?;
        node.service.append(of("held"), Arc::unwrap_or_clone(quiet("held", 2))).await?;
        let line = "y".repeat(256 << 10);
        for number in 0..60 {
            append_line(&node.service, number, number as i64, &format!("{number}{line}")).await?;
            world.env.sleep(Duration::from_millis(500)).await;
        }
        world.env.sleep(Duration::from_secs(5)).await;
        let ingester = &node.ingester;
        assert!(
            ingester.shared.log.used_bytes() < 10 << 20,
            "{} bytes of log",
            ingester.shared.log.used_bytes()
        );
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = start_with_log(&world, small_files, &limits, usize::MAX);
        let ingester = &node.ingester;
        for (tenant, rows, files) in [("filed", 0, 1), ("held", 1, 0)] {
            let found = ingester.shared.tenants.find(&tenant.parse().unwrap()).unwrap().rows.stats();
            assert_eq!((found.rows, found.files), (rows, files), "{tenant}");
        }
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_failed_flush_is_repeated() {
    let (result, _) = run(9, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append_line(&node.service, 1, 1, "one").await?;
        world.wal_dir.fail_syncs(1000);
        for _ in 0..3 {
            assert!(flush(&node.service).await.is_err());
        }
        let refused = append_line(&node.service, 2, 2, "two").await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::TooMany, "{refused}");
        assert_eq!(rows(&node.service).await?.len(), 1);
        world.wal_dir.fail_syncs(0);
        world.env.sleep(Duration::from_secs(5)).await;
        append_line(&node.service, 3, 3, "three").await?;
        assert_eq!(rows(&node.service).await?.len(), 2);
        assert_eq!(node.ingester.shared.tenants.all()[0].rows.stats().files, 1);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// The record that lists a file may be lost, and then the file is the only copy of its rows.
#[test]
fn a_damaged_log_keeps_unlisted_files() {
    use larch_wal::Dir;
    let segments = |world: &World| {
        let names = world.wal_dir.list().unwrap();
        names.into_iter().filter(|name| name.as_str().ends_with(".seg")).collect::<Vec<_>>()
    };
    let (result, _) = run(11, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append_line(&node.service, 1, 1, "one").await?;
        flush(&node.service).await?;
        drop(node.scope.close(Duration::from_secs(1)).await);
        let before = segments(&world);
        assert_eq!(before.len(), 1);
        for name in world.wal_dir.list().unwrap() {
            if name.as_str().ends_with(".wal") {
                world.wal_dir.remove(&name).unwrap();
            }
        }
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        assert_eq!(segments(&world), before);
        append_line(&node.service, 2, 2, "two").await?;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}
