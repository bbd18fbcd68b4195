//! Files whose names look rotated but are not, and rotated files whose names do not look so.

use super::archives::MISSING;
use super::rotations::go_down;
use super::{FILES, LOG, Scene, check, check_seeds};
use crate::collect::Phase;

/// Frees the name `app.1.log`, as logrotate's `extension .log` does.
fn shift(scene: &Scene) {
    for number in (1..40).rev() {
        scene.disk.rename(&format!("/log/app.{number}.log"), &format!("/log/app.{}.log", number + 1));
    }
}

#[test]
fn numbered_workers_keep_their_names() {
    check(&FILES.replace("*.log", "*"), async |scene| {
        let paths = ["/log/worker", "/log/worker-1", "/log/worker_2", "/log/worker-192.168.100.101"];
        for round in 0..4 {
            for path in paths {
                scene.write_lines(path, [format!("{path} {round}")]);
                scene.wait(1500).await;
                if round == 2 {
                    scene.disk.copy(path);
                    scene.wait(100).await;
                    scene.disk.truncate(path);
                }
            }
        }
        scene.settle().await;
        for row in scene.server.rows.lock().iter() {
            assert_eq!(row.labels, format!("{{filename=\"{}\"}}", row.line.split(' ').next().unwrap()));
        }
    });
}

#[test]
fn a_worker_with_the_same_banner_is_no_copy() {
    check(&FILES.replace("*.log", "*"), async |scene| {
        for path in ["/log/worker", "/log/worker-1"] {
            scene.write_lines(path, ["started".to_owned()]);
            scene.settle().await;
        }
    });
}

#[test]
fn a_numbered_neighbour_is_not_sent() {
    check(&FILES.replace("*.log", "web"), async |scene| {
        scene.disk.append("/log/web-2", "started\n");
        scene.write_lines("/log/web", ["started".to_owned()]);
        for round in 0..6 {
            scene.wait(2000).await;
            scene.write("/log/web", 5);
            scene.disk.append("/log/web-2", "private\n");
            if round % 2 == 1 {
                scene.disk.rotate("/log/web");
                scene.disk.rotate("/log/web-2");
            }
        }
    });
}

#[test]
fn copies_keep_the_extension() {
    for (has_old_copy, pause) in [(false, 3000), (true, 30)] {
        check(FILES, async |scene| {
            if has_old_copy {
                scene.write("/log/app.1.log", 5);
            }
            scene.write(LOG, 5);
            scene.settle().await;
            for _ in 0..10 {
                scene.write(LOG, 3);
                scene.wait(pause).await;
                scene.write(LOG, 2);
                shift(scene);
                scene.disk.append("/log/app.1.log", scene.disk.content(LOG));
                scene.wait(pause).await;
                scene.disk.truncate(LOG);
            }
        });
    }
}

/// logrotate's `renamecopy`.
#[test]
fn late_copies_keep_the_extension() {
    for pause in [0, 1500] {
        check_seeds(0, FILES, async |scene| {
            for _ in 0..3 {
                scene.write(LOG, 5);
                scene.settle().await;
                shift(scene);
                scene.disk.rename(LOG, "/log/app.log.tmp");
                scene.disk.append(LOG, "");
                let content = scene.disk.content("/log/app.log.tmp");
                for half in content.chunks(content.len().div_ceil(2)) {
                    scene.disk.append("/log/app.1.log", half);
                    if pause > 0 {
                        scene.wait(pause / 2).await;
                    }
                }
                scene.disk.remove("/log/app.log.tmp");
            }
            scene.write(LOG, 5);
            scene.wait(120_000).await;
        });
    }
}

#[test]
fn files_keep_the_extension_while_the_agent_is_down() {
    for pattern in ["*.log", "app.log"] {
        for truncates in [false, true] {
            check(&FILES.replace("*.log", pattern), async |scene| {
                scene.write(LOG, 5);
                scene.settle().await;
                go_down(scene).await;
                for _ in 0..3 {
                    scene.write(LOG, 5);
                    scene.wait(1000).await;
                    shift(scene);
                    if truncates {
                        scene.disk.append("/log/app.1.log", scene.disk.content(LOG));
                        scene.disk.truncate(LOG);
                    } else {
                        scene.disk.rename(LOG, "/log/app.1.log");
                    }
                }
                scene.write(LOG, 5);
                scene.start().await;
            });
        }
    }
}

#[test]
fn files_keep_the_extension_and_are_compressed_at_once() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        for number in [3, 2, 1] {
            scene.disk.compress_with("gzip", LOG, &format!("/log/app.{number}.log.gz"));
            scene.disk.append(LOG, "");
            if number == 3 {
                scene.settle().await;
                go_down(scene).await;
            }
            scene.wait(1000).await;
            scene.write(LOG, 5);
        }
        scene.start().await;
    });
}

