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
