//! Keys in a cluster of separate binaries, which forward requests to each other.

use larch_tests::{Socket, StoreMode, node};

use super::keys::wait_for_close;
use super::*;

const NODES: [Node; 5] = [
    node("distributor", "larch-distributor", "a"),
    node("ingester", "larch-ingester", "a"),
    node("frontend", "larch-query-frontend", "a"),
    node("querier", "larch-querier", "a"),
    node("gateway", "larch-index-gateway", "a"),
];
const SHOP: &str = r#"{app="shop"}"#;

/// The simulator shows that this takes less than 30 s.
#[test]
fn a_revocation_reaches_all_processes_and_open_tails() {
    let cluster = start_cluster(&NODES, "", "");
    let key = create_key(cluster.node("gateway"), json!({"tenants": ["shop"], "roles": ["read", "write"]}));
    for node in NODES {
        check(&push_line(cluster.node(node.name), &key, "", json!({"app": "shop"}), node.name), 204, "");
        check(&query(cluster.node(node.name), &key, "", SHOP), 200, node.name);
    }
    // The forwarder removes the headers that `Connection` names.
    let authorization = bearer(&key);
    let hiding = [
        ("authorization", &*authorization),
        ("connection", "authorization, x-larch-identity, x-scope-orgid"),
    ];
    check(&cluster.node("ingester").request("GET", "/loki/api/v1/labels", &hiding, ""), 200, "app");

    let target = with_query("/loki/api/v1/tail", [("query", SHOP)]);
    let open =
        |name| Socket::open(cluster.node(name).address(), &target, &[("authorization", &authorization)]);
    let mut tails = ["querier", "frontend"].map(open);
    revoke(cluster.node("gateway"), &key);
    for tail in &mut tails {
        assert!(wait_for_close(tail).contains("revoked"));
    }
    for node in NODES {
        cluster
            .node(node.name)
            .request_until(WHOAMI, &[("authorization", &authorization)], |answer| answer.status == 401);
    }
}

#[test]
fn an_outage_of_the_store_is_no_401() {
    let cluster = start_cluster(&NODES, "", "");
    let grant = json!({"tenants": ["shop"], "roles": ["write"]});
    let known = create_key(cluster.node("gateway"), grant.clone());
    let new = create_key(cluster.node("gateway"), grant);
    let push = |key| push_line(cluster.node("frontend"), key, "shop", json!({"app": "shop"}), "line");
    check(&push(&known), 204, "");

    cluster.store.set_mode(StoreMode::Refuses);
    check(&push(&known), 204, "");
    check(&push(ADMIN), 204, "");
    check(&push(&new), 503, "object store");
    cluster.store.set_mode(StoreMode::Answers);
    check(&push(&new), 204, "");
}

#[test]
fn different_access_files_are_no_401() {
    let mut cluster = start_cluster(&NODES, "", "");
    let other =
        access_file("").replace("a-secret", "another-secret").replace("00000000000000ad", "00000000000000ae");
    cluster.stop("distributor");
    let elsewhere = cluster.folder().join("elsewhere");
    std::fs::create_dir_all(elsewhere.join("distributor")).expect("a folder");
    std::fs::write(elsewhere.join("access.yaml"), other).expect("write the file");
    std::fs::copy(cluster.folder().join("larch.yaml"), elsewhere.join("larch.yaml"))
        .expect("copy the settings");
    cluster.launch_with("distributor", |command| command.current_dir(elsewhere.join("distributor")));

    let headers = [("authorization", &*bearer(ADMIN)), ("x-scope-orgid", "shop")];
    let answer = cluster.node("frontend").request_until("/larch/api/v1/import", &headers, |answer| {
        assert_eq!(answer.status, 503, "{answer:?}");
        answer.body.contains("does not accept")
    });
    check(&answer, 503, "same access file");
}
