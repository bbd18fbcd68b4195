//! Three ingesters in three zones. While one zone is missing, no push or query fails, and no row is lost or doubled.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use larch_testkit::soak;
use larch_tests::{Cluster, REPLICATED, StoreMode};
use rustix::process::Signal;

use super::load::{Load, TENANT};
use super::membership::{GATEWAY, INGESTERS};
use super::{SPREAD, larchctl};

/// Set for a test that runs in a network namespace of its own.
const IN_NAMESPACE: &str = "LARCH_TEST_NAMESPACE";

fn start(takeover_after: &str) -> (Cluster, Load) {
    let takeover = format!("-ingester.takeover-after={takeover_after}");
    let timeout = format!("-common.ring.heartbeat-timeout={}", soak::size("5s", "55s"));
    let flags = [&REPLICATED[..], &[&takeover, &timeout, "-common.ring.heartbeat-period=1s"]].concat();
    let cluster = Cluster::start_with(&[GATEWAY, INGESTERS[0], INGESTERS[1], INGESTERS[2]], SPREAD, &flags);
    let load = Load::new(vec![cluster.node("gateway").address()]).without_retries();
    (cluster, load)
}

#[test]
fn ingesters_crash_again_and_again() {
    let (mut cluster, load) = start("10m");
    load.during(|| {
        for name in ["a", "b"] {
            for round in 0..soak::size(2, 20) {
                load.wait_for_queries(10);
                if round % 2 == 1 {
                    cluster.node(name).get("/flush");
                }
                cluster.kill(name);
                load.wait_for_queries(10);
                cluster.launch(name);
                cluster.wait_until_complete();
            }
        }
    });
}

#[test]
fn one_disk_after_the_other_is_wiped() {
    let (mut cluster, load) = start("10m");
    let address = cluster.node("gateway").address().to_string();
    load.during(|| {
        for name in ["a", "b", "c"] {
            load.wait_for_queries(20);
            let lost = cluster.ingester_id(name);
            cluster.kill(name);
            cluster.wipe(name);
            cluster.launch(name);
            let status =
                larchctl(&["ring", "status", "--addr", &address]).expect_err("the old id is missing");
            assert!(
                status.lines().any(|line| line.starts_with(&lost) && line.contains("UNHEALTHY")),
                "{status}"
            );
            load.wait_for_queries(10);
            let wait =
                |timeout| larchctl(&["ring", "status", "--addr", &address, "--wait", "--timeout", timeout]);
            let refused = wait("1s").expect_err("some rows have only one copy");
            assert!(refused.contains(&format!("in zone {name} ({lost})")), "{refused}");
            larchctl(&["ring", "forget", "--addr", &address, &lost]).expect("the others have all rows");
            assert!(!wait("1m").expect("the others upload its rows").contains(&format!("\n{lost}")));
            cluster.wait_until_complete();
        }
    });
    assert_eq!(larchctl(&["ring", "status", "--addr", &address]).expect("all are active").lines().count(), 4);
}

#[test]
fn a_frozen_ingester_is_taken_over_and_joins_again() {
    let (cluster, load) = start(soak::size("8s", "1m"));
    load.during(|| {
        load.wait_for_queries(20);
        let old = cluster.ingester_id("a");
        cluster.node("a").signal(Signal::STOP);
        if soak::is_on() {
            std::thread::park_timeout(Duration::from_mins(1));
        }
        cluster.node("gateway").get_until("/ring", |answer| !answer.body.contains(&old));
        load.wait_for_queries(20);
        cluster.node("a").signal(Signal::CONT);
        cluster.wait_until_complete();
        load.wait_for_queries(20);
    });
}

#[test]
fn an_ingester_crashes_while_the_store_is_away() {
    let (mut cluster, load) = start("10m");
    load.during(|| {
        load.wait_for_queries(10);
        cluster.store.set_mode(StoreMode::Refuses);
        cluster.node("a").get("/flush");
        let mut crashing = cluster.take("a");
        crashing.wait_for_line("segment upload failed");
        crashing.kill();
        load.wait_for_queries(20);
        cluster.launch("a");
        load.wait_for_queries(20);
        cluster.store.set_mode(StoreMode::Answers);
        cluster.wait_until_complete();
    });
}

