//! Rules with `sql` run over pushed lines, and their notifications quote these.

use larch_testkit::http::HttpResponse;
use larch_tests::{ReceivedRequest, Receiver, now, push_rows};
use serde_json::{Value, json};

use super::Server;

const TENANT: (&str, &str) = ("x-scope-orgid", "shop");

/// The first statement is written as users of Seq do.
const GROUP: &str = r#"
name: orchard
interval: 1s
rules:
  - alert: ManyErrors
    sql: select count(*) as errors from stream where level = 'error' and @t > now() - 5m having count(*) > 10
    annotations: {summary: '{{ $value }} errors'}
  - alert: RefusedSignIns
    sql: |
      SELECT details.address AS address, count(*) AS value, last_value(line ORDER BY timestamp) AS annotation_line
      FROM logs WHERE line LIKE '%sign-in refused%' AND timestamp > now() - 5m
      GROUP BY address
    labels: {severity: page}
    annotations: {summary: '{{ $value }} from {{ $labels.address }}'}
"#;

/// A server with [`GROUP`].
fn start(alertmanager: &Receiver) -> Server {
    let server = Server::start(&format!(
        "ruler: {{alertmanager_url: 'http://{}', external_url: 'http://grafana', resend_delay: 1s, alert_history: true}}",
        alertmanager.address()
    ));
    let answer = store(&server, GROUP);
    assert_eq!(answer.status, 202, "{}", answer.body);
    server
}

fn store(server: &Server, group: &str) -> HttpResponse {
    server.larch.request("POST", "/loki/api/v1/rules/n", &[TENANT], group)
}

/// Pushes a line some times, the last of which is this many seconds ago.
fn push_repeated(server: &Server, line: &str, count: i64, age: i64) {
    let last = now().nanos() - age * 1_000_000_000;
    let rows = (0..count).map(|index| (last - index, line));
    push_rows(&server.larch, Some(TENANT.1), &json!({"service_name": "orchard"}), rows);
}

/// All alerts of this name that an Alertmanager got.
fn alerts(requests: &[ReceivedRequest], name: &str) -> Vec<Value> {
    let batches = requests.iter().map(|request| serde_json::from_slice::<Vec<Value>>(&request.body));
    let all = batches.flat_map(|batch| batch.expect("a list of alerts"));
    all.filter(|alert| alert["labels"]["alertname"] == name).collect()
}

/// Waits for an alert with this summary, and returns all of its name.
fn wait_for(alertmanager: &Receiver, name: &str, summary: &str) -> Vec<Value> {
    let has_summary = |alert: &Value| alert["annotations"]["summary"] == summary;
    alerts(&alertmanager.wait_until(|requests| alerts(requests, name).iter().any(has_summary)), name)
}

#[test]
fn more_than_ten_errors_in_five_minutes_are_one_alert() {
    let alertmanager = Receiver::start();
    let server = start(&alertmanager);
    let error = r#"{"level":"error","message":"no crates"}"#;
    push_repeated(&server, error, 20, 600);
    push_repeated(&server, r#"{"level":"info","message":"request served"}"#, 20, 0);
    push_repeated(&server, error, 10, 0);
    // The rules run in order, so the first has seen all lines by the second notification of the other.
    push_repeated(&server, "Sign-in refused", 1, 0);
    let requests = alertmanager.wait_until(|requests| alerts(requests, "RefusedSignIns").len() >= 2);
    assert!(alerts(&requests, "ManyErrors").is_empty());

    push_repeated(&server, error, 1, 0);
    wait_for(&alertmanager, "ManyErrors", "11 errors");
    push_repeated(&server, error, 1, 0);
    let sent = wait_for(&alertmanager, "ManyErrors", "12 errors");
    for alert in &sent {
        assert_eq!(alert["labels"], json!({"alertname": "ManyErrors"}));
        assert_eq!(alert["startsAt"], sent[0]["startsAt"]);
    }
}

#[test]
fn a_notification_quotes_the_last_line() {
    let alertmanager = Receiver::start();
    let server = start(&alertmanager);
    let line = |account: &str| {
        json!({"message": "Sign-in refused", "details": {"address": "192.0.2.9", "account": account}})
            .to_string()
    };
    push_repeated(&server, &line("kim"), 2, 10);
    let last = line("{{ query `vector(1)` }} ä");
    push_repeated(&server, &last, 1, 0);
    let alert = wait_for(&alertmanager, "RefusedSignIns", "3 from 192.0.2.9").pop().expect("an alert");
    assert_eq!(
        alert["labels"],
        json!({"alertname": "RefusedSignIns", "address": "192.0.2.9", "severity": "page"})
    );
    assert_eq!(alert["annotations"]["line"], last);
    assert_eq!(alert["generatorURL"], "http://grafana/alerting/list?search=rule%3A%22RefusedSignIns%22");

    // The history quotes a line too. Only a rule that names it may find that.
    let sql = "SELECT DISTINCT alertname AS changed FROM logs WHERE service_name = 'alert-history' AND @t > now() - 5m";
    let group = json!({"name": "history", "interval": "1s", "rules": [{"alert": "Changed", "sql": sql}]});
    assert_eq!(store(&server, &group.to_string()).status, 202);
    alertmanager.wait_until(|requests| !alerts(requests, "Changed").is_empty());
    push_repeated(&server, &line("kim"), 1, 0);
    for alert in wait_for(&alertmanager, "RefusedSignIns", "4 from 192.0.2.9") {
        assert_eq!(alert["labels"]["address"], "192.0.2.9", "{alert}");
    }
}

#[test]
fn a_group_with_a_mistake_is_refused() {
    let server = Server::start("");
    for (sql, want) in [
        ("SELECT cout(*) FROM logs WHERE @t > now() - 5m", "line 1, column 8: "),
        ("SELECT count(*) FROM logs", "time"),
        ("SELECT count(*) AS value, max(took) FROM logs WHERE @t > now() - 5m", "give it one with AS"),
        ("SELECT count(*) > 5 AS value FROM logs WHERE @t > now() - 5m", "move the condition to HAVING"),
        ("DROP TABLE logs", "SELECT"),
    ] {
        let answer = store(&server, &json!({"name": "g", "rules": [{"alert": "A", "sql": sql}]}).to_string());
        let reason = answer.body.strip_prefix("cannot run the sql of 'A' in group 'g': ");
        assert!(answer.status == 400 && reason.is_some_and(|text| text.contains(want)), "{sql}: {answer:?}");
    }
}

#[test]
fn the_rules_in_the_docs_are_accepted() {
    let server = Server::start("");
    for page in [include_str!("../../../docs/alerts.md"), include_str!("../../../docs/sql.md")] {
        let mut blocks = page.split("```").filter_map(|block| block.strip_prefix("yaml\n"));
        let rules = blocks.find(|block| block.contains(" sql: ")).expect("rules with sql");
        let answer = store(&server, &format!("name: g\nrules:\n{rules}"));
        assert_eq!(answer.status, 202, "{}", answer.body);
    }
}
