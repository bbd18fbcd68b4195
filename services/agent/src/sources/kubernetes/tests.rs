//! The discovery of pods against a fake API server.

use std::collections::BTreeMap;
use std::convert::Infallible;

use axum::body::Body;
use axum::extract::{Query, State};
use axum::routing::get;
use futures_util::{StreamExt, stream};
use http::{StatusCode, Uri};
use larch_relabel::Relabeling;
use serde_json::{Value, json};
use tokio::sync::watch::{Receiver, Sender};

use super::*;
use crate::intake::{FileTargets, TargetKind};
use crate::sources::harness::{Harness, settings};

const RULES: &str = "[{source_labels: [__meta_kubernetes_pod_label_app], target_label: app},
    {source_labels: [app], regex: secret, action: drop}]";

#[derive(Default)]
struct Cluster {
    is_forbidden: bool,
    pods: Vec<Value>,
    /// The resource version is the number of events.
    events: Vec<Value>,
    last_list: String,
}

fn pod(name: &str, app: &str) -> Value {
    let metadata =
        json!({"namespace": "shop", "name": name, "uid": format!("{name}-id"), "labels": {"app": app}});
    json!({"metadata": metadata, "spec": {"nodeName": "node-1", "containers": [{"name": "main"}]}})
}

async fn pods(
    State(cluster): State<Sender<Cluster>>,
    Query(query): Query<BTreeMap<String, String>>,
    uri: Uri,
) -> (StatusCode, Body) {
    if cluster.borrow().is_forbidden {
        let status =
            json!({"kind": "Status", "status": "Failure", "code": 403, "message": "pods is forbidden"});
        return (StatusCode::FORBIDDEN, status.to_string().into());
    }
    if !query.contains_key("watch") {
        let asked = format!("{} {} {:?}", uri.path(), query["fieldSelector"], query.get("labelSelector"));
        cluster.send_modify(|cluster| cluster.last_list = asked);
        let cluster = cluster.borrow();
        let list =
            json!({"metadata": {"resourceVersion": cluster.events.len().to_string()}, "items": cluster.pods});
        return (StatusCode::OK, list.to_string().into());
    }
    let next = async |(mut changes, sent): (Receiver<Cluster>, usize)| {
        let event = changes.wait_for(|cluster| cluster.events.len() > sent).await.ok()?.events[sent].clone();
        Some((format!("{event}\n"), (changes, sent + 1)))
    };
    let events = stream::unfold((cluster.subscribe(), query["resourceVersion"].parse().unwrap()), next);
    (StatusCode::OK, Body::from_stream(events.map(Ok::<_, Infallible>)))
}

impl Cluster {
    fn announce(&mut self, kind: &str, mut pod: Value) {
        pod["metadata"]["resourceVersion"] = (self.events.len() + 1).to_string().into();
        self.events.push(json!({"type": kind, "object": pod}));
    }
}

async fn watch(cluster: Cluster, keys: &str) -> (Harness, Sender<Cluster>) {
    let harness = Harness::new(RULES);
    let cluster = Sender::new(cluster);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let router = axum::Router::new().fallback(get(pods)).with_state(cluster.clone());
    harness.job.spawn("API server", axum::serve(listener, router).into_future());
    let yaml = format!("kubernetes_sd_configs: [{{role: pod, api_server: 'http://{address}', {keys}}}]");
    start(&settings(&yaml).kubernetes_sd_configs[0], 0, &harness.job).await.unwrap();
    (harness, cluster)
}

fn show(files: &FileTargets) -> String {
    let targets = files.targets.iter().map(|target| format!("{} {}", target.pattern, target.labels));
    let dropped = files.dropped.iter().map(|pattern| format!("dropped {pattern}"));
    let held = files.held.iter().map(|pattern| format!("held {pattern}"));
    targets.chain(dropped).chain(held).collect::<Vec<_>>().join(", ").replace("/var/log/pods/", "")
}

async fn until_published(harness: &Harness, wanted: &str) {
    harness.until(|all| all.files.last().is_some_and(|files| show(files) == wanted)).await;
}

