//! Recorded queries and pushes agree on every kind of cluster, whichever process is asked.

use larch_testkit::http::Client;
use larch_tests::{
    Cluster, Node, RECORDED_PUSHES, RECORDED_PUSHES_NOT_YET, REPLICATED, RecordedQueries, check_against_list,
    ids_listed, node, push_batches, read_cases, recorded_rows, replay_pushes,
};

/// As for the recording.
const SETTINGS: &str = concat!(
    "
runtime_config: {file: ",
    env!("CARGO_MANIFEST_DIR"),
    "/conformance/overrides.yaml}
querier: {multi_tenant_queries_enabled: true}
limits_config:
  ingestion_tenant_shard_size: 9
  max_query_length: 0
  volume_enabled: true
  deletion_mode: filter-and-delete
"
);

fn check_queries(cluster: &Cluster, queries: &RecordedQueries) {
    let rows = recorded_rows();
    let mut clients = cluster.clients();
    let count = clients.len();
    for (number, client) in clients.iter_mut().enumerate() {
        push_batches(client, rows.iter().skip(number).step_by(count));
    }
    queries.check("with rows in memory", &mut clients);
    // Operational paths are never forwarded, so only ingesters know this one.
    let flush = |client: &mut Client| client.post("/flush", &[], b"").expect("an answer").status;
    let flushed: Vec<u16> = clients.iter_mut().map(flush).collect();
    assert!(
        flushed.contains(&204) && flushed.iter().all(|status| [204, 404].contains(status)),
        "{flushed:?}"
    );
    queries.check("with rows on their way into the store", &mut clients);
}

fn check_pushes(cluster: &Cluster) {
    let outcomes = replay_pushes(&mut cluster.clients(), &read_cases(RECORDED_PUSHES));
    check_against_list("recorded pushes", &outcomes, &ids_listed(RECORDED_PUSHES_NOT_YET));
}

#[test]
fn each_role_in_a_process_of_its_own() {
    let cluster = Cluster::start(
        &[
            node("distributor", "larch-distributor", "a"),
            node("ingester-1", "larch-ingester", "a"),
            node("ingester-2", "larch-ingester", "b"),
            node("querier", "larch-querier", "a"),
            node("frontend", "larch-query-frontend", "a"),
            node("gateway", "larch-index-gateway", "a"),
            node("compactor", "larch-compactor", "a"),
            node("ruler", "larch-ruler", "a"),
        ],
        SETTINGS,
    );
    check_queries(&cluster, &RecordedQueries::share(3));
    check_pushes(&cluster);
}

#[test]
fn three_processes_with_all_roles() {
    let nodes = [node("a", "larch", "a"), node("b", "larch", "b"), node("c", "larch", "c")];
    let mut cluster = Cluster::start_with(&nodes, SETTINGS, &REPLICATED);
    check_queries(&cluster, &RecordedQueries::share(4));
    check_pushes(&cluster);
    push_batches(&mut cluster.node("b").client(), recorded_rows().iter());
    cluster.kill("a");
    RecordedQueries::share(0).check("with adopted copies of stored rows", &mut cluster.clients());
}

#[test]
fn groups_of_roles() {
    let group = |target| Node { target, ..node(target, "larch", "a") };
    let cluster = Cluster::start(&[group("read"), group("write"), group("backend")], SETTINGS);
    check_queries(&cluster, &RecordedQueries::share(5));
    check_pushes(&cluster);
}
