//! Servers that are down, slow or unwilling, clocks that step, and a full state disk.

use std::time::Duration;

use larch_pipeline::Stream;
use larch_types::{Labels, Span, Timestamp};

use super::{FILES, LOG, Scene, check, check_seeds};
use crate::intake::Entry;

/// Appends this many lines of 10 KiB.
pub(super) fn flood(scene: &mut Scene, path: &str, count: usize) {
    let first = scene.expected.len();
    scene
        .write_lines(path, (first..first + count).map(|number| format!("{number} {}", "x".repeat(10 << 10))));
}

#[test]
fn a_long_outage_gives_up_the_noisiest_deleted_files() {
    // A kill would close the deleted files.
    check_seeds(0, &format!("{FILES}target_config: {{max_pinned_size: 3MB}}"), async |scene| {
        scene.server.refuse_all(503);
        for _ in 0..10 {
            flood(scene, "/log/noisy.log", 100);
            scene.write(LOG, 5);
            scene.wait(3000).await;
            assert!(scene.disk.pinned_bytes() <= 3 << 20);
            scene.disk.remove("/log/noisy.log");
            scene.disk.remove(LOG);
        }
        scene.wait(3000).await;
        scene.server.accept_all();
        scene.settle().await;
        let stored = scene.server.lines();
        let lost: Vec<String> = scene.expected.extract_if(.., |line| !stored.contains(line)).collect();
        assert!(!lost.is_empty() && lost.iter().all(|line| line.ends_with('x')));
        let bytes: usize = lost.iter().map(|line| line.len() + 1).sum();
        assert_eq!(scene.metric("larch_agent_lost_bytes_total"), bytes as u64);
    });
}

#[test]
fn quiet_files_arrive_within_two_seconds_of_a_flood() {
    check(FILES, async |scene| {
        *scene.server.latency.lock() = Duration::from_millis(150);
        flood(scene, "/log/noisy.log", 1500);
        scene.wait(1000).await;
        scene.write(LOG, 1);
        scene.world.env.sleep(Duration::from_secs(2)).await;
        let stored = scene.server.lines();
        assert!(stored.contains(&scene.expected[1500]) && stored.len() < 1500, "{}", stored.len());
    });
}

#[test]
fn answers_are_lost_and_the_clock_steps_back() {
    check(FILES, async |scene| {
        scene.server.set_rule(|_| None);
        for _ in 0..5 {
            scene.write_lines(LOG, vec!["again".to_owned(); 3]);
            scene.wait(3000).await;
            scene.world.clock.step(Span::from_secs(-3));
            scene.restart().await;
        }
        scene.server.accept_all();
    });
}

#[test]
fn identical_lines_share_one_second_and_span_batches() {
    let stages = "    pipeline_stages: [{regex: {expression: '^(?P<at>\\d+)'}}, {timestamp: {source: at, format: Unix}}]";
    check(&(FILES.replace("url:", "batchsize: 20000, url:") + stages), async |scene| {
        for _ in 0..10 {
            scene.write_lines(LOG, vec!["1767225600 retrying".to_owned(); 1000]);
            scene.wait(900).await;
        }
    });
}

#[test]
fn a_revoked_key_loses_nothing() {
    check(FILES, async |scene| {
        for status in [401, 403, 404, 500] {
            scene.server.refuse_all(status);
            scene.write(LOG, 5);
            scene.wait(200_000).await;
        }
        scene.server.accept_all();
    });
}

#[test]
fn a_stream_outside_the_selectors_of_the_key_holds_up_nothing() {
    check(FILES, async |scene| {
        scene.server.set_rule(|rows| {
            let refused = rows.extract_if(.., |row| row.line == "foreign").count();
            Some(match refused {
                0 => (204, ""),
                _ => (
                    403,
                    "stream '{}' is outside the selectors that the credential may write; refused lines: 3",
                ),
            })
        });
        scene.disk.append("/log/foreign.log", "foreign\n".repeat(3));
        scene.write(LOG, 5);
        scene.world.env.sleep(Duration::from_secs(10)).await;
        assert_eq!(scene.metric("promtail_dropped_entries_total"), 3);
        assert_eq!(scene.metric("promtail_sent_entries_total"), 5);
        flood(scene, LOG, 600);
        scene.write("/log/foreign.log", 5);
    });
}

