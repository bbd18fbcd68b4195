//! Partial lines, stack traces, and pods that come and go.

use std::time::Duration;

use super::{FILES, LOG, Scene, check, check_seeds};
use crate::intake::Discovered;

pub(super) const PODS: &str = "
clients: [{url: 'http://larch'}]
scrape_configs:
  - job_name: pods
    relabel_configs: [{action: drop, source_labels: [app], regex: secret}]
";

fn framed() -> String {
    format!("{FILES}    detect_framing: true\n    join_stack_traces: true\n")
}

fn write_record(scene: &Scene, stream_and_flag: &str, text: &str) {
    scene.disk.append(LOG, format!("2026-01-01T00:00:00Z {stream_and_flag} {text}\n"));
}

/// The answer of Kubernetes for pods with these names and values of the label `app`.
pub(super) fn pods(pods: &[(&str, &str)]) -> Discovered {
    let target = |(pod, app): &(&str, &str)| {
        [("__path__".to_owned(), format!("/pods/{pod}/*.log")), ("app".to_owned(), (*app).to_owned())].into()
    };
    Discovered { targets: pods.iter().map(target).collect(), held: vec!["/pods/*/*.log".to_owned()] }
}

#[test]
fn a_partial_line_spans_a_rotation() {
    check(&framed(), async |scene| {
        for number in 0..10 {
            write_record(scene, "stdout P", &format!("start {number} "));
            scene.wait(1500).await;
            scene.disk.rotate(LOG);
            scene.wait(number * 2000).await;
            write_record(scene, "stdout F", "end");
            scene.expected.push(format!("start {number} end"));
        }
    });
}

#[test]
fn partial_lines_of_stdout_and_stderr_interleave() {
    check(&framed(), async |scene| {
        for _ in 0..5 {
            for (kind, text) in [("stdout P", "o"), ("stderr P", "e"), ("stdout F", "ut"), ("stderr F", "rr")]
            {
                write_record(scene, kind, text);
                scene.wait(700).await;
            }
            scene.expected.extend(["out".to_owned(), "err".to_owned()]);
        }
    });
}

#[test]
fn a_power_cut_leaves_half_a_record() {
    check(&framed(), async |scene| {
        write_record(scene, "stdout F", "before");
        scene.disk.append(LOG, "2026-01-01T00:00:00Z std\0\0\0\0");
        scene.wait(3000).await;
        write_record(scene, "stdout F", "after");
        write_record(scene, "stdout F", "later");
        scene.expected.extend(["before", "after", "later"].map(str::to_owned));
    });
}

#[test]
fn a_restart_inside_a_line() {
    check(FILES, async |scene| {
        for part in ["one ", "line ", "in ", "parts\n"] {
            scene.disk.append(LOG, part);
            scene.wait(10_000).await;
            scene.restart().await;
        }
        scene.expected.push("one line in parts".to_owned());
    });
}

#[test]
fn a_restart_inside_a_stack_trace() {
    let multiline =
        format!("{FILES}    pipeline_stages: [{{multiline: {{firstline: '^\\S', max_wait_time: 3s}}}}]");
    check(&multiline, async |scene| {
        for number in 0..5 {
            scene.disk.append(LOG, format!("error {number}\n  at a\n"));
            scene.wait(2500).await;
            scene.kill();
            scene.disk.append(LOG, "  at b\n");
            scene.wait(10_000).await;
            scene.start().await;
            scene.expected.push(format!("error {number}\n  at a\n  at b"));
        }
    });
}

#[test]
fn a_timeout_ends_an_entry_at_the_same_line_in_a_replay() {
    let multiline =
        format!("{FILES}    pipeline_stages: [{{multiline: {{firstline: '^\\S', max_wait_time: 1s}}}}]");
    check(&multiline, async |scene| {
        scene.server.set_rule(|_| None);
        scene.write_lines(LOG, ["error\n  at a".to_owned()]);
        scene.world.env.sleep(Duration::from_secs(5)).await;
        scene.write_lines(LOG, ["  at b".to_owned()]);
        scene.wait(5000).await;
        scene.restart().await;
        scene.server.accept_all();
    });
}

#[test]
fn a_restart_inside_an_endless_line() {
    check(FILES, async |scene| {
        for _ in 0..3 {
            scene.disk.append(LOG, "x".repeat(300_000));
            scene.wait(3000).await;
            scene.restart().await;
        }
        scene.disk.append(LOG, "x\n");
        scene.expected.push("x".repeat(256 << 10));
        scene.write(LOG, 3);
    });
}

