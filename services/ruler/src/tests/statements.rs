//! Rules with `sql`.

use std::time::Duration;

use larch_rpc::CallError;
use larch_types::{ByteSize, ErrorKind, Span, Timestamp};
use serde_json::{Value, json};

use super::harness::{Node, TestCluster, with_cluster};
use crate::role::Config;

const RULES: &str = "/loki/api/v1/rules/n";

/// The prepared results decide the columns.
const STATEMENT: &str = "select *\nfrom logs";

const COLUMNS: &str = "series:text errors:integer annotation_line:text";

fn group(more: &str) -> String {
    let rule =
        format!("{{alert: A, sql: {STATEMENT:?}, for: 10m, annotations: {{sum: '{{{{ $value }}}}'}}}}");
    format!("{{name: g, rules: [{rule}], {more}}}")
}

/// Columns are written as `name:type`.
fn set_rows(cluster: &TestCluster, columns: &str, rows: Value) {
    let columns = columns.split(' ').map(|column| column.split_once(':').unwrap());
    let columns: Vec<Value> = columns.map(|(name, kind)| json!({"name": name, "type": kind})).collect();
    cluster.frontend.set_table(STATEMENT, Ok(json!({"columns": columns, "rows": rows}).to_string()));
}

async fn store(ruler: &Node, group: &str) {
    let answer = ruler.send("POST", RULES, group).await;
    assert_eq!(answer.status, 202, "{}", answer.text);
}

async fn shown_rule(ruler: &Node) -> Value {
    ruler.get("/prometheus/api/v1/rules").await.json()["data"]["groups"][0]["rules"][0].take()
}

#[test]
fn rows_are_alerts_that_survive_a_restart() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        set_rows(&cluster, COLUMNS, json!([["web", 11, "first"]]));
        store(&ruler, &group("")).await;
        let stored = ruler.get(&format!("{RULES}/g")).await.text;
        assert_eq!(larch_rules::read_group(&stored), larch_rules::read_group(&group("")));
        assert!(!stored.contains("expr"), "{stored}");
        cluster.wait(5).await;
        let pending = ruler.alerts().await;
        assert!(pending[0].starts_with("A/web pending "), "{pending:?}");
        ruler.kill(&cluster).await;

        let ruler = cluster.start("ruler:1", Config::default()).await;
        set_rows(&cluster, COLUMNS, json!([["web", 12, "{{ $value }}"]]));
        cluster.wait(7).await;
        assert_eq!(ruler.alerts().await, [pending[0].replace("pending", "firing")]);
        let rule = shown_rule(&ruler).await;
        assert_eq!((&rule["query"], &rule["language"]), (&json!(STATEMENT), &json!("sql")));
        assert_eq!(rule["alerts"][0]["annotations"], json!({"line": "{{ $value }}", "sum": "12"}));

        set_rows(&cluster, COLUMNS, json!([]));
        cluster.wait(1).await;
        assert!(ruler.alerts().await.is_empty());
        ruler.stop().await;
    });
}

#[test]
fn cells_of_all_types_are_labels() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        let columns = "a:float b:integer c:boolean d:text value:float";
        set_rows(&cluster, columns, json!([[500.0, i64::MAX, true, null, null]]));
        store(&ruler, &group("")).await;
        cluster.wait(2).await;
        let alert = &shown_rule(&ruler).await["alerts"][0];
        assert_eq!(
            alert["labels"],
            json!({"alertname": "A", "a": "500", "b": i64::MAX.to_string(), "c": "true"})
        );
        assert_eq!(alert["value"], "NaN");
        ruler.stop().await;
    });
}

#[test]
fn failures_change_no_alert() {
    with_cluster(async |mut cluster| {
        cluster.limits.ruler_remote_evaluation_max_response_size = ByteSize::mib(2);
        let mut config = Config::default();
        config.ruler.max_memory_per_tenant = ByteSize::mib(1);
        let ruler = cluster.start("ruler:1", config).await;
        set_rows(&cluster, COLUMNS, json!([["web", 11, "a"]]));
        store(&ruler, &group("")).await;
        cluster.wait(12).await;
        let firing = ruler.alerts().await;
        assert!(firing[0].starts_with("A/web firing "), "{firing:?}");
        let check = async |want: &str| {
            cluster.wait(1).await;
            let error = shown_rule(&ruler).await["lastError"].to_string();
            assert!(error.contains(want), "{error}");
            assert_eq!(ruler.alerts().await, firing, "{error}");
        };
        for (rows, want) in [
            (json!([["db", 1, "a"], ["db", 2, "b"]]), "several rows have the labels"),
            (json!([["db", 1, "x".repeat(3 << 20)]]), "ruler_remote_evaluation_max_response_size"),
            (json!([["db", 1, "x".repeat(1 << 20)]]), "ruler.max_memory_per_tenant"),
            (json!([vec![0; 50_000]]), "ruler.max_memory_per_tenant"),
            (json!(5), "invalid table"),
        ] {
            set_rows(&cluster, COLUMNS, rows);
            check(want).await;
        }
        cluster.frontend.set_table(STATEMENT, Err(CallError::new(ErrorKind::Unavailable, "no engine")));
        check("no engine").await;
        ruler.stop().await;
    });
}

#[test]
fn the_settings_of_the_group_apply() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.source_tenants.insert("acme".to_owned(), vec!["payments".to_owned()]);
        let ruler = cluster.start("ruler:1", config).await;
        set_rows(&cluster, COLUMNS, json!([["web", 1, "a"], ["db", 1, "b"]]));
        store(&ruler, &group("query_offset: 5m, limit: 1, source_tenants: [payments]")).await;
        cluster.wait(2).await;
        let rule = shown_rule(&ruler).await;
        assert_eq!(rule["lastError"], "exceeded limit of 1 with 2 alerts");
        let evaluated: Timestamp = rule["lastEvaluation"].as_str().unwrap().parse().unwrap();
        let requests = cluster.frontend.statements.lock().clone();
        assert_eq!(requests.last().unwrap().time, evaluated.minus(Span::from_mins(5)));
        assert!(requests.iter().all(|request| request.tenants == ["payments".parse().unwrap()]));
        ruler.stop().await;
    });
}

#[test]
fn mistakes_are_refused_but_outages_are_not() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        let refusal = async |group: &str| {
            let answer = ruler.send("POST", RULES, group).await;
            assert_eq!((answer.status, ruler.get(RULES).await.status), (400, 404), "{}", answer.text);
            answer.text
        };
        cluster.frontend.set_table(STATEMENT, Err(CallError::new(ErrorKind::Invalid, "line 1, column 8")));
        assert_eq!(refusal(&group("")).await, "cannot run the sql of 'A' in group 'g': line 1, column 8\n");
        set_rows(&cluster, "value:float count(*):integer", json!([]));
        assert!(refusal(&group("")).await.contains("the column \"count(*)\" needs a name"));
        set_rows(&cluster, COLUMNS, json!([]));
        let recording = format!("{{name: g, rules: [{{record: a, sql: {STATEMENT:?}}}]}}");
        assert!(refusal(&recording).await.contains("a recording rule cannot have"));

        cluster.frontend.set_table(STATEMENT, Err(CallError::new(ErrorKind::Internal, "broken")));
        store(&ruler, &group("")).await;
        let begun = cluster.world.env.clock.monotonic();
        store(&ruler, "{name: h, rules: [{alert: A, sql: hangs}, {alert: B, sql: hangs}]}").await;
        assert!(cluster.world.env.clock.monotonic().since(begun) < Duration::from_secs(15));
        ruler.stop().await;
    });
}