#[tokio::test]
async fn a_pod_of_a_second_keeps_its_last_labels() {
    let (harness, cluster) = watch(Cluster::default(), "").await;
    let error = harness.poll(|harness| harness.target(TargetKind::Discovery)?.error).await;
    assert_eq!(error, "no pod runs on a node named node-1: set HOSTNAME to spec.nodeName");
    assert_eq!(cluster.borrow().last_list, "/api/v1/pods spec.nodeName=node-1 None");
    cluster.send_modify(|cluster| {
        cluster.announce("ADDED", pod("job", "first"));
        cluster.announce("MODIFIED", pod("job", "second"));
        cluster.announce("DELETED", pod("job", "second"));
    });
    until_published(&harness, r#"shop_job_job-id/main/*.log {app="second"}, held */*/*.log"#).await;
}

#[tokio::test]
async fn files_are_held_while_the_api_fails_and_an_expired_watch_is_listed_again() {
    let cluster =
        Cluster { is_forbidden: true, pods: vec![pod("a", "secret"), pod("b", "web")], ..Cluster::default() };
    let (harness, cluster) = watch(cluster, "").await;
    let error = harness.poll(|harness| harness.target(TargetKind::Discovery)?.error).await;
    assert_eq!(error, "pods is forbidden: allow the agent's service account to list and watch pods");
    until_published(&harness, "held */*/*.log").await;

    cluster.send_modify(|cluster| cluster.is_forbidden = false);
    let known = r#"shop_b_b-id/main/*.log {app="web"}, dropped shop_a_a-id/main/*.log, held */*/*.log"#;
    until_published(&harness, known).await;

    cluster.send_modify(|cluster| {
        cluster.pods = vec![pod("a", "secret"), pod("c", "new")];
        cluster
            .events
            .push(json!({"type": "ERROR", "object": {"kind": "Status", "status": "Failure", "code": 410}}));
    });
    until_published(&harness, &format!(r#"shop_c_c-id/main/*.log {{app="new"}}, {known}"#)).await;
    assert_eq!(harness.collected.borrow().files.len(), 3, "a list that is under way publishes nothing");
    assert!(harness.target(TargetKind::Discovery).unwrap().is_ready);
}

#[tokio::test]
async fn pods_that_selectors_hide_are_not_held_for_ever() {
    let keys =
        "namespaces: {names: [shop]}, selectors: [{role: pod, label: app=web, field: status.phase=Running}]";
    let (harness, cluster) = watch(Cluster { pods: vec![pod("b", "web")], ..Cluster::default() }, keys).await;
    until_published(&harness, r#"shop_b_b-id/main/*.log {app="web"}"#).await;
    assert_eq!(show(&harness.collected.borrow().files[0]), "held shop_*/*/*.log");
    let asked = r#"/api/v1/namespaces/shop/pods spec.nodeName=node-1,status.phase=Running Some("app=web")"#;
    assert_eq!(cluster.borrow().last_list, asked);
}

fn with_many_ports(mut pod: Value) -> Value {
    pod["spec"]["containers"][0]["ports"] = (1..=1000).map(|port| json!({"containerPort": port})).collect();
    pod
}

#[tokio::test]
async fn a_large_pod_keeps_only_the_labels_that_rules_read() {
    let mut large = [with_many_ports(pod("a", "secret")), with_many_ports(pod("b", "web"))];
    for pod in &mut large {
        pod["metadata"]["annotations"] = json!({"note": "x".repeat(250_000)});
    }
    let too_large = pod("c", &"x".repeat(pod::MAX_POD_BYTES));
    let pods = large.into_iter().chain([too_large]).collect();
    let (harness, _cluster) = watch(Cluster { pods, ..Cluster::default() }, "").await;
    let known = r#"shop_b_b-id/main/*.log {app="web"}, dropped shop_a_a-id/main/*.log, held */*/*.log"#;
    until_published(&harness, known).await;
    assert!(format!("{:?}", harness.job.board.states()).len() < 10_000);
    assert_eq!(harness.metric("pod_too_large"), 1);
}

#[tokio::test]
async fn each_port_has_a_target_if_a_rule_reads_ports() {
    let rules = "[{source_labels: [__meta_kubernetes_pod_container_port_number], regex: '2', action: keep}]";
    let harness = Harness::new(rules);
    let count = |pod: Value| {
        let pod: pod::Pod = serde_json::from_value(pod).unwrap();
        pod.targets("/pods", &harness.job.relabeling).map(|targets| targets.len())
    };
    let mut small = pod("a", "web");
    small["spec"]["containers"][0]["ports"] = json!([{"containerPort": 1}, {"containerPort": 2}]);
    assert_eq!(count(small), Some(2));
    assert_eq!(count(with_many_ports(pod("a", "web"))), None);
}

#[tokio::test]
async fn without_the_api_the_labels_come_from_the_path() {
    let harness = Harness::new("[{action: labelmap, regex: '__meta_kubernetes_(?:pod_)?(.+)'}]");
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().display();
    let keys = format!("files_only: true, log_directory: {directory}, namespaces: {{names: [shop]}}");
    let settings = settings(&format!("kubernetes_sd_configs: [{{role: pod, {keys}}}]"));
    start(&settings.kubernetes_sd_configs[0], 0, &harness.job).await.unwrap();
    for path in ["other_a_1/main", "lost+found/a", "shop_web-1_7/main"] {
        std::fs::create_dir_all(folder.path().join(path)).unwrap();
    }
    let labels = r#"{container_name="main", name="web-1", namespace="shop", node_name="node-1", uid="7"}"#;
    let wanted = format!("{directory}/shop_web-1_7/main/*.log {labels}, held {directory}/shop_*/*/*.log");
    until_published(&harness, &wanted).await;
}

#[test]
fn an_annotation_cannot_name_the_files_of_other_pods() {
    let mut hostile = pod("a", "web");
    hostile["metadata"]["annotations"] = json!({"kubernetes.io/config.mirror": "*/../bank_*"});
    let hostile: pod::Pod = serde_json::from_value(hostile).unwrap();
    assert_eq!(
        hostile.targets("/pods", &Relabeling::default()).unwrap()[0]["__path__"],
        "/pods/shop_a_a-id/main/*.log"
    );
}

#[test]
fn a_static_pod_has_all_labels_and_the_folder_of_its_hash() {
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": "n", "uid": "1", "controller": true});
    let pod: pod::Pod = serde_json::from_value(json!({
        "metadata": {"namespace": "sys", "name": "etcd", "uid": "u", "labels": {"a.b/c": "d"}, "ownerReferences": [owner],
            "annotations": {"kubernetes.io/config.mirror": "hash"}},
        "spec": {"nodeName": "n", "initContainers": [{"name": "setup"}],
            "containers": [{"name": "db", "image": "i", "ports": [{"name": "p", "containerPort": 1, "protocol": "TCP"}]}]},
        "status": {"phase": "Running", "podIP": "10.0.0.2", "hostIP": "10.0.0.1",
            "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [{"name": "db", "containerID": "c"}]},
    }))
    .unwrap();
    let targets = pod.targets("/pods", &Relabeling::default()).unwrap();
    assert_eq!(targets[1]["__meta_kubernetes_pod_container_init"], "true");
    expect_test::expect![[r#"
        {
            "__address__": "10.0.0.2:1",
            "__host__": "n",
            "__meta_kubernetes_namespace": "sys",
            "__meta_kubernetes_pod_annotation_kubernetes_io_config_mirror": "hash",
            "__meta_kubernetes_pod_annotationpresent_kubernetes_io_config_mirror": "true",
            "__meta_kubernetes_pod_container_id": "c",
            "__meta_kubernetes_pod_container_image": "i",
            "__meta_kubernetes_pod_container_init": "false",
            "__meta_kubernetes_pod_container_name": "db",
            "__meta_kubernetes_pod_container_port_name": "p",
            "__meta_kubernetes_pod_container_port_number": "1",
            "__meta_kubernetes_pod_container_port_protocol": "TCP",
            "__meta_kubernetes_pod_controller_kind": "Node",
            "__meta_kubernetes_pod_controller_name": "n",
            "__meta_kubernetes_pod_host_ip": "10.0.0.1",
            "__meta_kubernetes_pod_ip": "10.0.0.2",
            "__meta_kubernetes_pod_label_a_b_c": "d",
            "__meta_kubernetes_pod_labelpresent_a_b_c": "true",
            "__meta_kubernetes_pod_name": "etcd",
            "__meta_kubernetes_pod_node_name": "n",
            "__meta_kubernetes_pod_phase": "Running",
            "__meta_kubernetes_pod_ready": "true",
            "__meta_kubernetes_pod_uid": "u",
            "__path__": "/pods/sys_etcd_hash/db/*.log",
        }
    "#]]
    .assert_eq(&format!("{:#?}\n", targets[0]));
}
