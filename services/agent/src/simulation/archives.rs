//! Rotated files that go to another directory, are compressed in other formats, get late lines, or cannot be found.

use std::time::Duration;

use super::delivery::flood;
use super::rotations::go_down;
use super::{FILES, LOG, Scene, check, check_seeds};
use crate::files::Disk;

pub(super) const MISSING: &str = "larch_agent_missing_files_total";

fn with_directory(pattern: &str, directory: &str) -> String {
    format!("{}    rotated_directories: ['{directory}']", FILES.replace("*.log", pattern))
}

/// Frees the name `app.log.1` in the directory, and returns it.
fn shift(scene: &Scene, directory: &str) -> String {
    for number in (1..60).rev() {
        scene
            .disk
            .rename(&format!("{directory}/app.log.{number}"), &format!("{directory}/app.log.{}", number + 1));
    }
    format!("{directory}/app.log.1")
}

/// Writes lines and moves them to the directory, three times.
async fn rotate_into(scene: &mut Scene, directory: &str) {
    for _ in 0..3 {
        scene.write(LOG, 5);
        scene.wait(10).await;
        scene.disk.rename(LOG, &shift(scene, directory));
        scene.disk.append(LOG, "");
    }
}

#[test]
fn rotated_files_go_to_another_directory_while_the_agent_is_down() {
    for (setting, directory) in [("old", "/log/old"), ("../old", "/old"), ("/archive", "/archive")] {
        for first_lines in [0, 5] {
            check(&with_directory("*.log", setting), async |scene| {
                scene.write(LOG, first_lines);
                scene.settle().await;
                go_down(scene).await;
                rotate_into(scene, directory).await;
                scene.write(LOG, 5);
                scene.start().await;
                scene.settle().await;
                assert_eq!(scene.server.lines(), scene.expected);
                assert_eq!(scene.metric(MISSING), 0);
            });
        }
    }
}

#[test]
fn copies_go_to_another_directory_every_100_ms() {
    for pattern in ["*.log", "**"] {
        check(&with_directory(pattern, "old"), async |scene| {
            for _ in 0..50 {
                scene.write(LOG, 3);
                scene.wait(70).await;
                scene.write(LOG, 2);
                scene.disk.append(&shift(scene, "/log/old"), scene.disk.content(LOG));
                scene.wait(30).await;
                scene.disk.truncate(LOG);
            }
        });
    }
}

#[test]
fn a_file_that_cannot_be_found_again_is_reported() {
    for first_lines in [0, 5] {
        check_seeds(0, FILES, async |scene| {
            scene.write(LOG, first_lines);
            scene.settle().await;
            go_down(scene).await;
            rotate_into(scene, "/elsewhere").await;
            scene.expected.truncate(first_lines);
            scene.start().await;
            scene.settle().await;
            assert_eq!(scene.metric(MISSING), 1);
        });
    }
}

#[test]
fn a_truncation_without_a_copy_is_reported() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        scene.disk.truncate(LOG);
        scene.settle().await;
        assert_eq!(scene.metric(MISSING), 1);
    });
}

#[test]
fn a_damaged_rotated_file_is_reported() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        go_down(scene).await;
        scene.disk.rename(LOG, "/log/app.log.2");
        scene.disk.append("/log/app.log.1.gz", "not gzip");
        scene.write(LOG, 5);
        scene.start().await;
        scene.wait(5000).await;
        scene.write(LOG, 5);
        scene.settle().await;
        assert_eq!(scene.metric(MISSING), 1);
    });
}

#[test]
fn a_file_that_is_deleted_in_sight_is_not_reported() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        scene.wait(700_000).await;
        scene.write(LOG, 5);
        scene.disk.remove(LOG);
        scene.settle().await;
        go_down(scene).await;
        scene.start().await;
        scene.settle().await;
        assert_eq!(scene.metric(MISSING) + scene.metric("larch_agent_lost_bytes_total"), 0);
    });
}

#[test]
fn the_usual_compressions_are_read() {
    // Old versions of logrotate name every format `.gz`.
    for (program, extension) in
        [("xz", "xz"), ("bzip2", "bz2"), ("zstd", "zst"), ("lz4", "lz4"), ("xz", "gz")]
    {
        check_seeds(1, FILES, async |scene| {
            let paths = [LOG, "/log/other.log"];
            paths.into_iter().for_each(|path| scene.write(path, 5));
            scene.settle().await;
            go_down(scene).await;
            for number in [3, 2, 1] {
                for path in paths {
                    scene.write(path, 2000);
                    scene.disk.compress_with(program, path, &format!("{path}.{number}.{extension}"));
                }
                scene.wait(1000).await;
            }
            scene.write(LOG, 5);
            scene.start().await;
        });
    }
}

/// The file at the path gets a line every 25 s.
async fn stay_busy(scene: &mut Scene, seconds: u64) {
    for _ in 0..seconds / 25 {
        scene.write(LOG, 1);
        scene.world.env.sleep(Duration::from_secs(25)).await;
    }
}

#[test]
fn a_worker_writes_to_the_renamed_file_much_later() {
    for (first_lines, seconds) in [(5, 25), (0, 25), (5, 900), (0, 900)] {
        // After a kill, nothing remembers a file that was empty when it was closed.
        check_seeds(first_lines.min(2) as u64, FILES, async |scene| {
            scene.write(LOG, first_lines);
            scene.wait(2000).await;
            scene.disk.rotate(LOG);
            scene.write(LOG, 200);
            stay_busy(scene, seconds).await;
            scene.write("/log/app.log.1", 5);
            scene.wait(10).await;
            scene.write(LOG, 1);
        });
    }
}

