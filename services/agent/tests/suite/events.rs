//! Kubernetes events, from a fake API server.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Query;
use axum::routing::{MethodRouter, get};
use expect_test::expect;
use futures_util::{StreamExt, stream};
use larch_runtime::Env;
use larch_testkit::process::ServerProcess;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::block_in_place;
use tokio::time::timeout;

use crate::surroundings::{Recorder, agent, serve_kubernetes};

/// Lists the first objects, and announces the others as changes.
fn resource(listed: &[Value], changed: &[Value]) -> MethodRouter {
    let list = json!({"metadata": {"resourceVersion": "1"}, "items": listed}).to_string();
    let changes: String =
        changed.iter().map(|object| format!("{}\n", json!({"type": "MODIFIED", "object": object}))).collect();
    get(async move |Query(query): Query<BTreeMap<String, String>>| match query.contains_key("watch") {
        true => Body::from_stream(stream::iter([Ok::<_, Infallible>(changes)]).chain(stream::pending())),
        false => Body::from(list),
    })
}

fn failed_pull(uid: &str, count: u32) -> Value {
    json!({
        "metadata": {"namespace": "shop", "name": uid, "uid": uid, "resourceVersion": "2"},
        "involvedObject": {"kind": "Pod", "name": "web-1"},
        "reason": "Failed", "type": "Warning", "message": "no image \"web\"",
        "count": count, "lastTimestamp": "2026-03-04T05:06:08Z",
    })
}

fn killed_pod(state: &str, finished: &str) -> Value {
    let status =
        json!({"name": "main", state: {"terminated": {"reason": "OOMKilled", "finishedAt": finished}}});
    json!({
        "metadata": {"namespace": "shop", "name": "db-0", "uid": "db", "resourceVersion": "2"},
        "spec": {"nodeName": "node-2"},
        "status": {"containerStatuses": [status]},
    })
}

