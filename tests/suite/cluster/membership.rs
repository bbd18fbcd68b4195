//! Processes join, leave and restart.

use std::process::Command;

use larch_testkit::http::with_query;
use larch_tests::{Cluster, Node, REPLICATED, Socket, StoreMode, node};

use super::load::{Load, TENANT};
use super::{SPREAD, larchctl};

/// A process with the roles that clients talk to.
pub(crate) const GATEWAY: Node =
    Node { target: "distributor,query-frontend,querier,index-gateway", ..node("gateway", "larch", "a") };

pub(crate) const INGESTERS: [Node; 3] =
    [node("a", "larch-ingester", "a"), node("b", "larch-ingester", "b"), node("c", "larch-ingester", "c")];

#[test]
fn ingesters_join_and_leave() {
    let mut cluster = Cluster::start(&[GATEWAY, INGESTERS[0]], SPREAD);
    let load = Load::new(vec![cluster.node("gateway").address()]);
    load.during(|| {
        load.wait_for_queries(20);
        cluster.add(INGESTERS[1]);
        cluster.launch("b");
        cluster.wait_until_complete();
        cluster
            .node("b")
            .get_until("/metrics", |answer| answer.body.contains("loki_ingester_memory_streams{"));
        assert_eq!(cluster.node("a").request("POST", "/ingester/prepare_shutdown", &[], "").status, 204);
        cluster.stop("a");
        cluster.wait_until_complete();
        load.wait_for_queries(20);
    });
}

#[test]
fn every_process_restarts_under_load() {
    let nodes = [
        INGESTERS[0],
        INGESTERS[1],
        node("distributor-1", "larch-distributor", "a"),
        node("distributor-2", "larch-distributor", "b"),
        node("querier-1", "larch-querier", "a"),
        node("querier-2", "larch-querier", "b"),
        node("frontend-1", "larch-query-frontend", "a"),
        node("frontend-2", "larch-query-frontend", "b"),
        node("index-1", "larch-index-gateway", "a"),
        node("index-2", "larch-index-gateway", "b"),
        node("compactor", "larch-compactor", "a"),
        node("ruler", "larch-ruler", "a"),
    ];
    // Without replicas, queries need every ingester.
    restart_all(Cluster::start(&nodes, SPREAD), &nodes, |node| INGESTERS.contains(node));
}

#[test]
fn with_replicas_no_query_notices_a_restart() {
    let nodes = [node("a", "larch", "a"), node("b", "larch", "b"), node("c", "larch", "c")];
    restart_all(Cluster::start_with(&nodes, SPREAD, &REPLICATED), &nodes, |_| false);
}

fn restart_all(mut cluster: Cluster, nodes: &[Node], interrupts_queries: impl Fn(&Node) -> bool) {
    let load = Load::new(cluster.addresses());
    load.during(|| {
        for node in nodes {
            load.let_queries_fail(interrupts_queries(node));
            cluster.stop(node.name);
            cluster.launch(node.name);
            cluster.wait_until_complete();
            load.wait_for_queries(5);
        }
    });
}

#[test]
fn a_tail_works_through_every_process() {
    let nodes = [GATEWAY, INGESTERS[0], INGESTERS[1], node("frontend", "larch-query-frontend", "a")];
    let cluster = Cluster::start(&nodes, SPREAD);
    let path = with_query("/loki/api/v1/tail", [("query", r#"{app=~"load-.+"}"#)]);
    let tails: Vec<Socket> =
        cluster.addresses().iter().map(|address| Socket::open(*address, &path, &[TENANT])).collect();
    let load = Load::new(cluster.addresses());
    (0..32).for_each(|client| load.push(client));
    for mut tail in tails {
        assert_eq!(tail.rows(32).len(), 32);
    }
}

#[test]
fn an_operator_forgets_an_ingester_without_replicas() {
    let mut cluster = Cluster::start(&[GATEWAY, INGESTERS[0], INGESTERS[1]], "query_range: {max_retries: 1}");
    let lost = cluster.ingester_id("b");
    let address = cluster.node("gateway").address().to_string();
    let refused =
        larchctl(&["ring", "forget", "--addr", &address, &lost]).expect_err("a running ingester stays");
    assert!(refused.contains("the ingester is running"), "{refused}");
    cluster.kill("b");
    let labels = || cluster.node("gateway").request("GET", "/loki/api/v1/labels", &[TENANT], "");
    let answer = labels();
    assert!(
        answer.status == 503 && answer.header("retry-after").is_some() && answer.body.contains(&lost),
        "{answer:?}"
    );
    let form = [("content-type", "application/x-www-form-urlencoded")];
    assert_eq!(cluster.node("a").request("POST", "/ring", &form, &format!("forget={lost}")).status, 302);
    assert_eq!(labels().status, 200);
    cluster.store.set_mode(StoreMode::Refuses);
    let status =
        larchctl(&["ring", "status", "--addr", &address]).expect("the other ingester knows that it is gone");
    assert!(!status.contains(&lost), "{status}");
    let refused =
        larchctl(&["ring", "status", "--addr", &address, "--wait"]).expect_err("there are no copies");
    assert!(refused.contains("replication_factor 1"), "{refused}");
}

#[test]
fn a_single_process_forgets_its_predecessor() {
    let mut cluster = Cluster::start(&[node("a", "larch", "a")], "");
    cluster.kill("a");
    cluster.wipe("a");
    cluster.launch("a");
    cluster.wait_until_complete();
    larchctl(&["check", "--addr", &cluster.node("a").address().to_string(), "--tenant", "t"])
        .expect("the process works");
}

#[test]
fn the_younger_of_two_processes_with_one_id_stops() {
    let mut cluster = Cluster::start(&[GATEWAY, INGESTERS[0]], "");
    let copy = Command::new("cp").args(["-R", "a", "clone"]).current_dir(cluster.folder()).status();
    assert!(copy.expect("cp runs").success());
    cluster.add(node("clone", "larch-ingester", "a"));
    cluster.launch("clone");
    let (status, log) = cluster.take("clone").wait();
    assert!(!status.success() && log.iter().any(|line| line.contains("has the same id")), "{log:#?}");
    cluster.wait_until_complete();
    larchctl(&["check", "--addr", &cluster.node("gateway").address().to_string(), "--tenant", "t"])
        .expect("the older one works");
}