#[test]
fn the_loss_of_two_zones_needs_an_operator() {
    let (mut cluster, load) = start("10m");
    load.during(|| load.wait_for_queries(20));
    let lost = cluster.ingester_id("a");
    let address = cluster.node("gateway").address().to_string();
    cluster.kill("a");
    cluster.kill("b");
    let count = load.count(0);
    let parts = ["too few zones", "a (zone a, ", "b (zone b, "];
    assert!(count.status == 503 && parts.iter().all(|part| count.body.contains(part)), "{count:?}");
    let push = load.try_push(0).1;
    let parts =
        ["2 live replicas required", "find 1 (zone c)", "a (zone a, 127.0.0.1:", "b (zone b, 127.0.0.1:"];
    assert!(push.status == 503 && parts.iter().all(|part| push.body.contains(part)), "{push:?}");
    let refused = larchctl(&["ring", "forget", "--addr", &address, &lost]).expect_err("rows may be lost");
    assert!(refused.contains("--accept-loss"), "{refused}");
    larchctl(&["ring", "forget", "--addr", &address, &lost, "--accept-loss"]).expect("the operator decides");
    assert_eq!(load.count(0).status, 200);
}

#[test]
fn a_zone_without_contact_to_others_is_not_ready() {
    let (mut cluster, _) = start("10m");
    cluster.node("b").signal(Signal::STOP);
    cluster.kill("c");
    for name in ["gateway", "a"] {
        let answer = cluster.node(name).get_until("/ready", |answer| answer.status == 503);
        assert!(answer.body.contains("no process outside zone a"), "{answer:?}");
    }
    // Two zones are enough, even without the store.
    cluster.store.set_mode(StoreMode::Refuses);
    cluster.node("b").signal(Signal::CONT);
    for name in ["gateway", "a", "b"] {
        cluster.node(name).get_until("/ready", |answer| answer.status == 200);
    }
}

#[test]
#[ignore = "needs root, `ip` and `nft`; `cargo xtask soak` runs it"]
fn a_zone_is_cut_off() {
    /// The firewall recognizes the packets of zone c by the group of its process.
    const GROUP: u32 = 4242;
    let run = |script: &str| {
        Command::new("sh").args(["-c", script]).output().is_ok_and(|output| output.status.success())
    };
    let prepare = "ip link set lo up && nft 'add table inet t; add chain inet t out { type filter hook output priority 0; }'";
    #[expect(clippy::disallowed_methods, reason = "the test starts itself again")]
    let is_in_namespace = std::env::var_os(IN_NAMESPACE).is_some();
    if !is_in_namespace {
        let mut test = Command::new("unshare");
        test.arg("--net").arg(std::env::current_exe().expect("the test")).env(IN_NAMESPACE, "1");
        let output = test.args(["--ignored", "a_zone_is_cut_off"]).output().expect("`unshare` is installed");
        let log = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        return assert!(output.status.success() && log.contains(" 1 passed;"), "{log}");
    }
    assert!(run(prepare), "the test needs `ip`, `nft`, and a kernel with nftables");
    let (mut cluster, load) = start("10m");
    cluster.kill("c");
    cluster.launch_with("c", |command| command.gid(GROUP));
    cluster.wait_until_complete();
    let http = cluster.node("c").address().port();
    let incoming =
        format!("add rule inet t out meta l4proto {{ tcp, udp }} th dport {}-{} drop", http + 1, http + 2);
    let outgoing = format!("add rule inet t out meta skgid {GROUP} drop");
    load.during(|| {
        for rules in [format!("{incoming}; {outgoing}"), incoming] {
            let before = adopted_rows(&cluster);
            let is_idle = "\nloki_ingester_memory_chunks 0\n";
            cluster.node("c").get_until("/metrics", |answer| !answer.body.contains(is_idle));
            assert!(run(&format!("nft '{rules}'")));
            load.wait_for_queries(100);
            assert!(adopted_rows(&cluster) != before, "the others answer for zone c");
            assert!(run("nft flush chain inet t out"));
            cluster.wait_until_complete();
            cluster.node("c").request("POST", "/flush/tenant", &[TENANT], "");
        }
    });
}

fn adopted_rows(cluster: &Cluster) -> [Option<String>; 2] {
    let is_sample = |line: &&str| line.starts_with("larch_ingester_adopted_rows_total");
    ["a", "b"].map(|name| cluster.node(name).get("/metrics").body.lines().find(is_sample).map(str::to_owned))
}