/// Runs the agent until it has sent this many rows. Returns the different ones.
async fn collect(folder: &Path, count: usize) -> BTreeSet<String> {
    let recorder = Recorder::start().await;
    let mut command = agent(folder);
    command.args(["--kubernetes-events", "--url", &format!("http://{}", recorder.address)]);
    let _process = ServerProcess::start(command);
    recorder.rows(count, folder).await.lines().map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_count_is_a_row_that_is_the_same_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let now = Env::system().clock.now().to_string();
    let scheduled = json!({
        "metadata": {"namespace": "shop", "name": "web-1.7b", "uid": "s"},
        "involvedObject": {"kind": "Pod", "name": "web-1"},
        "reason": "Scheduled", "type": "Normal", "message": "assigned", "reportingComponent": "scheduler",
        "eventTime": "2026-03-04T05:00:00.000001Z", "series": {"count": 2, "lastObservedTime": "2026-03-04T05:06:07.500000Z"},
    });
    let events = resource(
        &[failed_pull("a", 1), failed_pull("b", 1), scheduled],
        &[failed_pull("a", 1), failed_pull("a", 2)],
    );
    let pods = resource(
        &[killed_pod("lastState", "2020-01-01T00:00:00Z")],
        &[killed_pod("state", &now), killed_pod("lastState", &now)],
    );
    serve_kubernetes(
        folder.path(),
        Router::new().route("/api/v1/events", events).route("/api/v1/pods", pods),
    )
    .await;

    let rows = collect(folder.path(), 7).await;
    let shown: String =
        rows.iter().map(|row| format!("{row}\n")).filter(|row| !row.contains("OOMKilled")).collect();
    expect![[r#"
        {job="kubernetes-events", level="info", namespace="shop", service_name="kubernetes-events"} 2026-03-04T05:06:07.500000123Z "name=web-1 kind=Pod reportingcontroller=scheduler reason=Scheduled type=Normal count=2 msg=assigned"
        {job="kubernetes-events", level="warn", namespace="shop", service_name="kubernetes-events"} 2026-03-04T05:06:08.245719615Z "name=web-1 kind=Pod reason=Failed type=Warning count=1 msg=\"no image \\\"web\\\"\""
        {job="kubernetes-events", level="warn", namespace="shop", service_name="kubernetes-events"} 2026-03-04T05:06:08.890738719Z "name=web-1 kind=Pod reason=Failed type=Warning count=1 msg=\"no image \\\"web\\\"\""
        {job="kubernetes-events", level="warn", namespace="shop", service_name="kubernetes-events"} 2026-03-04T05:06:08.890738719Z "name=web-1 kind=Pod reason=Failed type=Warning count=2 msg=\"no image \\\"web\\\"\""
    "#]].assert_eq(&shown);
    let kills = Vec::from_iter(rows.iter().filter(|row| row.contains("OOMKilled")));
    let text = "name=db-0 kind=Pod sourcehost=node-2 reason=OOMKilled type=Warning msg=";
    assert!(matches!(kills[..], [kill] if kill.contains(text)), "{kills:?}");

    assert!(collect(folder.path(), 7).await.is_subset(&rows), "with its ledger");
    std::fs::remove_dir_all(folder.path().join("state")).unwrap();
    assert_eq!(collect(folder.path(), 7).await, rows, "without it");
}

/// Kubernetes accepts this time from anybody who may write an object, but its usual Rust type ends a day earlier.
const LAST_SECOND: &str = "9999-12-31T23:59:59Z";

#[tokio::test(flavor = "multi_thread")]
async fn a_time_out_of_range_hides_no_event_and_no_pod() {
    let folder = tempfile::tempdir().unwrap();
    let mut event = failed_pull("web-1.7", 1);
    event["firstTimestamp"] = LAST_SECOND.into();
    event["lastTimestamp"] = LAST_SECOND.into();
    event["eventTime"] = "3000-01-01T00:00:00.000000Z".into();
    event["metadata"]["creationTimestamp"] = "2026-03-04T05:06:07Z".into();
    let mut pod = killed_pod("state", &Env::system().clock.now().to_string());
    for object in [&mut event, &mut pod] {
        object["metadata"]["managedFields"] = json!([{"time": LAST_SECOND}]);
    }
    let api = Router::new()
        .route("/api/v1/events", resource(&[event], &[]))
        .route("/api/v1/pods", resource(&[pod], &[]));
    serve_kubernetes(folder.path(), api).await;
    let rows = collect(folder.path(), 2).await;
    for text in ["2026-03-04T05:06:07.000000007Z", "OOMKilled"] {
        assert!(rows.iter().any(|row| row.contains(text)), "{text}: {rows:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_cannot_be_read_stays_out_of_the_log() {
    let folder = tempfile::tempdir().unwrap();
    let container = json!({"env": [{"name": "PASSWORD", "value": "private"}], "ports": 1});
    let pods = resource(&[json!({"spec": {"containers": [container]}})], &[]);
    let api = Router::new().route("/api/v1/events", resource(&[], &[])).route("/api/v1/pods", pods);
    serve_kubernetes(folder.path(), api).await;
    for flag in ["--kubernetes", "--kubernetes-events"] {
        let mut command = agent(folder.path());
        command.args([flag, "--url", "127.0.0.1:1"]);
        let process = ServerProcess::start(command);
        block_in_place(|| {
            process.get_until("/targets?format=json", |page| page.body.contains("expected a sequence"))
        });
        let log = process.stop().1.join("\n");
        assert!(log.contains("the Kubernetes API fails") && !log.contains("private"), "{log}");
    }
}

/// A page is in memory twice, and each pod can have 256 KiB of annotations.
#[tokio::test(flavor = "multi_thread")]
async fn pods_are_listed_in_small_pages() {
    for flag in ["--kubernetes", "--kubernetes-events"] {
        let folder = tempfile::tempdir().unwrap();
        let (limits, mut asked) = mpsc::channel(16);
        let pods = async move |Query(mut query): Query<BTreeMap<String, String>>| {
            limits.send(query.remove("limit")).await.unwrap();
            std::future::pending::<()>().await;
        };
        serve_kubernetes(folder.path(), Router::new().route("/api/v1/pods", get(pods))).await;
        let mut command = agent(folder.path());
        command.args([flag, "--url", "127.0.0.1:1"]);
        let _process = ServerProcess::start(command);
        let limit = timeout(Duration::from_secs(60), asked.recv()).await.unwrap().unwrap();
        assert_eq!(limit.as_deref(), Some("25"), "{flag}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_is_cut_is_counted() {
    let folder = tempfile::tempdir().unwrap();
    let mut event = failed_pull("a", 1);
    event["message"] = "a".repeat(300_000).into();
    serve_kubernetes(folder.path(), Router::new().route("/api/v1/events", resource(&[event], &[]))).await;
    let mut command = agent(folder.path());
    command.args(["--kubernetes-events", "--url", "127.0.0.1:1"]);
    let process = ServerProcess::start(command);
    let count = r#"larch_agent_source_errors_total{source="kubernetes",reason="line_too_long"} 1"#;
    block_in_place(|| process.get_until("/metrics", |page| page.body.contains(count)));
}