#[test]
fn a_line_above_the_burst_size_holds_up_nothing() {
    for text in [
        "ingestion rate limit exceeded; this is above the burst size, so send less at once",
        "Per stream rate limit exceeded; this is above the burst size, so send less at once",
    ] {
        check(FILES, async |scene| {
            scene.server.set_rule(move |rows| {
                let is_above = rows.iter().map(|row| row.line.len()).sum::<usize>() > 50_000;
                rows.retain(|_| !is_above);
                Some(if is_above { (429, text) } else { (204, "") })
            });
            scene.write(LOG, 5);
            scene.disk.append(LOG, format!("{}\n", "x".repeat(60_000)));
            flood(scene, LOG, 20);
            scene.write("/log/other.log", 5);
            scene.world.env.sleep(Duration::from_secs(10)).await;
            scene.assert_lines(0);
            assert_eq!(scene.metric("promtail_dropped_entries_total"), 1);
        });
    }
}

#[test]
fn a_url_without_tls_loses_nothing() {
    check(FILES, async |scene| {
        scene.server.set_rule(|rows| {
            rows.clear();
            Some((400, "Client sent an HTTP request to an HTTPS server.\n"))
        });
        scene.write(LOG, 5);
        scene.wait(10_000).await;
        scene.server.accept_all();
    });
}

#[test]
fn a_limited_stream_is_parked_and_the_others_go_on() {
    check(FILES, async |scene| {
        scene.server.set_rule(|rows| {
            let is_limited = rows.iter().any(|row| row.labels.contains("limited"));
            rows.retain(|_| !is_limited);
            Some(if is_limited { (429, "Per stream rate limit exceeded") } else { (204, "") })
        });
        flood(scene, "/log/limited.log", 500);
        for _ in 0..10 {
            scene.write(LOG, 5);
            scene.wait(3000).await;
        }
        scene.settle().await;
        assert_eq!(scene.server.lines(), scene.expected[500..]);
        assert_eq!(scene.metric("larch_agent_parked_streams"), 1);
        *scene.server.latency.lock() = Duration::from_millis(1);
        scene.server.accept_all();
    });
}

#[test]
fn a_refused_tenant_holds_up_no_other() {
    check_seeds(
        0,
        &format!("{FILES}    pipeline_stages: [{{tenant: {{label: filename}}}}]"),
        async |scene| {
            scene.server.set_rule(|rows| {
                rows.retain(|row| row.tenant == LOG);
                Some((if rows.is_empty() { 403 } else { 204 }, ""))
            });
            for number in 0..110 {
                flood(scene, &format!("/log/{number}.log"), 6);
            }
            scene.wait(5000).await;
            scene.write(LOG, 5);
            scene.wait(60_000).await;
            assert_eq!(scene.server.lines().len(), 5);
            scene.server.accept_all();
        },
    );
}

#[test]
fn lines_without_a_tenant_hold_up_no_other() {
    let stages = r#"[{match: {selector: '{filename="/log/app.log"}', stages: [{tenant: {value: shop}}]}}]"#;
    check_seeds(0, &format!("{FILES}    pipeline_stages: {stages}"), async |scene| {
        scene.server.set_rule(|rows| {
            rows.retain(|row| row.tenant == "shop");
            Some(if rows.is_empty() { (400, "no org id") } else { (204, "") })
        });
        for number in 0..110 {
            flood(scene, &format!("/log/{number}.log"), 6);
        }
        scene.wait(5000).await;
        scene.write(LOG, 5);
        scene.wait(60_000).await;
        assert_eq!(scene.server.lines().len(), 5);
        scene.server.accept_all();
    });
}

