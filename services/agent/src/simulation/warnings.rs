//! A possible loss is reported, and a file that has arrived whole is not.

use rustix::io::Errno;

use super::archives::MISSING;
use super::containers::{PODS, pods};
use super::rotations::go_down;
use super::{FILES, LOG, Scene, check_seeds};

/// Asserts that these are the reasons of all reported files.
async fn assert_reported(scene: &mut Scene, reasons: &[&str]) {
    scene.settle().await;
    for reason in reasons {
        assert!(scene.metric(&format!("{MISSING}{{reason=\"{reason}\"")) > 0, "{reason}");
    }
    assert_eq!(scene.metric(MISSING), reasons.len() as u64);
}

#[test]
fn an_empty_file_is_filled_and_truncated_unseen() {
    for (is_copied, is_down) in [(false, false), (false, true), (true, false)] {
        check_seeds(0, FILES, async |scene| {
            scene.write(LOG, 0);
            scene.settle().await;
            if is_down {
                go_down(scene).await;
            }
            if is_copied {
                scene.disk.copy(LOG);
            } else {
                scene.disk.append(LOG, "lost\n");
            }
            scene.disk.truncate(LOG);
            if is_down {
                scene.start().await;
            }
            assert_reported(scene, if is_copied { &[] } else { &["emptied"] }).await;
        });
    }
}

#[test]
fn only_a_write_to_a_closed_and_deleted_file_is_reported() {
    for closes in ["idle", "restart", "down"] {
        check_seeds(0, FILES, async |scene| {
            scene.write(LOG, 5);
            let write = scene.disk.writer(LOG);
            scene.wait(2000).await;
            if closes == "down" {
                go_down(scene).await;
            }
            scene.disk.rotate(LOG);
            scene.disk.compress("/log/app.log.1");
            scene.write(LOG, 5);
            scene.wait(3000).await;
            match closes {
                "idle" => scene.wait(400_000).await,
                "restart" => scene.restart().await,
                _ => scene.start().await,
            }
            assert_reported(scene, &[]).await;
            for _ in 0..3 {
                write("lost\n");
                scene.wait(3000).await;
            }
            assert_reported(scene, &["deleted"]).await;
        });
    }
}

#[test]
fn a_write_to_a_deleted_file_that_is_still_open_is_not_reported() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        let write = scene.disk.writer(LOG);
        scene.wait(2000).await;
        scene.disk.remove(LOG);
        write("late\n");
        scene.expected.push("late".to_owned());
        assert_reported(scene, &[]).await;
    });
}

#[test]
fn a_pod_that_is_deleted_during_an_upgrade_has_only_vanished_if_it_was_busy() {
    for (quiet_millis, reason) in [(60_000, "ended"), (2000, "vanished")] {
        check_seeds(0, PODS, async |scene| {
            scene.publish(pods(&[("a", "hook")])).await;
            scene.write("/pods/a/0.log", 5);
            scene.wait(quiet_millis).await;
            scene.stop().await;
            scene.disk.remove("/pods/a/0.log");
            scene.discovered = pods(&[]);
            scene.wait(10_000).await;
            scene.start().await;
            assert_reported(scene, &[reason]).await;
        });
    }
}

#[test]
fn an_archive_that_is_still_being_written_is_read_when_it_is_complete() {
    // A large one is measured over several turns.
    for lines in [100, 40_000] {
        check_seeds(0, FILES, async |scene| {
            scene.write(LOG, 5);
            scene.wait(2000).await;
            scene.write("/elsewhere/app.log", lines);
            let bytes = scene.disk.gzipped("/elsewhere/app.log");
            for part in bytes.chunks(bytes.len() / 3 + 1) {
                scene.disk.append("/log/app.log.1.gz", part);
                scene.write(LOG, 1);
                scene.wait(3000).await;
            }
            assert_reported(scene, &[]).await;
        });
    }
}

#[test]
fn an_archive_that_was_sent_may_expire() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        go_down(scene).await;
        scene.write(LOG, 5);
        scene.disk.compress_with("gzip", LOG, "/log/app.log.1.gz");
        scene.write(LOG, 5);
        scene.start().await;
        scene.settle().await;
        go_down(scene).await;
        scene.disk.remove("/log/app.log.1.gz");
        scene.start().await;
        assert_reported(scene, &[]).await;
    });
}

#[test]
fn a_numbered_file_with_a_track_of_its_own_is_found_in_its_archive() {
    for archive in ["/log/app.2.log.gz", "/log/app.1.log.gz"] {
        check_seeds(0, FILES, async |scene| {
            scene.write("/log/app.1.log", 5);
            scene.wait(2000).await;
            scene.write(LOG, 5);
            scene.settle().await;
            go_down(scene).await;
            scene.disk.compress_with("gzip", "/log/app.1.log", archive);
            scene.disk.rename(LOG, "/log/app.1.log");
            scene.write(LOG, 5);
            scene.start().await;
            assert_reported(scene, &[]).await;
        });
    }
}

#[test]
fn a_rotated_file_that_may_not_be_opened_is_reported_while_the_log_grows() {
    check_seeds(0, FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        go_down(scene).await;
        scene.disk.rotate(LOG);
        scene.wait(1000).await;
        scene.disk.append(LOG, "lost\n");
        scene.disk.rotate(LOG);
        scene.disk.state.lock().errors.insert("/log/app.log.1".into(), Errno::ACCESS);
        scene.wait(1000).await;
        scene.write(LOG, 5);
        scene.start().await;
        for _ in 0..10 {
            scene.write(LOG, 1);
            scene.wait(1000).await;
        }
        assert_reported(scene, &["unreadable"]).await;
    });
}

/// logrotate's `renamecopy` with `extension .log`.
#[test]
fn a_numbered_file_that_is_younger_than_the_log_is_reported() {
    check_seeds(0, &FILES.replace("*.log", "app.log"), async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        go_down(scene).await;
        for rotated in ["/log/app.2.log", "/log/app.1.log"] {
            let content = scene.disk.content(LOG);
            scene.disk.remove(LOG);
            scene.disk.append(LOG, "");
            scene.wait(1000).await;
            scene.disk.append(rotated, content);
            if rotated == "/log/app.2.log" {
                scene.disk.append(LOG, "lost\n");
            }
            scene.wait(1000).await;
        }
        scene.write(LOG, 5);
        scene.start().await;
        assert_reported(scene, &["unclear"]).await;
    });
}
