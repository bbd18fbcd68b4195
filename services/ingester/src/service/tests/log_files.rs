//! Log files that are no longer needed, and log files that somebody deleted.

use super::uploads::{begin, check_once, end, everywhere, flush_and_wait};
use super::*;

#[test]
fn a_flush_frees_the_log() {
    let (result, _) = run(15, |world| async move {
        let node = begin(&world);
        let mut lines = Vec::new();
        for round in 0..3 {
            for number in 0..3 {
                let line = format!("{round} {number} {}", "x".repeat(1 << 20));
                let index = lines.len();
                append_line(&node.service, index as u128, index as i64, &line).await?;
                lines.push(line);
                world.env.sleep(Duration::from_secs(1)).await;
            }
            assert!(node.ingester.shared.log.used_bytes() > 3 << 20);
            // A flush of the only tenant leaves no rows either.
            match round {
                0 => drop(flush_and_wait(&node).await?),
                _ => node.ingester.flusher.request_flush(),
            }
            world.env.sleep(Duration::from_secs(120)).await;
            let bytes = node.ingester.shared.log.used_bytes();
            assert!(bytes < 100_000, "{bytes} bytes after flush {round}");
        }
        end(&world, node).await;
        check_once(&world, &begin(&world), &lines.iter().map(String::as_str).collect::<Vec<_>>()).await;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn rows_in_memory_survive_a_deleted_log() {
    let (result, _) = run(14, |world| async move {
        let node = begin(&world);
        append_line(&node.service, 1, 1, "before").await?;
        world.wal_dir.delete_all();
        let refused = append_line(&node.service, 2, 2, "after").await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::Unavailable);
        assert!(refused.text().contains("restart the process"), "{refused}");
        world.env.sleep(Duration::from_secs(60)).await;
        assert!(rows(&node.service).await?.is_empty(), "the store has them");
        end(&world, node).await;
        // Without a log, the next start uploads the segment file again. Queries return the row once.
        let node = begin(&world);
        let lines: Vec<String> = everywhere(&world, &node).await.into_keys().collect();
        assert_eq!(lines, ["before"]);
        append_line(&node.service, 3, 3, "new").await?;
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

/// A push as earlier versions logged it: with two replica sets, and with the fields `write_shard` and `replica_set`.
const OLD_PUSH: [&[u8]; 6] = [
    b"\x01\x04acme",
    b"\x0a\x10push-stamp-16-by",
    b"\x12\x12\x0a\x10first-replica-id\x12\x12\x0a\x10other-replica-id",
    b"\x22\x1f\x0a\x09{app=\"a\"}",
    b"\x10\x07\x18\x01",
    b"\x22\x0e\x09\x05\0\0\0\0\0\0\0\x12\x03old",
];

#[test]
fn a_push_with_retired_fields_is_replayed() {
    run(1, |world| async move {
        let limits = limits(|_| {});
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        node.ingester.shared.log.write(OLD_PUSH.concat().into()).await.unwrap();
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        let rows = rows_in_order(&node.service, Direction::Forward, 0).await.unwrap();
        assert_eq!(rows, [(5, "old".to_owned())]);
    });
}
