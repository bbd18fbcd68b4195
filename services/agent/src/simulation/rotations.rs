//! Files that are renamed, copied, truncated, compressed and replaced.

use std::sync::Arc;

use rustix::io::Errno;

use super::disk::SimDisk;
use super::{FILES, LOG, Scene, check, check_seeds};

/// Longer than the part of a file that identifies it.
fn header() -> [String; 1] {
    ["# time,level,text ".repeat(70)]
}

/// The agent is down for long enough that its files are closed.
pub(super) async fn go_down(scene: &mut Scene) {
    scene.kill();
    scene.wait(15_000).await;
}

/// The second pattern also matches the rotated files.
fn both_patterns() -> [String; 2] {
    [FILES.to_owned(), FILES.replace("*.log", "app.log*")]
}

#[test]
fn renames_every_100_ms() {
    for configuration in both_patterns() {
        check(&configuration, async |scene| {
            for _ in 0..50 {
                scene.write(LOG, 3);
                scene.wait(100).await;
                scene.write(LOG, 2);
                scene.disk.rotate(LOG);
            }
            scene.settle().await;
            assert_eq!(scene.server.lines(), scene.expected);
            assert!(scene.server.rows.lock().iter().all(|row| row.labels == r#"{filename="/log/app.log"}"#));
        });
    }
}

#[test]
fn copies_and_truncations_every_100_ms() {
    for configuration in both_patterns() {
        check(&configuration, async |scene| {
            for _ in 0..50 {
                scene.write(LOG, 3);
                scene.wait(70).await;
                scene.write(LOG, 2);
                scene.disk.copy(LOG);
                scene.wait(30).await;
                scene.disk.truncate(LOG);
            }
        });
    }
}

#[test]
fn a_rotation_comes_between_any_two_calls_of_a_start() {
    for (truncates, calls) in
        [false, true].into_iter().flat_map(|truncates| (0..80).map(move |calls| (truncates, calls)))
    {
        println!("after {calls} calls");
        let rotate = move |disk: &SimDisk| {
            if truncates {
                disk.copy(LOG);
                disk.truncate(LOG);
            } else {
                disk.rotate(LOG);
            }
        };
        check_seeds(0, FILES, async |scene| {
            scene.write(LOG, 2);
            scene.wait(100).await;
            rotate(&scene.disk);
            scene.write(LOG, 2);
            scene.wait(1400).await;
            scene.kill();
            scene.write(LOG, 2);
            let disk = Arc::clone(&scene.disk);
            scene.expected.push("new".to_owned());
            scene.disk.interruption.set(calls, move || {
                rotate(&disk);
                disk.append(LOG, "new\n");
            });
            scene.start().await;
        });
    }
}

#[test]
fn the_writer_stays_with_the_renamed_file() {
    check(FILES, async |scene| {
        scene.write(LOG, 3);
        scene.wait(2000).await;
        scene.disk.rotate(LOG);
        for _ in 0..4 {
            scene.wait(30_000).await;
            scene.write("/log/app.log.1", 3);
        }
        scene.write(LOG, 3);
        scene.wait(2000).await;
        scene.write("/log/app.log.1", 1);
    });
}

#[test]
fn three_rotations_while_the_agent_is_down_are_read_oldest_first() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.wait(3000).await;
        go_down(scene).await;
        for _ in 0..3 {
            scene.write(LOG, 5);
            scene.disk.rotate(LOG);
        }
        scene.write(LOG, 5);
        scene.start().await;
        scene.settle().await;
        assert_eq!(scene.server.lines(), scene.expected);
    });
}

#[test]
fn the_unread_rest_is_compressed() {
    check(FILES, async |scene| {
        scene.write(LOG, 2000);
        scene.wait(1200).await;
        go_down(scene).await;
        for name in ["/log/app.log.20260101-000001", "/log/app.log.20260101-000002"] {
            scene.write(LOG, 2000);
            scene.disk.rename(LOG, name);
            scene.disk.compress(name);
        }
        scene.write(LOG, 5);
        scene.start().await;
    });
}

#[test]
fn a_finished_file_returns_compressed() {
    for configuration in both_patterns() {
        check(&configuration, async |scene| {
            scene.write(LOG, 100);
            scene.wait(2000).await;
            scene.disk.rotate(LOG);
            scene.write(LOG, 5);
            scene.world.env.sleep(std::time::Duration::from_secs(400)).await;
            let compressed = scene.disk.gzipped("/log/app.log.1");
            let (start, rest) = compressed.split_at(compressed.len() / 2);
            scene.disk.rename("/log/app.log.1", "/log/app.log.2");
            scene.disk.append("/log/app.log.2.gz", start);
            scene.disk.rename(LOG, "/log/app.log.1");
            scene.write(LOG, 5);
            scene.wait(3000).await;
            scene.disk.append("/log/app.log.2.gz", rest);
            scene.disk.remove("/log/app.log.2");
            scene.disk.rename(LOG, "/log/app.log.3");
            scene.write(LOG, 5);
        });
    }
}

