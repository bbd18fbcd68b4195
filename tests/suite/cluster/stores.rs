//! A process without a disk restarts with other settings for the store than the ingesters have.

use larch_tests::{Cluster, Node, StoreServer};

use super::load::{Load, TENANT, counted};

const NODES: [Node; 2] = [
    Node { name: "writer", binary: "larch", target: "write", zone: "a" },
    Node { name: "reader", binary: "larch", target: "querier,query-frontend,index-gateway", zone: "a" },
];

/// With a secret from the bucket, a process with another bucket would not meet the ingesters.
const SECRET: &str = "-memberlist.cluster-secret=0123456789abcdef0123456789abcdef";

fn restart_reader(cluster: &mut Cluster, endpoint: &str) {
    cluster.kill("reader");
    cluster.launch_with("reader", |command| command.arg(format!("-common.storage.s3.endpoint={endpoint}")));
}

#[test]
fn a_reader_refuses_another_store_and_accepts_another_address() {
    let mut cluster = Cluster::start_with(&NODES, "", &[SECRET]);
    let load = Load::new(cluster.addresses());
    load.push(0);

    let empty = StoreServer::start();
    restart_reader(&mut cluster, &empty.address().to_string());
    let cause = format!("this process uses s3://{}/logs", empty.address());
    let unready = cluster.node("reader").get_until("/ready", |answer| {
        assert_ne!(answer.status, 200);
        answer.body.contains("which is another store")
    });
    assert!(unready.body.contains(&cause), "{unready:?}");
    let labels = cluster.node("reader").request("GET", "/loki/api/v1/labels", &[TENANT], "");
    assert!(labels.status == 503 && labels.body.contains(&cause), "{labels:?}");

    let alias = format!("localhost:{}", cluster.store.address().port());
    restart_reader(&mut cluster, &alias);
    cluster.wait_until_complete();
    assert_eq!(counted(&load.count(0)), 1);
}