#[test]
fn batches_shrink_until_they_pass() {
    for status in [413, 429] {
        check(FILES, async |scene| {
            scene.server.set_rule(move |rows| {
                let is_too_large = rows.len() > 300;
                rows.retain(|_| !is_too_large);
                Some((if is_too_large { status } else { 204 }, "too much"))
            });
            scene.write(LOG, 2000);
        });
    }
}

#[test]
fn final_refusals_are_counted_and_not_repeated() {
    let cases = [
        ("", 400, "promtail_dropped_entries_total"),
        ("", 413, "promtail_dropped_entries_total"),
        ("", 260, "larch_agent_blocked_lines_total"),
        ("drop_rate_limited_batches: true,", 429, "promtail_dropped_entries_total"),
        ("backoff_config: {max_retries: 3},", 500, "promtail_dropped_entries_total"),
    ];
    for (setting, status, metric) in cases {
        check(&FILES.replace("url:", &format!("{setting} url:")), async |scene| {
            scene.server.refuse_all(status);
            scene.disk.append(LOG, "a\nb\n");
            scene.world.env.sleep(Duration::from_secs(20)).await;
            assert_eq!(scene.metric(metric), 2, "{status}");
            scene.server.accept_all();
            scene.write(LOG, 2);
        });
    }
}

#[test]
fn a_client_that_is_down_holds_up_no_other() {
    let clients =
        FILES.replace("[{url: 'http://larch'}]", "[{url: 'http://a'}, {url: 'http://b', tenant_id: b}]");
    check(&clients, async |scene| {
        scene.servers[1].refuse_all(503);
        flood(scene, LOG, 700);
        scene.settle().await;
        scene.assert_lines(0);
        scene.servers[1].accept_all();
        scene.settle().await;
        scene.assert_lines(1);
        assert!(scene.servers[1].rows.lock().iter().all(|row| row.tenant == "b"));
    });
}

#[test]
fn a_full_state_disk_is_reported_and_loses_nothing() {
    check(FILES, async |scene| {
        scene.write(LOG, 5);
        scene.settle().await;
        scene.world.wal_dir.set_capacity(0);
        scene.write(LOG, 5);
        scene.disk.rotate(LOG);
        scene.write(LOG, 5);
        scene.settle().await;
        assert!(scene.metric("larch_agent_ledger_errors_total") > 0);
        assert_eq!(scene.server.lines().len(), 5);
        scene.world.wal_dir.set_capacity(u64::MAX);
    });
}

#[test]
fn a_source_continues_at_its_cursor() {
    check(FILES, async |scene| {
        let stream = Stream::new(Labels::from_pairs([("container", "a")]).unwrap());
        let timestamp = Some(Timestamp::from_secs(1_767_225_600));
        let entry = Entry {
            stream,
            timestamp,
            line: "again".to_owned(),
            metadata: Vec::new(),
            shared_metadata: None,
        };
        loop {
            let feed = scene.running.as_ref().unwrap().0.jobs[0].feed("a");
            let stored: usize = feed.cursor().await.unwrap().map_or(0, |cursor| cursor.parse().unwrap());
            assert_eq!(stored, scene.expected.len());
            if stored == 60 {
                break;
            }
            feed.store(vec![entry.clone(); 2], Some((stored + 2).to_string())).await.unwrap();
            scene.expected.extend([entry.line.clone(), entry.line.clone()]);
            scene.wait(400).await;
        }
    });
}

#[test]
fn limits_cut_long_lines_and_slow_down_reading() {
    let limits = "limits_config: {max_line_size: 5, max_line_size_truncate: true, readline_rate_enabled: true, \
                  readline_rate: 100, readline_burst: 100, readline_rate_drop: false}";
    check(&format!("{FILES}{limits}"), async |scene| {
        scene.disk.append(LOG, format!("abcdü{}\n", "x".repeat(1000)).repeat(1500));
        scene.expected = vec!["abcd".to_owned(); 1500];
        scene.world.env.sleep(Duration::from_secs(5)).await;
        assert!((300..700).contains(&scene.server.lines().len()));
    });
}