#[test]
fn a_truncated_file_is_finished_from_its_copy() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.wait(3000).await;
        scene.write(LOG, 3000);
        scene.disk.copy(LOG);
        scene.disk.truncate(LOG);
        scene.write(LOG, 5);
    });
}

#[test]
fn a_copy_may_lack_lines_that_were_read() {
    for lines in [2, 100] {
        check(FILES, async |scene| {
            scene.write(LOG, lines);
            scene.wait(3000).await;
            scene.disk.copy(LOG);
            scene.write(LOG, 2);
            scene.settle().await;
            scene.disk.truncate(LOG);
            scene.write(LOG, 5);
        });
    }
}

#[test]
fn a_truncated_file_regrows_past_the_offset_with_the_same_header() {
    check(FILES, async |scene| {
        for lines in [5, 10, 20] {
            scene.disk.truncate(LOG);
            scene.write_lines(LOG, header());
            scene.write(LOG, lines);
            scene.settle().await;
        }
    });
}

#[test]
fn a_new_file_reuses_name_and_inode() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        go_down(scene).await;
        scene.disk.remove(LOG);
        scene.write(LOG, 10);
        scene.start().await;
    });
}

#[test]
fn the_copy_of_another_file_reuses_the_inode() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.write("/log/other.log", 5);
        scene.settle().await;
        go_down(scene).await;
        scene.disk.remove(LOG);
        scene.disk.copy("/log/other.log");
        scene.disk.truncate("/log/other.log");
        scene.start().await;
    });
}

#[test]
fn files_share_their_first_kilobyte_or_have_ten_bytes() {
    check(FILES, async |scene| {
        for path in ["/log/a.log", "/log/b.log"] {
            scene.write_lines(path, header());
        }
        scene.write_lines("/log/c.log", ["123456789".to_owned()]);
        for _ in 0..3 {
            scene.wait(2000).await;
            for path in ["/log/a.log", "/log/b.log", "/log/c.log"] {
                scene.write(path, 2);
            }
        }
    });
}

#[test]
fn a_file_that_gets_another_matching_name_is_not_read_again() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        scene.disk.rename(LOG, "/log/aaa.log");
        scene.write(LOG, 5);
        scene.wait(400_000).await;
        scene.write("/log/aaa.log", 5);
    });
}

#[test]
fn a_file_that_gets_the_name_of_another_is_not_read_again_after_a_start() {
    check(FILES, async |scene| {
        scene.write("/log/app.1.log", 5);
        scene.write(LOG, 5);
        for _ in 0..3 {
            scene.wait(5000).await;
            scene.disk.rename("/log/app.1.log", "/log/app.2.log");
            scene.disk.rename(LOG, "/log/app.1.log");
            scene.write(LOG, 5);
            scene.wait(5000).await;
            scene.restart().await;
        }
    });
}

#[test]
fn a_compressed_file_is_overwritten_with_a_shorter_one() {
    check(&(FILES.replace("*.log", "*.gz") + "    decompression: {enabled: true}"), async |scene| {
        for (plain, lines) in [("/log/first", 50), ("/log/second", 5)] {
            scene.write(plain, lines);
            scene.disk.truncate("/log/a.gz");
            scene.disk.append("/log/a.gz", scene.disk.gzipped(plain));
            scene.settle().await;
        }
    });
}

#[test]
fn an_idle_file_is_continued() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.wait(700_000).await;
        scene.write(LOG, 5);
        scene.disk.rotate(LOG);
        scene.write(LOG, 5);
    });
}

#[test]
fn compressed_files_are_read_when_they_are_complete() {
    check(
        &(FILES.replace("*.log", "*.gz") + "    decompression: {enabled: true, format: gz}"),
        async |scene| {
            scene.write("/log/plain", 4000);
            let compressed = scene.disk.gzipped("/log/plain");
            for part in compressed.chunks(compressed.len() / 3) {
                scene.disk.append("/log/a.gz", part);
                scene.wait(1500).await;
            }
        },
    );
}

#[test]
fn bad_files_and_lost_events_stop_no_other_file() {
    check(FILES, async |scene| {
        scene.has_events = false;
        scene.restart().await;
        scene.disk.append("/log/binary.log", (0..=255).cycle().take(4000).collect::<Vec<u8>>());
        for (path, error) in [("/log/denied.log", Errno::ACCESS), ("/log/many.log", Errno::MFILE)] {
            scene.disk.state.lock().errors.insert(path.into(), error);
            scene.write(path, 1);
        }
        scene.write(LOG, 5);
        scene.settle().await;
        assert_eq!(scene.server.lines(), scene.expected[2..]);
        for reason in ["binary", "permission", "descriptors"] {
            assert!(
                scene.metric(&format!("larch_agent_file_errors_total{{reason=\"{reason}\"")) > 0,
                "{reason}"
            );
        }
        scene.disk.state.lock().errors.clear();
    });
}