#[test]
fn a_worker_writes_to_a_file_that_was_compressed_and_deleted() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        let write = scene.disk.writer(LOG);
        scene.wait(2000).await;
        scene.disk.compress_with("gzip", LOG, "/log/app.log.1.gz");
        scene.write(LOG, 200);
        scene.wait(25_000).await;
        write("late\n");
        scene.expected.push("late".to_owned());
    });
}

#[test]
fn late_lines_are_compressed_while_the_agent_is_down() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.wait(2000).await;
        scene.disk.rotate(LOG);
        scene.write(LOG, 200);
        stay_busy(scene, 400).await;
        scene.write("/log/app.log.1", 5);
        scene.wait(10).await;
        scene.write(LOG, 1);
        scene.wait(1500).await;
        go_down(scene).await;
        scene.disk.compress_with("gzip", "/log/app.log.1", "/log/app.log.2.gz");
        scene.start().await;
    });
}

#[test]
fn an_archive_that_expands_without_bound_is_reported_and_decoded_once() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        scene.wait(2000).await;
        let frame = zstd::encode_all(&vec![0; 1 << 20][..], 1).unwrap();
        scene.disk.append("/log/app.log.1.zst", frame.repeat(100));
        scene.write(LOG, 1);
        scene.wait(3000).await;
        assert_eq!(scene.metric(MISSING), 1);
        // Another attempt would now fail the whole search.
        scene.disk.state.lock().errors.insert("/log/app.log.1.zst".into(), rustix::io::Errno::MFILE);
        scene.disk.rename(LOG, "/log/app.log.2");
        scene.write(LOG, 5);
        scene.write("/log/other.log", 5);
    });
}

#[test]
fn hundreds_of_archives_are_read_once() {
    check_seeds(0, &FILES.replace("*.log", "app.log*"), async |scene| {
        scene.write(LOG, 1);
        scene.wait(2000).await;
        for number in 1..200 {
            let path = format!("{LOG}.{number}");
            scene.write(&path, 1);
            scene.disk.append(&format!("{path}.gz"), scene.disk.gzipped(&path));
            if number % 2 == 0 {
                scene.disk.remove(&path);
            }
        }
        scene.write(LOG, 1);
    });
}

#[test]
fn rotations_of_an_empty_file_that_expire_while_the_agent_is_down_are_reported() {
    for mode in ["create", "compress", "copytruncate"] {
        check_seeds(0, FILES, async |scene| {
            scene.write(LOG, 0);
            scene.settle().await;
            go_down(scene).await;
            for _ in 0..3 {
                // Only one rotated file is kept.
                scene.expected.clear();
                scene.disk.remove("/log/app.log.1");
                scene.disk.remove("/log/app.log.1.gz");
                scene.write(LOG, 5);
                match mode {
                    "create" => scene.disk.rename(LOG, "/log/app.log.1"),
                    "compress" => scene.disk.compress_with("gzip", LOG, "/log/app.log.1.gz"),
                    _ => scene.disk.copy(LOG),
                }
                scene.disk.truncate(LOG);
                scene.wait(1000).await;
            }
            scene.start().await;
            scene.settle().await;
            assert_eq!(scene.metric(MISSING), 1, "{mode}");
        });
    }
}

#[test]
fn an_older_archive_shows_that_no_rotation_of_an_empty_file_has_expired() {
    check_seeds(0, FILES, async |scene| {
        scene.disk.append("/log/old", "sent before\n");
        scene.disk.compress_with("gzip", "/log/old", "/log/app.log.2.gz");
        go_down(scene).await;
        scene.wait(600_000).await;
        scene.start().await;
        scene.wait(600_000).await;
        scene.write(LOG, 0);
        scene.settle().await;
        go_down(scene).await;
        scene.write(LOG, 5);
        scene.disk.compress_with("gzip", LOG, "/log/app.log.1.gz");
        scene.disk.append(LOG, "");
        scene.start().await;
        scene.settle().await;
        assert_eq!(scene.metric(MISSING), 0);
    });
}

#[test]
fn other_files_are_read_while_a_large_archive_is_decoded() {
    check_seeds(0, FILES, async |scene| {
        let other = "/log/other.log";
        let archive = "/log/app.log.1.zst";
        let noise =
            |scene: &Scene| (0..500).map(|_| scene.world.env.random.below(u64::MAX).to_string()).collect();
        let lines: Vec<String> = (0..400).map(|_| noise(scene)).collect();
        scene.write_lines(LOG, lines);
        scene.settle().await;
        go_down(scene).await;
        scene.write(LOG, 5);
        scene.disk.compress_with("zstd", LOG, archive);
        flood(scene, other, 200);
        scene.disk.reads.lock().clear();
        scene.start().await;
        scene.settle().await;
        let [other, archive] = [other, archive].map(|path| scene.disk.stat(path.as_ref()).unwrap().unwrap());
        // One pass measures the archive, and one finds the unread lines.
        let mut has_had_turn = false;
        let mut passes = 0;
        let mut position = 0;
        for (inode, offset) in scene.disk.reads.lock().iter().copied() {
            has_had_turn |= inode == other.identity.inode && (1..other.size / 2).contains(&offset);
            if inode == archive.identity.inode {
                if position < archive.size * 3 / 4 && offset >= archive.size * 3 / 4 {
                    assert!(has_had_turn);
                    passes += 1;
                }
                position = offset;
            }
        }
        assert_eq!(passes, 2);
    });
}