#[test]
fn a_pod_lives_for_one_second_and_its_labels_come_late() {
    check(PODS, async |scene| {
        // A kill would close the deleted file.
        let kills = std::mem::take(&mut scene.kills);
        scene.publish(pods(&[])).await;
        scene.write("/pods/a/0.log", 5);
        scene.wait(1000).await;
        scene.write("/pods/a/0.log", 5);
        scene.disk.remove("/pods/a/0.log");
        scene.wait(2000).await;
        scene.publish(pods(&[("a", "job")])).await;
        scene.publish(pods(&[])).await;
        scene.wait(5000).await;
        assert!(scene.server.rows.lock().iter().all(|row| row.labels.starts_with(r#"{app="job""#)));
        scene.kills = kills;
    });
}

#[test]
fn a_deleted_pod_keeps_its_labels_until_its_files_are_drained() {
    check(PODS, async |scene| {
        scene.publish(pods(&[("a", "shop")])).await;
        scene.write("/pods/a/0.log", 5);
        scene.settle().await;
        scene.server.refuse_all(503);
        scene.publish(pods(&[])).await;
        scene.wait(30_000).await;
        scene.write("/pods/a/0.log", 5);
        scene.server.accept_all();
    });
}

#[test]
fn new_files_wait_for_the_api_and_never_bypass_a_rule() {
    check(PODS, async |scene| {
        scene.publish(pods(&[("a", "shop")])).await;
        scene.write("/pods/a/0.log", 5);
        scene.settle().await;
        scene.discovered = pods(&[]);
        scene.restart().await;
        scene.write("/pods/a/0.log", 5);
        scene.write("/pods/b/0.log", 5);
        scene.disk.append("/pods/c/0.log", "password\n");
        scene.settle().await;
        assert_eq!(scene.server.lines(), scene.expected[..10]);
        scene.publish(pods(&[("a", "secret"), ("b", "cart"), ("c", "secret")])).await;
        scene.wait(1000).await;
        scene.disk.append("/pods/a/0.log", "password\n");
    });
}

#[test]
fn a_first_start_reads_the_files_that_the_kubelet_has_rotated() {
    let source = "    kubernetes_sd_configs: [{role: pod, files_only: true, log_directory: /none}]";
    check(&format!("{PODS}{source}"), async |scene| {
        for name in ["20260101-000001", "20260101-000002"] {
            scene.write(&format!("/pods/a/0.log.{name}"), 5);
            scene.wait(1000).await;
        }
        scene.disk.compress("/pods/a/0.log.20260101-000001");
        scene.write("/pods/a/0.log", 5);
        scene.world.env.sleep(Duration::from_secs(200)).await;
        scene.publish(pods(&[("a", "shop")])).await;
    });
}

#[test]
fn labels_change_before_the_replay() {
    check(PODS, async |scene| {
        scene.server.set_rule(|_| None);
        scene.publish(pods(&[("a", "old")])).await;
        scene.write("/pods/a/0.log", 5);
        scene.settle().await;
        scene.discovered = pods(&[("a", "new")]);
        scene.restart().await;
        scene.write("/pods/a/0.log", 1);
        scene.server.accept_all();
        scene.settle().await;
        assert_eq!(scene.server.rows.lock().iter().filter(|row| row.labels.contains("new")).count(), 1);
    });
}

#[test]
fn tail_from_end_waits_for_a_late_discovery() {
    check_seeds(0, &format!("{PODS}    tail_from_end: true"), async |scene| {
        // The simulated clock has not moved since the start.
        scene.disk.append("/pods/a/0.log", "old\n");
        scene.wait(3000).await;
        scene.write("/pods/b/0.log", 5);
        scene.wait(3000).await;
        scene.publish(pods(&[("a", "shop"), ("b", "cart")])).await;
        scene.wait(3000).await;
        scene.write("/pods/a/0.log", 5);
    });
}

#[test]
fn tail_from_end_skips_nothing_of_a_target_that_appears_much_later() {
    check_seeds(0, &format!("{PODS}    tail_from_end: true"), async |scene| {
        scene.write("/pods/a/0.log", 0);
        scene.wait(120_000).await;
        scene.write("/pods/a/0.log", 5);
        scene.publish(pods(&[("a", "shop")])).await;
    });
}
