//! A rolling upgrade under load, from a binary that reads only version 1 of segments.

use std::path::PathBuf;

use larch_testkit::http::with_query;
use larch_tests::{Cluster, Node, REPLICATED, node};

use super::SPREAD;
use super::load::{Load, TENANT, counted};

/// The absolute path of the old `larch`. `cargo xtask soak upgrade` sets it.
const OLD_BINARY: &str = "LARCH_SOAK_OLD_BINARY";

const WRITERS: [Node; 3] = [node("a", "larch", "a"), node("b", "larch", "b"), node("c", "larch", "c")];

/// Upgraded last, so it must read all that the upgraded writers store.
const READER: Node = Node { target: "query-frontend,querier,index-gateway", ..node("reader", "larch", "a") };

#[test]
fn a_cluster_changes_its_format_after_its_last_member() {
    #[expect(clippy::disallowed_methods, reason = "the environment names the binary of a test")]
    let chosen = std::env::var_os(OLD_BINARY);
    let Some(old) = chosen.map(PathBuf::from) else { return };
    let nodes = [WRITERS[0], WRITERS[1], WRITERS[2], READER];
    let settings = format!("{SPREAD}\ncompactor: {{compaction_interval: 1s}}");
    let mut cluster = Cluster::prepare(&nodes, &settings, &REPLICATED);
    cluster.other_binary = Some(old.clone());
    for node in nodes {
        cluster.launch(node.name);
    }
    cluster.wait_until_complete();
    cluster.other_binary = None;

    let load = Load::new(cluster.addresses());
    load.during(|| {
        flush(&cluster, &load);
        for node in WRITERS {
            restart(&mut cluster, node);
            flush(&cluster, &load);
        }
        // The process logs this when it would have changed the format without the old reader.
        let mut last = cluster.take("c");
        last.wait_for_line("cannot read it; upgrade it");
        last.stop();
        cluster.launch("c");
        cluster.wait_until_complete();
        flush(&cluster, &load);
        wait_for_sample(&cluster, "larch_segment_write_version 1");

        restart(&mut cluster, READER);
        wait_for_sample(&cluster, "larch_segment_write_version 2");
        flush(&cluster, &load);
        wait_for_sample(&cluster, "larch_compactor_old_segments 0");
    });

    let rows = counted(&load.count(0));
    cluster.other_binary = Some(old);
    restart(&mut cluster, READER);
    check_refusal(&cluster, rows);
}

fn restart(cluster: &mut Cluster, node: Node) {
    cluster.stop(node.name);
    cluster.launch(node.name);
    cluster.wait_until_complete();
}

/// Stores some rows, and lets the clients query them.
fn flush(cluster: &Cluster, load: &Load) {
    load.wait_for_queries(20);
    for node in WRITERS {
        cluster.node(node.name).get("/flush");
    }
    load.wait_for_queries(20);
}

fn wait_for_sample(cluster: &Cluster, sample: &str) {
    for node in WRITERS {
        cluster
            .node(node.name)
            .get_until("/metrics", |answer| answer.body.lines().any(|line| line == sample));
    }
}

/// Asks until the old querier gets the work. The answers of the others must be complete.
fn check_refusal(cluster: &Cluster, rows: u64) {
    let query = r#"sum(count_over_time({app=~"load-.+"} |~ "[0-9]" [1h]))"#;
    let path = with_query("/loki/api/v1/query", [("query", query)]);
    let refusal = cluster.node(READER.name).request_until(&path, &[TENANT], |answer| {
        assert!(answer.status != 200 || counted(answer) == rows, "{answer:?}");
        answer.status != 200
    });
    assert!(refusal.body.contains("format 2") || refusal.body.contains("format version 2"), "{refusal:?}");
}
