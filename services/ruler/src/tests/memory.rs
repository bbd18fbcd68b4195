//! Ordinary rules keep working near the memory limit of their tenant.

use std::time::Duration;

use larch_types::ByteSize;

use super::harness::{Node, TestCluster, with_cluster};
use crate::role::Config;

async fn start(cluster: &TestCluster) -> Node {
    let mut config = Config::default();
    config.ruler.max_memory_per_tenant = ByteSize::mib(1);
    cluster.start("ruler:1", config).await
}

/// Stores a group, and returns the error of the first rule of each group after some evaluations.
async fn store(cluster: &TestCluster, ruler: &Node, name: &str, rules: &str) -> Vec<String> {
    let group = format!("{{name: {name}, interval: 1s, rules: [{rules}]}}");
    let answer = ruler.send("POST", "/loki/api/v1/rules/n", &group).await;
    assert_eq!(answer.status, 202, "{}", answer.text);
    cluster.world.env.sleep(Duration::from_secs(8)).await;
    let states = ruler.get("/prometheus/api/v1/rules").await.json();
    let groups = states["data"]["groups"].as_array().unwrap();
    groups.iter().map(|group| group["rules"][0]["lastError"].as_str().unwrap().to_owned()).collect()
}

/// Rules that take about this many percent of the limit.
fn rules(percent: usize) -> String {
    vec!["{alert: A, expr: vector(1)}"; 3 * percent].join(",")
}

#[test]
fn an_edited_group_gets_the_memory_of_its_old_version() {
    with_cluster(async |cluster| {
        let ruler = start(&cluster).await;
        assert_eq!(store(&cluster, &ruler, "g", &rules(60)).await, [""]);
        assert_eq!(store(&cluster, &ruler, "g", &rules(55)).await, [""]);
        ruler.stop().await;
    });
}

#[test]
fn rules_leave_memory_for_their_results() {
    with_cluster(async |cluster| {
        let ruler = start(&cluster).await;
        store(&cluster, &ruler, "a", &rules(45)).await;
        let errors = store(&cluster, &ruler, "b", &rules(45)).await;
        assert!(errors[0].is_empty() && errors[1].contains("ruler.max_memory_per_tenant"), "{errors:?}");
        assert_eq!(store(&cluster, &ruler, "b", &rules(25)).await, ["", ""]);
        ruler.stop().await;
    });
}

#[test]
fn results_that_stay_are_paid_for_once() {
    // The results take 60 percent of the limit.
    for kind in ["alert", "record"] {
        with_cluster(async |cluster| {
            let ruler = start(&cluster).await;
            cluster.frontend.set("vector(2)", "a=1 b=1 c=1 d=1 e=1");
            let large = "x".repeat(if kind == "alert" { 10_000 } else { 15_000 });
            let rule = format!("{{{kind}: A, expr: vector(2), labels: {{large: {large}}}}}");
            assert_eq!(store(&cluster, &ruler, "g", &rule).await, [""], "{kind}");
            assert_eq!(store(&cluster, &ruler, "h", &rules(20)).await, ["", ""], "{kind}");
            ruler.stop().await;
        });
    }
}
