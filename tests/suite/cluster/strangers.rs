//! Only processes with the secret of the cluster take part in it, and the secret can change under load.

use std::net::{SocketAddr, UdpSocket};

use larch_testkit::process::{ServerProcess, with_config};
use larch_tests::{Cluster, Node, REPLICATED, StoreMode, binary, call_grpc, node, stall_grpc};

use super::load::Load;
use super::membership::{GATEWAY, INGESTERS};
use super::{SPREAD, larchctl};

const THREE: [Node; 3] = [node("a", "larch", "a"), node("b", "larch", "b"), node("c", "larch", "c")];

/// A method of each internal service.
const INTERNAL: [&str; 8] = [
    "/larch.ingest.v1.Replica/Exchange",
    "/larch.ingest.v1.Ingester/State",
    "/larch.ingest.v1.Tail/Subscribe",
    "/larch.query.v1.WorkQueue/Pull",
    "/larch.plan.v1.Planner/Estimate",
    "/larch.rules.v1.Queries/Instant",
    "/larch.rules.v1.Pushes/Push",
    "/larch.rules.v1.Rules/Groups",
];

fn check_only_clients_are_served(address: SocketAddr) {
    for method in INTERNAL {
        let refused = call_grpc(address, method, Some("t"), b"").expect_err(method);
        assert_eq!(refused.message(), "this service is only for members of the cluster", "{method}");
    }
    let serving = call_grpc(address, "/grpc.health.v1.Health/Check", None, b"").expect("the health");
    assert_eq!(*serving, [8, 1]);
    let empty = call_grpc(address, "/logproto.Pusher/Push", Some("t"), b"").expect_err("no streams");
    assert!(empty.message().contains("at least one valid stream"), "{empty}");
}

#[test]
fn a_single_process_serves_no_internal_calls() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = "{common: {path_prefix: ./data}, ingester: {wal: {disk_full_threshold: 0}}}";
    let mut larch = ServerProcess::start(with_config(binary("larch"), folder.path(), settings));
    let line = larch.wait_for_line("serving gRPC");
    let address = line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok());
    larch.get_until("/ready", |answer| answer.status == 200);
    let address = address.expect("an address");
    check_only_clients_are_served(address);
    call_grpc(address, "/grpc.health.v1.Health/Invented", None, b"").expect_err("no such method");
    assert!(!larch.get("/metrics").body.contains("Invented"));
}

#[test]
fn a_cluster_is_closed_by_default() {
    let mut cluster = Cluster::start(&THREE[..1], "");
    let [grpc, gossip] = cluster.inner_addresses("a");
    check_only_clients_are_served(grpc);

    // The first message of an exchange: magic number, version, type, no digest, no name of a cluster.
    let stranger = UdpSocket::bind("127.0.0.1:0").expect("a socket");
    stranger.send_to(&[0x53, 0xb0, 0, 0, 0, 0, 0, 0], gossip).expect("a datagram is sent");
    let mut member = cluster.take("a");
    member.wait_for_line("refused gossip: it is not encrypted");
    stranger.set_nonblocking(true).expect("a socket");
    assert!(stranger.recv(&mut [0; 2048]).is_err(), "a stranger got an answer");
}

#[test]
fn another_secret_is_refused() {
    let mut cluster =
        Cluster::start_with(&[GATEWAY, INGESTERS[0]], "", &["-memberlist.cluster-secret=right"]);
    cluster.add(node("stranger", "larch-querier", "a"));
    cluster.launch_with("stranger", |command| command.arg("-memberlist.cluster-secret=wrong"));
    let mut gateway = cluster.take("gateway");
    gateway.wait_for_line("it has another secret");
    let members = gateway.get("/memberlist").body;
    assert!(members.contains(r#""name":"gateway""#) && !members.contains("stranger"), "{members}");
}

#[test]
fn the_secret_changes_under_load() {
    let mut cluster = Cluster::start_with(&THREE, SPREAD, &REPLICATED);
    let load = Load::new(cluster.addresses());
    let flags = ["-memberlist.cluster-secret=new", "-memberlist.previous-cluster-secret=bucket"];
    load.during(|| {
        for flags in [&flags[..], &flags[..1]] {
            for node in THREE {
                cluster.stop(node.name);
                cluster.launch_with(node.name, |command| command.args(flags));
                cluster.wait_until_complete();
                load.wait_for_queries(5);
            }
        }
    });
}

#[test]
fn processes_restart_while_the_bucket_with_the_secret_is_down() {
    let mut cluster = Cluster::start(&[GATEWAY, INGESTERS[0]], "");
    cluster.store.set_mode(StoreMode::Refuses);
    for name in ["gateway", "a"] {
        cluster.kill(name);
        cluster.launch(name);
    }
    cluster.node("gateway").get_until("/ready", |answer| answer.status == 200);
    cluster.node("a").get_until("/memberlist", |answer| answer.body.contains(r#""name":"gateway""#));

    cluster.add(node("new", "larch-querier", "a"));
    cluster.launch("new");
    cluster.node("new").get_until("/ready", |answer| answer.body.contains("Waiting for the secret"));
    cluster.store.set_mode(StoreMode::Answers);
    cluster.wait_until_complete();
}

#[test]
fn strangers_cannot_occupy_the_grpc_port() {
    const CONNECTIONS: usize = 64;
    let limit = format!("-server.grpc-conn-limit={CONNECTIONS}");
    let mut cluster = Cluster::start_with(&THREE[..1], "", &[&limit]);
    let [grpc, _] = cluster.inner_addresses("a");
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("a runtime");
    for _ in 0..CONNECTIONS {
        runtime.spawn(stall_grpc(grpc, "/logproto.Pusher/Push", "t"));
    }
    let full = format!("loki_tcp_connections{{protocol=\"grpc\"}} {CONNECTIONS}\n");
    cluster.node("a").get_until("/metrics", |answer| answer.body.contains(&full));
    cluster.add(GATEWAY);
    cluster.launch("gateway");
    cluster.wait_until_complete();
    larchctl(&["check", "--addr", &cluster.node("gateway").address().to_string(), "--tenant", "t"])
        .expect("members get through");
}
