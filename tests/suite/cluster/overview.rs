//! Any process describes the whole cluster, and the activity of a tenant in it.

use larch_tests::{Cluster, Node, REPLICATED, node, now, push_json};
use serde_json::{Value, json};

const NODES: [Node; 4] = [
    node("a", "larch", "1"),
    node("b", "larch", "2"),
    node("c", "larch", "3"),
    node("d", "larch-querier", "3"),
];
const CLUSTER: &str = "/larch/api/v1/cluster";

/// For each member: its name, its state, whether it has answered, and whether it may be stopped.
fn summary(cluster: &Value) -> Value {
    let members = cluster["members"].as_array().into_iter().flatten();
    members
        .map(|one| json!([one["name"], one["state"], one["error"].is_null(), one["stop"]["allowed"]]))
        .collect()
}

#[test]
fn a_crash_shows_at_once_and_blocks_the_stop_of_other_ingesters() {
    let mut cluster = Cluster::start_with(&NODES, "limits_config: {max_line_size: 10}", &REPLICATED);
    let healthy = Value::from_iter(NODES.map(|node| json!([node.name, "ACTIVE", true, true])));
    cluster.node("d").get_json_until(CLUSTER, |answer| summary(answer) == healthy);

    for name in ["a", "b"] {
        let row = |line| json!([now().nanos().to_string(), line]);
        let stream = json!({"stream": {"app": name}, "values": [row("short"), row("longer than the limit")]});
        let answer = push_json(&mut cluster.node(name).client(), Some("shop"), &[stream]).expect("an answer");
        assert_eq!(answer.status, 400, "{answer:?}");
    }
    let ask = |cluster: &Cluster, path| -> Value {
        let answer = cluster.node("d").request("GET", path, &[("x-scope-orgid", "shop")], "");
        serde_json::from_str(&answer.body).expect(&answer.body)
    };
    let shop = ask(&cluster, "/larch/api/v1/tenant");
    assert_eq!(
        json!([shop["streams"]["active"], shop["refusals"][0]["lines"], shop["warnings"]]),
        json!([2, 2, []])
    );

    cluster.kill("b");
    let after = ask(&cluster, CLUSTER);
    let expected = json!([
        ["a", "ACTIVE", true, false],
        ["b", "UNHEALTHY", false, false],
        ["c", "ACTIVE", true, false],
        ["d", "ACTIVE", true, true],
    ]);
    assert_eq!(summary(&after), expected, "{after}");
    let reason = after["members"][0]["stop"]["reason"].as_str().expect("a reason");
    assert!(reason.contains("ingester b in zone 2") && reason.contains("does not answer"), "{reason}");
    assert_eq!(ask(&cluster, "/larch/api/v1/tenant")["warnings"].as_array().map(Vec::len), Some(1));
}
