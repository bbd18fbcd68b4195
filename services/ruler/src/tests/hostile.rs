//! The rules of one tenant do not hold up those of another.

use std::time::Duration;

use super::harness::{Node, TestCluster, with_cluster};
use crate::role::Config;

const RULES: &str = "/loki/api/v1/rules/n";

fn group(name: &str, expr: &str, more: &str) -> String {
    format!("{{name: {name}, interval: 1s, rules: [{{alert: A, expr: '{expr}', {more}}}]}}")
}

async fn attack(ruler: &Node, group: &str) {
    let answer = ruler.send_as("hostile", "POST", RULES, group).await;
    assert_eq!(answer.status, 202, "{}", answer.text);
}

async fn seconds(cluster: &TestCluster, seconds: u64) {
    cluster.world.env.sleep(Duration::from_secs(seconds)).await;
}

/// Another tenant stores a rule, which must fire within seconds.
async fn check_neighbor(cluster: &TestCluster, ruler: &Node) {
    cluster.frontend.set("vector(1)", "web=1");
    ruler.send("POST", RULES, &group("g", "vector(1)", "")).await;
    seconds(cluster, 3).await;
    assert_eq!(ruler.alerts().await.len(), 1);
}

#[test]
fn slow_groups_leave_queries_for_others() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        for number in 0..70 {
            attack(&ruler, &group(&format!("g{number}"), "rate({a=`hangs`}[1m])", "")).await;
        }
        seconds(&cluster, 3).await;
        check_neighbor(&cluster, &ruler).await;
        ruler.stop().await;
    });
}

#[test]
fn editing_a_slow_group_cancels_its_evaluation() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        attack(&ruler, &group("g", "rate({a=`hangs`}[1m])", "")).await;
        seconds(&cluster, 3).await;
        attack(&ruler, &group("g", "vector(2)", "")).await;
        seconds(&cluster, 1).await;
        check_neighbor(&cluster, &ruler).await;
        assert!(cluster.frontend.take_asked().iter().any(|(query, _)| query == "vector(2)"));
        ruler.stop().await;
    });
}

#[test]
fn a_refused_history_does_not_delay_others() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.alert_history = true;
        let ruler = cluster.start("ruler:1", config).await;
        cluster.frontend.set("vector(2)", "web=1");
        attack(&ruler, &group("g", "vector(2)", "labels: {at: '{{ now }}'}")).await;
        seconds(&cluster, 20).await;
        check_neighbor(&cluster, &ruler).await;
        assert_eq!(cluster.frontend.pushed.lock().len(), 1);
        ruler.stop().await;
    });
}

#[test]
fn alerts_that_pile_up_reach_the_memory_limit() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.max_memory_per_tenant = larch_types::ByteSize::mib(1);
        let ruler = cluster.start("ruler:1", config).await;
        cluster.frontend.set("vector(2)", "web=1");
        let large = "x".repeat(9_000);
        let more = format!("keep_firing_for: 1y, labels: {{at: '{{{{ now }}}}', large: {large}}}");
        attack(&ruler, &group("g", "vector(2)", &more)).await;
        seconds(&cluster, 20).await;
        let states = ruler.send_as("hostile", "GET", "/prometheus/api/v1/rules", "").await.json();
        let error = states["data"]["groups"][0]["rules"][0]["lastError"].to_string();
        assert!(error.contains("ruler.max_memory_per_tenant"), "{error}");
        ruler.send_as("hostile", "DELETE", RULES, "").await;
        check_neighbor(&cluster, &ruler).await;
        ruler.stop().await;
    });
}