/// Starts `web` and `web-2` with the same line. Only `web` is expected.
async fn start_twins(scene: &mut Scene, lines: usize) {
    scene.write_lines("/log/web", ["#Fields: date url".to_owned()]);
    scene.disk.append("/log/web-2", "#Fields: date url\nprivate\n");
    scene.write("/log/web", lines);
    scene.settle().await;
}

#[test]
fn a_neighbour_with_the_same_first_line_is_no_copy_of_a_truncated_file() {
    for (lines, is_down) in [(100, false), (100, true), (0, true)] {
        check_seeds(0, &FILES.replace("*.log", "web"), async |scene| {
            start_twins(scene, lines).await;
            if is_down {
                go_down(scene).await;
            }
            scene.disk.append("/log/web-2", "private\n");
            scene.disk.append("/log/web", "lost\n");
            scene.disk.truncate("/log/web");
            if is_down {
                scene.start().await;
            }
            scene.settle().await;
            assert_eq!(scene.metric(MISSING), 1);
        });
    }
}

#[test]
fn a_neighbour_with_the_same_first_line_is_no_copy_of_a_compressed_file() {
    check_seeds(0, &FILES.replace("*.log", "web"), async |scene| {
        start_twins(scene, 0).await;
        scene.disk.append("/log/web-3", "#Fields: date url\n");
        scene.disk.compress_with("gzip", "/log/web", "/log/web.1.gz");
        scene.write("/log/web", 5);
        scene.wait(2000).await;
        scene.disk.append("/log/web-2", "private\n");
        scene.write("/log/web", 5);
    });
}

#[test]
fn copies_of_an_empty_file_under_unknown_names_are_reported() {
    check_seeds(0, &FILES.replace("*.log", "app.log"), async |scene| {
        scene.write(LOG, 0);
        scene.settle().await;
        go_down(scene).await;
        scene.disk.append("/log/app.1.log", "lost\n");
        scene.disk.truncate(LOG);
        scene.write(LOG, 5);
        scene.start().await;
        scene.settle().await;
        assert_eq!(scene.metric(MISSING), 1);
    });
}

#[test]
fn a_single_run_waits_for_a_file_that_may_be_a_fresh_copy() {
    check_seeds(0, FILES, async |scene| {
        scene.write_lines(LOG, ["started".to_owned()]);
        scene.write(LOG, 5);
        scene.settle().await;
        scene.stop().await;
        scene.write_lines("/log/app-1.log", ["started".to_owned()]);
        scene.start().await;
        let agent = &scene.running.as_ref().unwrap().0;
        agent.control.enter(Phase::Draining);
        agent.ended().await;
    });
}

#[test]
fn one_rename_gives_no_neighbour_the_name_of_the_file() {
    for (has_successor, is_down) in [(true, false), (false, false), (true, true), (false, true)] {
        check(FILES, async |scene| {
            scene.write(LOG, 5);
            scene.settle().await;
            scene.disk.rename(LOG, "/log/app-20.log");
            if has_successor {
                scene.write(LOG, 5);
            }
            scene.settle().await;
            if is_down {
                go_down(scene).await;
            }
            scene.write_lines("/log/app-2.log", ["neighbour".to_owned()]);
            if has_successor {
                scene.write(LOG, 5);
            }
            if is_down {
                scene.start().await;
            }
            scene.settle().await;
            for row in scene.server.rows.lock().iter() {
                assert_eq!(row.labels.contains("app-2.log"), row.line == "neighbour", "{}", row.line);
            }
        });
    }
}

#[test]
fn a_neighbour_with_a_learned_name_is_not_sent_at_the_next_rotation() {
    check(&FILES.replace("*.log", "app.log"), async |scene| {
        for number in 20..23 {
            scene.disk.append("/log/app-2.log", "private\n");
            scene.wait(3000).await;
            scene.write(LOG, 5);
            scene.settle().await;
            scene.disk.append("/log/app-2.log", "private\n");
            scene.disk.rename(LOG, &format!("/log/app-{number}.log"));
            scene.disk.append(LOG, "");
            scene.wait(3000).await;
        }
    });
}

#[test]
fn a_neighbour_that_begins_with_a_whole_small_file_is_no_copy() {
    for (is_truncated, is_down) in [(true, false), (true, true), (false, true)] {
        check_seeds(0, &FILES.replace("*.log", "web"), async |scene| {
            start_twins(scene, 0).await;
            if is_down {
                scene.stop().await;
                scene.wait(600_000).await;
            }
            if is_truncated {
                scene.disk.truncate("/log/web");
            } else {
                scene.disk.remove("/log/web");
            }
            if is_down {
                scene.start().await;
            }
            scene.settle().await;
            assert_eq!(scene.metric(MISSING), 1);
        });
    }
}
