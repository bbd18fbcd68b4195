//! An installation grows from a single process into a cluster, and moves to new disks. No answer lacks a row.

use larch_tests::{Cluster, Node, REPLICATED, node};

use super::SPREAD;
use super::load::{Load, counted};

/// The single process is no seed of the others.
const NODES: [Node; 4] =
    [node("a", "larch", "a"), node("b", "larch", "b"), node("c", "larch", "c"), node("single", "larch", "a")];

const ROWS: u64 = 5;

/// Starts the single process, and pushes rows that stay on its disk.
fn start_single() -> (Cluster, Load) {
    let mut cluster = Cluster::prepare(&NODES, SPREAD, &REPLICATED);
    cluster.launch_single("single");
    cluster.wait_until_complete();
    let load = Load::new(cluster.addresses());
    (0..ROWS).for_each(|_| load.push(0));
    (cluster, load)
}

fn launch_all(cluster: &mut Cluster, names: &[&str]) {
    names.iter().for_each(|name| cluster.launch(name));
    cluster.wait_until_complete();
}

#[test]
fn a_single_process_grows_to_three_under_load() {
    let (mut cluster, load) = start_single();
    load.during(|| {
        launch_all(&mut cluster, &["b", "c"]);
        load.wait_for_queries(20);
        cluster.stop("single");
        launch_all(&mut cluster, &["single"]);
        load.wait_for_queries(20);
        cluster.stop("b");
        load.wait_for_queries(20);
    });
}

#[test]
fn disks_are_not_needed_after_a_clean_stop() {
    let (mut cluster, load) = start_single();
    for round in 1..=2 {
        cluster.stop_all(true);
        for name in if round == 1 { &["single"][..] } else { &["a", "b", "c"] } {
            cluster.wipe(name);
        }
        launch_all(&mut cluster, &["a", "b", "c"]);
        assert_eq!(counted(&load.count(0)), round * ROWS);
        (0..ROWS).for_each(|_| load.push(0));
    }
}

#[test]
fn a_cluster_waits_for_the_disk_of_a_single_process() {
    let (mut cluster, load) = start_single();
    cluster.kill("single");
    cluster.launch("b");
    cluster.launch("c");
    let waiting = cluster.node("b").get_until("/ready", |answer| answer.body.contains("waits for single"));
    assert!(waiting.body.contains("larchctl ring forget"), "{waiting:?}");
    let labels = cluster.node("b").request("GET", "/loki/api/v1/labels", &[super::load::TENANT], "");
    assert_eq!(labels.status, 503, "{labels:?}");
    launch_all(&mut cluster, &["single"]);
    assert_eq!(counted(&load.count(0)), ROWS);
}

#[test]
fn two_single_processes_with_one_bucket_find_each_other() {
    let (mut cluster, load) = start_single();
    cluster.launch_single("b");
    cluster.wait_until_complete();
    load.during(|| load.wait_for_queries(20));
}

#[test]
fn a_single_process_that_cannot_be_reached_is_not_forgotten() {
    let flags = ["-ingester.takeover-after=10s"];
    let mut cluster = Cluster::prepare(&NODES, "", &flags);
    cluster.launch_single("single");
    cluster.wait_until_complete();
    cluster.launch_with("b", |command| command.arg("-memberlist.cluster-label=elsewhere"));
    let mut single = cluster.take("single");
    for _ in 0..2 {
        single.wait_for_line("another process uses this bucket but cannot reach this one");
    }
    assert!(cluster.node("b").get("/ready").body.contains("waits for single"));
}
