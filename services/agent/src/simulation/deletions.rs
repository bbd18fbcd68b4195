//! Files that are deleted before their lines are sent, and an agent that ends meanwhile.

use std::time::Duration;

use larch_wal::Dir;

use super::containers::{PODS, pods};
use super::delivery::flood;
use super::rotations::go_down;
use super::{FILES, LOG, Scene, check, check_seeds};
use crate::intake::Discovered;

const POD: &str = "/pods/a/0.log";
const LOST: &str = "larch_agent_lost_bytes_total";

/// Lets time pass without a kill.
async fn pause(scene: &Scene, seconds: u64) {
    scene.world.env.sleep(Duration::from_secs(seconds)).await;
}

/// Sends the first lines of a pod. Then the server fails, and the pod writes more than the queue takes.
async fn begin_outage(scene: &mut Scene) {
    scene.publish(pods(&[("a", "shop")])).await;
    scene.write(POD, 200);
    scene.settle().await;
    scene.server.refuse_all(503);
    flood(scene, POD, 500);
    pause(scene, 3).await;
}

#[test]
fn a_pod_is_deleted_in_an_outage_and_the_agent_is_killed() {
    // A watch with selectors holds no files.
    for discovered in [pods(&[]), Discovered::default()] {
        check_seeds(2, PODS, async |scene| {
            begin_outage(scene).await;
            scene.write(POD, 5);
            scene.disk.remove(POD);
            scene.publish(discovered.clone()).await;
            pause(scene, 2).await;
            go_down(scene).await;
            scene.start().await;
            scene.wait(400_000).await;
            scene.server.accept_all();
            scene.restart().await;
            scene.settle().await;
            assert!(scene.server.rows.lock().iter().all(|row| row.labels.starts_with(r#"{app="shop""#)));
            assert_eq!(scene.metric(LOST), 0);
            scene.settle().await;
            pause(scene, 300).await;
            assert_eq!(scene.saved.list().unwrap(), []);
        });
    }
}

#[test]
fn a_pod_is_deleted_while_the_agent_is_replaced_in_an_outage() {
    for is_deleted in [true, false] {
        check_seeds(1, PODS, async |scene| {
            begin_outage(scene).await;
            scene.stop().await;
            if is_deleted {
                scene.disk.remove(POD);
                scene.discovered = pods(&[]);
            } else {
                scene.write(POD, 5);
            }
            scene.server.accept_all();
            scene.start().await;
        });
    }
}

#[test]
fn a_deleted_file_grows_and_the_answers_are_lost() {
    check(FILES, async |scene| {
        scene.server.set_rule(|_| None);
        scene.write(LOG, 100);
        let write = scene.disk.writer(LOG);
        pause(scene, 2).await;
        scene.disk.remove(LOG);
        scene.server.refuse_all(503);
        for number in 0..3 {
            write(&format!("late {number}\n"));
            scene.expected.push(format!("late {number}"));
            pause(scene, 3).await;
        }
        drop(write);
        scene.write(LOG, 5);
        go_down(scene).await;
        scene.server.accept_all();
        scene.start().await;
    });
}

#[test]
fn a_compressed_copy_and_a_saved_rest_give_each_line_once() {
    check(FILES, async |scene| {
        scene.server.refuse_all(503);
        for number in 1..4 {
            scene.write(LOG, 100);
            scene.wait(3000).await;
            scene.disk.compress_with("gzip", LOG, &format!("{LOG}-2026010{number}.gz"));
        }
        pause(scene, 2).await;
        go_down(scene).await;
        scene.server.accept_all();
        scene.start().await;
    });
}

#[test]
fn the_saved_rest_has_a_bound() {
    check_seeds(0, &format!("{FILES}target_config: {{max_pinned_size: 3MB}}"), async |scene| {
        scene.server.refuse_all(503);
        for _ in 0..6 {
            flood(scene, LOG, 100);
            pause(scene, 3).await;
            scene.disk.remove(LOG);
            pause(scene, 2).await;
            go_down(scene).await;
            scene.start().await;
        }
        scene.server.accept_all();
        scene.settle().await;
        let stored = scene.server.lines();
        let lost = scene.expected.extract_if(.., |line| !stored.contains(line));
        let bytes: usize = lost.map(|line| line.len() + 1).sum();
        assert!((200..=400).contains(&stored.len()), "{}", stored.len());
        // Each start counts the blocks that it cannot repeat.
        assert!(scene.metric(LOST) >= bytes as u64);
    });
}

#[test]
fn a_rest_that_is_not_saved_or_is_damaged_is_reported() {
    for is_full in [true, false] {
        check_seeds(0, FILES, async |scene| {
            if is_full {
                scene.saved.set_capacity(1 << 20);
            }
            scene.server.refuse_all(503);
            scene.disk.append(LOG, "unsent\n");
            pause(scene, 2).await;
            scene.disk.remove(LOG);
            pause(scene, 3).await;
            assert_eq!(scene.metric("larch_agent_file_errors_total"), u64::from(is_full));
            go_down(scene).await;
            scene.saved.list().unwrap().iter().for_each(|name| scene.saved.damage(name, 0));
            scene.server.accept_all();
            scene.start().await;
            scene.settle().await;
            assert_eq!(scene.metric(LOST), 7);
        });
    }
}

#[test]
fn a_saved_rest_is_removed_once_it_is_delivered() {
    check_seeds(0, FILES, async |scene| {
        scene.server.refuse_all(503);
        scene.write(LOG, 100);
        pause(scene, 2).await;
        scene.disk.remove(LOG);
        pause(scene, 3).await;
        go_down(scene).await;
        assert_eq!(scene.saved.list().unwrap().len(), 1);
        scene.server.accept_all();
        scene.start().await;
        pause(scene, 20).await;
        assert_eq!(scene.saved.list().unwrap(), []);
        assert_eq!(scene.metric("larch_agent_saved_bytes"), 0);
    });
}
