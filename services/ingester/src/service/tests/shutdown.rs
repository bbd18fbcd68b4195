//! Shutdowns that upload all rows, and what a start does with leftovers.

use futures_util::future::join;
use larch_runtime::BufferPool;
use tokio::time::timeout;

use super::uploads::{begin, check_once};
use super::*;
use crate::record::encode_push;

#[test]
fn a_shutdown_retries_failed_flushes() {
    let (result, _) = run(1, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "one").await?;
        let ingester = &node.ingester;
        world.wal_dir.refuse_names(Some(".seg-new"));
        ingester.writer.stop();
        let mut flushing = Box::pin(flush_everything(&ingester.flusher));
        assert!(timeout(Duration::from_secs(300), &mut flushing).await.is_err(), "no file can be created");
        assert_eq!((ingester.flusher.backlog().rows, ingester.flusher.backlog().files), (1, 0));
        world.wal_dir.refuse_names(None);
        timeout(Duration::from_secs(120), flushing).await.unwrap();
        assert!(ingester.flusher.backlog().is_empty());
        check_once(&world, &node, &["one"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_shutdown_waits_for_pushes_in_the_log() {
    let (result, _) = run(2, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "one").await?;
        let ingester = &node.ingester;
        let stopping = async {
            ingester.writer.stop();
            flush_everything(&ingester.flusher).await;
            ingester.flusher.backlog()
        };
        let (pushed, backlog) = join(append_line(&node.service, 2, 2, "two"), stopping).await;
        pushed?;
        assert!(backlog.is_empty(), "{backlog:?}");
        let refused = append_line(&node.service, 3, 3, "three").await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::Unavailable);
        assert!(ingester.flusher.backlog().is_empty(), "a refused push is not counted");
        check_once(&world, &node, &["one", "two"]).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn a_push_that_the_log_refuses_does_not_use_up_the_rate_limit() {
    let (result, _) = run(3, |world| async move {
        let limits = limits(|limits| {
            limits.per_stream_rate_limit = ByteSize::bytes(1);
            limits.per_stream_rate_limit_burst = ByteSize::bytes(10);
        });
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        world.wal_dir.set_read_only(true);
        append_line(&node.service, 1, 1, "ten bytes.").await.unwrap_err();
        world.wal_dir.set_read_only(false);
        world.env.sleep(Duration::from_secs(3)).await;
        let answer = append_line(&node.service, 1, 1, "ten bytes.").await?;
        assert_eq!(answer.outcomes[0].refusal, None);
        let answer = append_line(&node.service, 2, 2, "ten bytes.").await?;
        assert!(answer.outcomes[0].refusal.is_some(), "an accepted push does");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// A version with a higher limit on lines has written the log.
#[test]
fn too_long_lines_in_the_log_are_skipped_and_counted() {
    let (result, _) = run(4, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        let long = "z".repeat(larch_segment::MAX_LINE_BYTES + 1);
        let request = push(1, &[(APP, 1, "fits"), (APP, 2, &long)]);
        let record = encode_push(&context().tenant, &request, &BufferPool::new(0));
        node.ingester.shared.log.write(record).await.unwrap();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        assert_eq!(rows(&node.service).await?, BTreeMap::from([("fits".to_owned(), 1)]));
        assert_eq!(node.ingester.metrics.replay.unreadable_records.get(), 1);
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// The removal of unfinished files at the start survives a power loss.
#[test]
fn a_start_removes_unfinished_files_durably() {
    use larch_wal::Dir;
    run(5, |world| async move {
        drop(
            start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX)
                .scope
                .close(Duration::from_secs(1))
                .await,
        );
        let id = world.env.new_segment_id();
        let unfinished = crate::segment_file::name::unfinished(id, &context().tenant);
        world.wal_dir.create(&unfinished).unwrap();
        world.wal_dir.sync().unwrap();
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        world.wal_dir.power_cut();
        assert!(!world.wal_dir.list().unwrap().contains(&unfinished));
        drop(node.scope.close(Duration::from_secs(1)).await);
    });
}
