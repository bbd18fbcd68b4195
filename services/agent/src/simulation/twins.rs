//! Different files with the same content, and files that get the same content again.

use super::rotations::go_down;
use super::{FILES, LOG, Scene, check};

fn write_same(scene: &mut Scene) {
    scene.write_lines(LOG, ["backup ok".to_owned()]);
}

#[test]
fn equal_files_are_renamed_while_the_agent_is_down() {
    for (compresses, rotations) in [(false, 3), (true, 2), (true, 3)] {
        check(FILES, async |scene| {
            write_same(scene);
            // In the second round, the first files are finished.
            for round in 0..2 {
                scene.settle().await;
                go_down(scene).await;
                for number in 0..rotations {
                    let name = format!("{LOG}-202601{round}{}", number + 1);
                    scene.disk.rename(LOG, &name);
                    scene.disk.append(LOG, "");
                    if compresses {
                        scene.disk.compress(&name);
                    }
                    scene.wait(1100).await;
                    write_same(scene);
                    scene.wait(1100).await;
                }
                scene.start().await;
            }
        });
    }
}

#[test]
fn an_equal_file_is_copied_and_truncated() {
    check(FILES, async |scene| {
        write_same(scene);
        for _ in 0..3 {
            scene.settle().await;
            scene.disk.copy(LOG);
            scene.disk.truncate(LOG);
            write_same(scene);
        }
    });
}

#[test]
fn a_truncated_file_gets_the_header_that_was_read() {
    for is_down in [false, true] {
        check(FILES, async |scene| {
            write_same(scene);
            scene.settle().await;
            if is_down {
                go_down(scene).await;
            }
            for _ in 0..3 {
                scene.wait(5000).await;
                scene.write(LOG, 20);
                scene.disk.copy(LOG);
                scene.disk.truncate(LOG);
                write_same(scene);
            }
            scene.write(LOG, 20);
            if is_down {
                scene.start().await;
            }
        });
    }
}
