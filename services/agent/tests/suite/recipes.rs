//! The labels that the agent chooses without a configuration.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::Stdio;

use expect_test::expect;
use larch_testkit::process::ServerProcess;
use serde_json::json;

use crate::surroundings::{Container, Recorder, agent, cri, start_docker, start_kubernetes, write};

#[tokio::test(flavor = "multi_thread")]
async fn containers_are_named_after_their_service() {
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let compose = json!({"com.docker.compose.project": "shop", "com.docker.compose.service": "web"});
    let trace = &[(2, "java.lang.IllegalStateException: no stock"), (2, "\tat shop.Cart.add(Cart.java:7)")];
    let host = start_docker(vec![
        Container { name: "private", labels: json!({"larch.exclude": "true"}), lines: &[(1, "hidden")] },
        Container { name: "shop-web-1", labels: compose, lines: trace },
        Container { name: "cache", labels: json!(null), lines: &[(1, "ready")] },
    ])
    .await;
    let mut command = agent(folder.path());
    command.args(["--docker", "--url", &format!("http://{}", recorder.address)]).env("DOCKER_HOST", host);
    let _process = ServerProcess::start(command);
    expect![[r#"
        {container="cache", job="docker", service_name="cache", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {container="shop-web-1", job="docker", project="shop", service_name="web", stream="stderr"} 2026-03-04T05:06:08.1Z "java.lang.IllegalStateException: no stock\n\tat shop.Cart.add(Cart.java:7)"
    "#]].assert_eq(&recorder.rows(2, folder.path()).await);
}

/// The rows of pods with all kinds of owners. `--kubernetes` itself would read the folder of the real kubelet.
async fn rows_of_pods(recipe: &str) -> String {
    let temporary = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let folder = temporary.path();
    let owned_by = |kind, name| json!({"ownerReferences": [{"apiVersion": "v1", "kind": kind, "name": name, "uid": "0", "controller": true}]});
    let mut pods = Vec::new();
    for (name, mut metadata) in [
        ("private", json!({"annotations": {"larch/exclude": "true"}})),
        ("bare", json!({})),
        ("named", json!({"labels": {"app.kubernetes.io/name": "till", "app": "other"}})),
        ("web-5d9c-a", owned_by("ReplicaSet", "web-5d9c")),
        ("web-77fb-b", owned_by("ReplicaSet", "web-77fb")),
        ("prune-29543210-c", owned_by("Job", "prune-29543210")),
        ("db-0", owned_by("StatefulSet", "db")),
    ] {
        metadata["namespace"] = "shop".into();
        metadata["name"] = name.into();
        metadata["uid"] = name.into();
        write(folder, &format!("pods/shop_{name}_{name}/main/0.log"), &cri(&["ready"]));
        pods.push(metadata);
    }
    start_kubernetes(folder, &pods).await;
    let recipe =
        recipe.replace("role: pod", &format!("{{role: pod, log_directory: {}/pods}}", folder.display()));
    write(folder, "agent.yaml", &format!("scrape_configs:\n- {}", recipe.replace('\n', "\n  ")));
    let mut command = agent(folder);
    command.args(["-config.file=agent.yaml", "--url", &format!("http://{}", recorder.address)]);
    let _process = ServerProcess::start(command);
    recorder.rows(6, folder).await
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_have_the_labels_of_promtails_chart() {
    expect![[r#"
        {app="bare", container="main", job="shop/bare", namespace="shop", node_name="node-1", pod="bare", service_name="main", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {app="db", container="main", job="shop/db", namespace="shop", node_name="node-1", pod="db-0", service_name="db", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {app="prune", container="main", job="shop/prune", namespace="shop", node_name="node-1", pod="prune-29543210-c", service_name="prune", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {app="till", container="main", job="shop/till", namespace="shop", node_name="node-1", pod="named", service_name="till", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {app="web", container="main", job="shop/web", namespace="shop", node_name="node-1", pod="web-5d9c-a", service_name="web", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {app="web", container="main", job="shop/web", namespace="shop", node_name="node-1", pod="web-77fb-b", service_name="web", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
    "#]].assert_eq(&rows_of_pods(include_str!("../../src/sources/recipes/kubernetes.yaml")).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_lean_labels_pods_of_one_workload_share_a_stream() {
    expect![[r#"
        {container="main", job="shop/db", namespace="shop", service_name="db", stream="stdout"} node=node-1 pod=db-0 2026-03-04T05:06:08.1Z "ready"
        {container="main", job="shop/main", namespace="shop", service_name="main", stream="stdout"} node=node-1 pod=bare 2026-03-04T05:06:08.1Z "ready"
        {container="main", job="shop/prune", namespace="shop", service_name="prune", stream="stdout"} node=node-1 pod=prune-29543210-c 2026-03-04T05:06:08.1Z "ready"
        {container="main", job="shop/till", namespace="shop", service_name="till", stream="stdout"} node=node-1 pod=named 2026-03-04T05:06:08.1Z "ready"
        {container="main", job="shop/web", namespace="shop", service_name="web", stream="stdout"} node=node-1 pod=web-5d9c-a 2026-03-04T05:06:08.1Z "ready"
        {container="main", job="shop/web", namespace="shop", service_name="web", stream="stdout"} node=node-1 pod=web-77fb-b 2026-03-04T05:06:08.1Z "ready"
    "#]].assert_eq(&rows_of_pods(include_str!("../../src/sources/recipes/kubernetes-lean.yaml")).await);
}

#[test]
fn all_recipes_load_together() {
    let folder = tempfile::tempdir().unwrap();
    let flags = ["--docker", "--kubernetes", "--kubernetes-events", "--journal", "--check-syntax"];
    let output = agent(folder.path()).args(flags).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_agent_ends_after_it_has_sent_the_standard_input() {
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let mut command = agent(folder.path());
    command.args(["--stdin", "--url", &format!("http://{}", recorder.address)]);
    let mut child = command.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"same\nsame\nlast").unwrap();
    assert!(child.wait().unwrap().success());
    let rows = recorder.rows(0, folder.path()).await;
    assert_eq!(rows.lines().collect::<BTreeSet<_>>().len(), 3, "{rows}");
    assert_eq!(rows.matches(r#"{hostname="node-1", job="stdin"}"#).count(), 3, "{rows}");
    assert_eq!((rows.matches("same").count(), rows.matches("last").count()), (2, 1), "{rows}");
}
