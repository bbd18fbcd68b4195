//! Two configuration files of Promtail load with only their addresses and paths replaced, and produce the entries
//! that their comments name.

use expect_test::expect;
use larch_runtime::Env;
use larch_testkit::process::ServerProcess;
use serde_json::json;

use crate::surroundings::{Container, Recorder, agent, cri, start_docker, start_kubernetes, write};

#[tokio::test(flavor = "multi_thread")]
async fn a_docker_host() {
    let temporary = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let folder = temporary.path();
    let stack =
        json!({"app.kubernetes.io/part-of": "orchard", "app.kubernetes.io/name": "shop", "stage": "dev"});
    let member = |name, lines| Container { name, labels: stack.clone(), lines };
    let host = start_docker(vec![
        member("orchard-web", &[(1, " "), (2, "WARN disk is slow")]),
        member("orchard-cache-standby-2", &[(1, "ready")]),
        member("orchard-broker", &[(1, "[2026-03-04 05:06:07,890] ERROR partition 3 has no leader")]),
        member(
            "orchard-metrics",
            &[(1, r#"{"ts":"2026-03-04T05:06:07.5Z","level":"warn","msg":"scrape is late"}"#), (1, "plain")],
        ),
        Container { name: "stranger", labels: json!({}), lines: &[(1, "no job reads this")] },
    ])
    .await;
    let record = r#"{"log":"INFO crate packed\n","stream":"stdout","time":"2026-03-04T05:06:07.000000089Z"}"#;
    write(folder, "containers/1/1-json.log", &format!("{record}\n"));
    write(
        folder,
        "host/cron.log",
        "Mar  4 05:06:07 shed cron[88]: pruning done\nMar  4 05:06:08 shed kernel: no pid\n",
    );
    let records = [
        r#"{"service":"pay","level":"info","timestamp":"2026-03-04T05:06:07Z"}"#,
        r#"{"service":"pay","level":"info","auditRegime":"sox","timestamp":"2026-03-04T05:06:09Z"}"#,
    ];
    write(folder, "logs/pay.log", &(records.join("\n") + "\n"));
    let file = include_str!("../../../../crates/pipeline/testdata/promtail-docker.yaml")
        .replace("larch:3100", &recorder.address.to_string())
        .replace("unix:///var/run/docker.sock", &host)
        .replace("/tmp/positions.yaml", "positions.yaml")
        .replace("/var/lib/docker", &folder.display().to_string())
        .replace("/var/log", &folder.join("host").display().to_string());
    write(folder, "agent.yaml", &file);
    let mut command = agent(folder);
    command.arg("-config.file=agent.yaml");
    let process = ServerProcess::start(command);

    recorder.rows(14, folder).await;
    assert!(process.stop().0.success());
    let year = Env::system().clock.now().to_string()[..4].to_owned();
    let rows = recorder.rows(0, folder).await;
    let hide_year =
        |row: &str| if row.contains("shed") { row.replace(&year, "YEAR") } else { row.to_owned() };
    expect![[r#"
        {auditRegime="sox", filename="logs/pay.log", job="application", level="info", service="pay"} 2026-03-04T05:06:09Z "{\"service\":\"pay\",\"level\":\"info\",\"auditRegime\":\"sox\",\"timestamp\":\"2026-03-04T05:06:09Z\"}"
        {cache_role="standby-2", job="stores"} 2026-03-04T05:06:08.1Z "ready"
        {container="orchard-broker", container_id="orchard-broker", job="stack", level="ERROR", service="shop", stage="dev", stream="stdout"} 2026-03-04T05:06:08.1Z "[2026-03-04 05:06:07,890] ERROR partition 3 has no leader"
        {container="orchard-cache-standby-2", container_id="orchard-cache-standby-2", job="stack", service="shop", stage="dev", stream="stdout"} 2026-03-04T05:06:08.1Z "ready"
        {container="orchard-metrics", container_id="orchard-metrics", job="stack", service="shop", stage="dev", stream="stdout"} 2026-03-04T05:06:08.100000001Z "plain"
        {container="orchard-metrics", container_id="orchard-metrics", job="stack", service="shop", stage="dev", stream="stdout"} 2026-03-04T05:06:08.1Z "{\"ts\":\"2026-03-04T05:06:07.5Z\",\"level\":\"warn\",\"msg\":\"scrape is late\"}"
        {container="orchard-web", container_id="orchard-web", job="stack", level="WARN", service="shop", stage="dev", stream="stderr"} 2026-03-04T05:06:08.1Z "WARN disk is slow"
        {filename="containers/1/1-json.log", job="container-files", level="INFO", stream="stdout"} 2026-03-04T05:06:07.000000089Z "INFO crate packed\n"
        {filename="host/cron.log", job="host", machine="shed", program="cron"} YEAR-03-04T05:06:07Z "pruning done"
        {filename="host/cron.log", job="host", machine="shed", program="kernel"} YEAR-03-04T05:06:08Z "no pid"
        {filename="logs/pay.log", job="application", level="info", service="pay"} 2026-03-04T05:06:07Z "{\"service\":\"pay\",\"level\":\"info\",\"timestamp\":\"2026-03-04T05:06:07Z\"}"
        {job="broker", level="ERROR"} 2026-03-04T05:06:07.89Z "[2026-03-04 05:06:07,890] ERROR partition 3 has no leader"
        {job="json-services", level="warn"} 2026-03-04T05:06:07.5Z "{\"ts\":\"2026-03-04T05:06:07.5Z\",\"level\":\"warn\",\"msg\":\"scrape is late\"}"
        {job="json-services"} 2026-03-04T05:06:08.1Z "plain"
    "#]].assert_eq(&rows.split_inclusive('\n').map(hide_year).collect::<String>());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kubernetes_node() {
    let temporary = tempfile::tempdir().unwrap();
    let recorder = Recorder::start().await;
    let folder = temporary.path();
    let labels = json!({"app.kubernetes.io/name": "shop", "app.kubernetes.io/component": "api"});
    let pod =
        |namespace| json!({"namespace": namespace, "name": "shop-1", "uid": namespace, "labels": labels});
    start_kubernetes(folder, &[pod("orchard"), pod("orchard-test")]).await;
    let line = r#"{"at":"2026-03-04T05:06:07Z","severity":"error","text":"no stock"}"#;
    write(folder, "pods/orchard_shop-1_orchard/main/0.log", &cri(&[line, r#"{"text":"no time"}"#]));
    write(folder, "pods/orchard-test_shop-1_orchard-test/main/0.log", &cri(&["not JSON"]));
    let file = include_str!("../../../../crates/pipeline/testdata/promtail-kubernetes.yaml")
        .replace("larch.logs.svc:3100", &recorder.address.to_string())
        .replace("/run/collector/", "")
        .replace("role: pod", &format!("{{role: pod, log_directory: {}/pods}}", folder.display()));
    write(folder, "agent.yaml", &file);
    let mut command = agent(folder);
    command.arg("-config.file=agent.yaml").envs([("ORG", "acme"), ("SITE", "north"), ("PUSH_TOKEN", "key")]);
    let _process = ServerProcess::start(command);
    expect![[r#"
        "acme" "Bearer key" {container="main", filename="pods/orchard-test_shop-1_orchard-test/main/0.log", namespace="orchard-test", node="node-1", part="api", pod="shop-1", stream="stdout", workload="shop"} 2026-03-04T05:06:08.1Z "not JSON"
        "acme" "Bearer key" {container="main", filename="pods/orchard_shop-1_orchard/main/0.log", namespace="orchard", node="node-1", org="acme", part="api", pod="shop-1", severity="error", site="north", stream="stdout", workload="shop"} 2026-03-04T05:06:07Z "{\"at\":\"2026-03-04T05:06:07Z\",\"severity\":\"error\",\"text\":\"no stock\"}"
        "acme" "Bearer key" {container="main", filename="pods/orchard_shop-1_orchard/main/0.log", namespace="orchard", node="node-1", org="acme", part="api", pod="shop-1", site="north", stream="stdout", workload="shop"} 2026-03-04T05:06:08.1Z "{\"text\":\"no time\"}"
    "#]].assert_eq(&recorder.rows(3, folder).await);
}
