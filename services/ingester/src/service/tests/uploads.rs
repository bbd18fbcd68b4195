//! Uploads: queries see each row at every moment.

use std::collections::BTreeSet;

use futures_util::future::select;
use larch_proto::{Partition, SegmentEntry};
use larch_segment::{Columns, Decoder, Segment};
use larch_store::SegmentPlace;
use larch_types::SegmentId;
use larch_wal::Dir;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);
const DAY_NANOS: i64 = 86_400_000_000_000;

fn tenant() -> TenantId {
    context().tenant
}

pub(super) fn begin(world: &World) -> TestNode {
    begin_with(world, |_| {})
}

fn begin_with(world: &World, change: impl FnOnce(&mut IngesterSettings)) -> TestNode {
    let mut settings = IngesterSettings::default();
    change(&mut settings);
    let node = try_start(world, LogSettings::default(), &limits(|_| {}), usize::MAX, &settings).unwrap();
    node.ingester.start_uploads();
    node
}

/// Ends with a power loss.
pub(super) async fn end(world: &World, node: TestNode) {
    world.wal_dir.power_cut();
    drop(node.scope.close(Duration::from_secs(1)).await);
}

/// The head of a query, and how often each line is in its rows.
async fn read(node: &TestNode) -> (ReadHead, BTreeMap<String, u32>) {
    let request = ReadRequest {
        selection: selection(&[], 0, i64::MAX),
        needles: Vec::new(),
        direction: Direction::Forward,
        limit: 0,
        deletes_known: Vec::new(),
        max_chunk_bytes: 0,
    };
    let mut answer = node.service.read(context(), request).await.unwrap();
    let mut lines = BTreeMap::new();
    while let Some(batch) = answer.body.next().await {
        for row in batch.unwrap().into_rows().unwrap().rows {
            *lines.entry(String::from_utf8(row.line.to_vec()).unwrap()).or_insert(0) += 1;
        }
    }
    (answer.head, lines)
}

async fn head(node: &TestNode) -> ReadHead {
    read(node).await.0
}

/// The segments that an ingester names, and those in a fresh view of the catalog.
async fn segments(world: &World, node: &TestNode, named: Vec<SegmentEntry>) -> Vec<SegmentEntry> {
    let catalog = node.fresh_catalog(world);
    let mut segments: BTreeMap<SegmentId, SegmentEntry> = BTreeMap::new();
    let mut partitions: BTreeSet<Partition> =
        catalog.partitions(&tenant()).await.unwrap().into_iter().collect();
    partitions.extend(named.iter().map(|entry| entry.partition));
    for partition in partitions {
        let view = catalog.view(&tenant(), partition, Duration::ZERO).await.unwrap();
        segments.extend(view.segments().map(|entry| (entry.id, entry.clone())));
    }
    segments.extend(named.into_iter().map(|entry| (entry.id, entry)));
    segments.into_values().collect()
}

async fn lines_of(world: &World, node: &TestNode, entry: &SegmentEntry) -> Vec<String> {
    let place = SegmentPlace::of(&tenant(), entry);
    let whole = 0..entry.object_bytes;
    let read = node.fresh_catalog(world).get_ranges(&place, std::slice::from_ref(&whole)).await;
    let bytes = read.unwrap().remove(0);
    let segment = Segment::open(&bytes, entry.object_bytes).unwrap();
    assert_eq!(segment.provenance().id, entry.id);
    let mut lines = Vec::new();
    for number in 0..segment.totals().chunks {
        let chunk = segment.chunk_of(&bytes, number, Columns::ALL).unwrap();
        let mut decoder = Decoder::new();
        lines.extend(
            chunk.lines(&mut decoder).unwrap().iter().map(|line| String::from_utf8_lossy(line).into_owned()),
        );
    }
    lines
}

/// How often each line exists in the ingester and in segments together.
pub(super) async fn everywhere(world: &World, node: &TestNode) -> BTreeMap<String, u32> {
    // Queriers ask the ingesters first, too.
    let (head, mut lines) = read(node).await;
    for entry in segments(world, node, head.handed_over).await {
        for line in lines_of(world, node, &entry).await {
            *lines.entry(line).or_insert(0) += 1;
        }
    }
    lines
}

pub(super) async fn check_once(world: &World, node: &TestNode, want: &[&str]) {
    let found = everywhere(world, node).await;
    let want: BTreeMap<String, u32> = want.iter().map(|line| ((*line).to_owned(), 1)).collect();
    assert_eq!(found, want);
}

pub(super) async fn flush_and_wait(node: &TestNode) -> Result<u64, CallError> {
    let request = FlushRequest { tenant: Some(tenant()), any_of: Vec::new(), wait_for_upload: true };
    Ok(node.service.flush(context().call, request).await?.segments)
}

fn file_names(world: &World) -> Vec<String> {
    let names = world.wal_dir.list().unwrap();
    names.iter().map(ToString::to_string).filter(|name| name.ends_with(".seg")).collect()
}

#[test]
fn rows_move_from_files_to_the_store() {
    let (result, _) = run(1, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "small").await?;
        append_line(&node.service, 2, DAY_NANOS, "next day").await?;
        assert_eq!(flush_and_wait(&node).await?, 2, "a file for each day");
        assert!(rows(&node.service).await?.is_empty(), "queries now read them from the store");
        let named = head(&node).await.handed_over;
        assert_eq!(named.len(), 2);
        assert!(
            named.iter().all(|entry| entry.embedded.is_some()),
            "small segments are embedded in their entries"
        );
        check_once(&world, &node, &["small", "next day"]).await;
        assert_eq!(file_names(&world).len(), 2, "the files stay for a while");
        world.env.sleep(HOUR).await;
        assert!(head(&node).await.handed_over.is_empty());
        assert_eq!(file_names(&world).len(), 0);
        check_once(&world, &node, &["small", "next day"]).await;
        end(&world, node).await;
        let node = begin(&world);
        assert!(head(&node).await.handed_over.is_empty(), "a restart does not name them again");
        check_once(&world, &node, &["small", "next day"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// A flush of some streams flushes all rows of each tenant that has one of them.
#[test]
fn a_flush_may_be_limited_to_streams() {
    let (result, _) = run(10, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "one").await?;
        for (value, segments) in [("b", 0), ("a", 1)] {
            let any_of = selection(&[("app", larch_types::MatchOp::Equal, value)], 0, 1).any_of;
            let request = FlushRequest { tenant: Some(tenant()), any_of, wait_for_upload: true };
            assert_eq!(node.service.flush(context().call, request).await?.segments, segments, "{value}");
        }
        // The flush goes on when the client goes away.
        append_line(&node.service, 2, 2, "two").await?;
        let flushed = tokio::time::timeout(Duration::from_millis(1), flush_and_wait(&node)).await;
        assert!(flushed.is_err());
        world.env.sleep(Duration::from_secs(10)).await;
        check_once(&world, &node, &["one", "two"]).await;
        assert_eq!(node.ingester.flusher.backlog().rows, 0);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// Random text, which does not compress well.
fn noise(world: &World, bytes: usize) -> String {
    (0..bytes).map(|_| char::from(b' ' + world.env.random.below(90) as u8)).collect()
}

#[test]
fn a_large_segment_gets_its_own_object() {
    let (result, _) = run(2, |world| async move {
        let node = begin(&world);
        let lines: Vec<String> = (0..8).map(|_| noise(&world, 100_000)).collect();
        for (number, line) in lines.iter().enumerate() {
            append_line(&node.service, number as u128, number as i64, line).await?;
        }
        flush_and_wait(&node).await?;
        let named = head(&node).await.handed_over;
        assert_eq!((named.len(), named[0].embedded, named[0].rows), (1, None, 8));
        check_once(&world, &node, &lines.iter().map(String::as_str).collect::<Vec<_>>()).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn answers_name_only_segments_of_the_time_range() {
    let (result, _) = run(3, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1000, "line").await?;
        flush_and_wait(&node).await?;
        for (start, end, count) in [(0, 1000, 0), (0, 1001, 1), (1000, 2000, 1), (1001, 2000, 0)] {
            let request = LabelsRequest {
                selection: selection(&[], start, end),
                query: larch_proto::LabelsQuery::Names,
            };
            let head = node.service.labels(context(), request).await?.head;
            assert_eq!(head.handed_over.len(), count, "{start} {end}");
        }
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// During an outage of the store, queries read the files. Afterwards all files are uploaded.
#[test]
fn an_outage_of_the_store() {
    let (result, _) = run(4, |world| async move {
        let node = begin(&world);
        world.store.refuse(1000);
        append_line(&node.service, 1, 1, "one").await?;
        let failed = flush_and_wait(&node).await.unwrap_err();
        assert_eq!(failed.kind(), ErrorKind::Unavailable, "{failed}");
        append_line(&node.service, 2, 2, "two").await?;
        assert_eq!(rows(&node.service).await?.len(), 2);
        assert_eq!(node.ingester.flusher.backlog().files, 1);
        world.env.sleep(HOUR * 3).await;
        world.store.refuse(0);
        world.env.sleep(Duration::from_secs(300)).await;
        assert_eq!(node.ingester.flusher.backlog().files, 0);
        check_once(&world, &node, &["one", "two"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// After an hour without success, the segment gets a new id, unless the catalog has the old one already.
#[test]
fn a_late_upload_gets_a_new_id() {
    for (lost, uploads) in [(false, 1), (true, 1)] {
        let (result, _) = run(5, |world| async move {
            let node = begin(&world);
            if lost {
                world.store.lose_answers(1000);
            } else {
                world.store.refuse(1000);
            }
            append_line(&node.service, 1, 1, "one").await?;
            flush(&node.service).await?;
            let own = node.ingester.shared.tenants.all()[0].rows.files()[0].id();
            world.env.sleep(HOUR * 2).await;
            world.store.refuse(0);
            world.store.lose_answers(0);
            world.env.sleep(Duration::from_secs(300)).await;
            let segments = segments(&world, &node, Vec::new()).await;
            assert_eq!(segments.len(), uploads);
            assert_eq!(segments[0].id == own, lost);
            check_once(&world, &node, &["one"]).await;
            Ok::<(), CallError>(())
        });
        result.unwrap();
    }
}

#[test]
fn a_restart_continues_to_name_uploaded_segments() {
    let (result, _) = run(6, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "one").await?;
        flush_and_wait(&node).await?;
        world.env.sleep(Duration::from_secs(1000)).await;
        end(&world, node).await;
        let node = begin(&world);
        assert_eq!(head(&node).await.handed_over.len(), 1);
        world.env.sleep(Duration::from_secs(1000)).await;
        assert_eq!(head(&node).await.handed_over.len(), 1, "for as long as after a new upload");
        check_once(&world, &node, &["one"]).await;
        world.env.sleep(Duration::from_secs(1000)).await;
        assert!(head(&node).await.handed_over.is_empty());
        check_once(&world, &node, &["one"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_full_budget_refuses_pushes_until_rows_are_uploaded() {
    let (result, _) = run(7, |world| async move {
        let node = begin_with(&world, |settings| settings.wal.disk_budget = ByteSize::mib(4));
        world.store.refuse(1000);
        let push_until_refused = async |first: u32| {
            for number in first..100 {
                let line = noise(&world, 100_000);
                match append_line(&node.service, u128::from(number), i64::from(number), &line).await {
                    Ok(_) => flush(&node.service).await.unwrap(),
                    Err(error) => return (number, error),
                };
            }
            panic!("the budget is not enforced");
        };
        let (count, error) = push_until_refused(0).await;
        assert!(count > 10, "{count} pushes were accepted");
        assert_eq!(error.kind(), ErrorKind::TooMany);
        // Frees the log, but not the segment files.
        world.env.sleep(Duration::from_secs(300)).await;
        let (count, error) = push_until_refused(count).await;
        assert!(error.text().contains("wait for their upload, and uploads fail: "), "{error}");
        assert_eq!(rows(&node.service).await?.len(), count as usize);
        world.store.refuse(0);
        world.env.sleep(Duration::from_secs(300)).await;
        append_line(&node.service, 1000, 1000, "goes on").await?;
        assert_eq!(node.ingester.flusher.backlog().files, 0);
        let ingester = &node.ingester;
        assert!(
            ingester.shared.capacity.disk.waiting() + ingester.shared.capacity.disk.uploaded() < 4 << 20,
            "uploaded files are removed early"
        );
        assert_eq!(everywhere(&world, &node).await.len(), count as usize + 1);
        assert!(head(&node).await.handed_over.len() >= count as usize, "their segments are still named");
        end(&world, node).await;
        let node = begin(&world);
        assert!(head(&node).await.handed_over.len() >= count as usize, "also after a restart");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// Pushes, flushes and uploads rows until only the store has them. Collects the acknowledged lines.
async fn script(world: &World, node: &TestNode, acknowledged: &parking_lot::Mutex<Vec<String>>) {
    for number in 0..2_u32 {
        let line = format!("line {number}");
        let time = i64::from(number) * DAY_NANOS;
        if append_line(&node.service, u128::from(number), time, &line).await.is_ok() {
            acknowledged.lock().push(line);
        }
    }
    drop(flush_and_wait(node).await);
    if append_line(&node.service, 9, 1, "between").await.is_ok() {
        acknowledged.lock().push("between".to_owned());
    }
    drop(flush(&node.service).await);
    world.env.sleep(HOUR * 2).await;
}

/// The power fails at each call to the disk or the store in turn. The next process finds every acknowledged line, and
/// stores each once. Until it has logged a handover, it also serves the rows of that segment; the history tests of `larch`
/// check that queries return them once.
#[test]
fn a_crash_at_any_step_loses_and_duplicates_nothing() {
    let crash_at = |calls: u64| {
        run(calls, move |world| async move {
            world.fuse.blow_after(calls);
            let acknowledged = parking_lot::Mutex::new(Vec::new());
            let mut finished = false;
            if let Some(node) = try_begin(&world) {
                let ended = select(
                    Box::pin(script(&world, &node, &acknowledged)),
                    Box::pin(async {
                        world.fuse.blown().await;
                    }),
                );
                finished = matches!(ended.await, futures_util::future::Either::Left(_));
                end(&world, node).await;
            } else {
                world.wal_dir.power_cut();
            }
            world.fuse.reset();
            let acknowledged: BTreeSet<String> = acknowledged.into_inner().into_iter().collect();
            let node = begin(&world);
            for wait in [Duration::ZERO, Duration::from_secs(10), HOUR * 3] {
                world.env.sleep(wait).await;
                let found = lines_without_duplicates(&world, &node, calls).await;
                assert!(found.is_superset(&acknowledged), "{calls}: {found:?} after {wait:?}");
            }
            assert!(head(&node).await.handed_over.is_empty(), "{calls}");
            assert_eq!(node.ingester.flusher.backlog().files, 0, "{calls}");
            assert_eq!(file_names(&world).len(), 0, "{calls}");
            let stored = everywhere(&world, &node).await;
            assert!(stored.values().all(|count| *count == 1), "{calls}: {stored:?}");
            finished
        })
        .0
    };
    let mut calls = 0;
    while !crash_at(calls) {
        calls += 1;
        assert!(calls < 1000, "the script ends");
    }
    assert!(calls > 40, "{calls} calls");
}

/// All lines. Fails if the ingester has a line twice, or the store.
async fn lines_without_duplicates(world: &World, node: &TestNode, calls: u64) -> BTreeSet<String> {
    let (head, served) = read(node).await;
    assert!(served.values().all(|count| *count == 1), "{calls}: the ingester serves {served:?}");
    let mut lines = BTreeSet::new();
    for entry in segments(world, node, head.handed_over).await {
        for line in lines_of(world, node, &entry).await {
            assert!(lines.insert(line.clone()), "{calls}: {line:?} is stored twice");
        }
    }
    lines.extend(served.into_keys());
    lines
}

fn try_begin(world: &World) -> Option<TestNode> {
    let settings = IngesterSettings::default();
    let node = try_start(world, LogSettings::default(), &limits(|_| {}), usize::MAX, &settings).ok()?;
    node.ingester.start_uploads();
    Some(node)
}

/// Without the log, the names of the segment files tell their tenants.
#[test]
fn segment_files_survive_the_loss_of_the_log() {
    let (result, _) = run(8, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "announced").await?;
        flush_and_wait(&node).await?;
        world.store.refuse(1000);
        append_line(&node.service, 2, 2, "waiting").await?;
        flush(&node.service).await?;
        end(&world, node).await;
        for name in world.wal_dir.list().unwrap() {
            if name.as_str().ends_with(".wal") {
                world.wal_dir.remove(&name).unwrap();
            }
        }
        world.wal_dir.sync().unwrap();
        let node = begin(&world);
        assert_eq!(
            rows(&node.service).await?.len(),
            2,
            "both, because the record of the first upload is lost"
        );
        append_line(&node.service, 3, 3, "new").await?;
        world.store.refuse(0);
        world.env.sleep(Duration::from_secs(200)).await;
        check_once(&world, &node, &["announced", "waiting", "new"]).await;
        world.env.sleep(HOUR * 3).await;
        assert_eq!(file_names(&world).len(), 0);
        check_once(&world, &node, &["announced", "waiting", "new"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_replay_flushes_rows_beyond_its_memory_limit() {
    const CEILING: usize = 4 << 20;
    let (result, _) = run(9, |world| async move {
        let limits = limits(|limits| limits.per_stream_rate_limit_burst = ByteSize::gib(1));
        let settings = IngesterSettings::default();
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        let mut lines = BTreeSet::new();
        for number in 0..200_u32 {
            let line = format!("{number} {}", "x".repeat(100_000));
            append_line(&node.service, u128::from(number), i64::from(number), &line).await?;
            lines.insert(line);
        }
        end(&world, node).await;
        let node = try_start(&world, LogSettings::default(), &limits, CEILING, &settings).unwrap();
        let ingester = Arc::clone(&node.ingester);
        assert!(
            ingester.shared.tenants.memory_bytes() <= CEILING,
            "{} bytes",
            ingester.shared.tenants.memory_bytes()
        );
        assert!(ingester.shared.tenants.all()[0].rows.files().len() >= 4);
        let found: BTreeSet<String> = rows(&node.service).await?.into_keys().collect();
        assert_eq!(found, lines);
        end(&world, node).await;
        // The process ended before the log listed its files, so the next replay flushes again.
        let node = try_start(&world, LogSettings::default(), &limits, CEILING, &settings).unwrap();
        node.ingester.start_uploads();
        world.env.sleep(HOUR).await;
        let found: BTreeSet<String> = everywhere(&world, &node).await.into_keys().collect();
        assert_eq!(found, lines);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}
