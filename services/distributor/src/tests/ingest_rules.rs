//! Ingest rules, together with the other checks of a push.

use larch_ingest_rules::without_tags;
use larch_types::Secret;
use serde_json::{Value, json};

use super::harness::{TestDistributor, TestOptions, with_distributor};

fn options(mut limits: Value, rules: Value) -> TestOptions {
    limits["ingest_rules"] = rules;
    limits["ingest_rules_key"] = json!("0123456789abcdef0123456789abcdef");
    limits["discover_log_levels"] = json!(false);
    TestOptions { limits: serde_json::from_value(limits).unwrap(), ..TestOptions::default() }
}

fn redaction() -> Value {
    json!([{"name": "secrets", "action": "redact", "patterns": ["password", "email"]}])
}

fn body(distributor: &TestDistributor, labels: Value, lines: &[&str]) -> String {
    let values: Vec<_> =
        lines.iter().map(|line| json!([distributor.now().nanos().to_string(), line])).collect();
    json!({"streams": [{"stream": labels, "values": values}]}).to_string()
}

fn rows(distributor: &TestDistributor) -> Vec<String> {
    distributor.rows().iter().map(|row| without_tags(row)).collect()
}

#[test]
fn rules_drop_hide_and_move_and_are_counted() {
    let rules = json!([
        {"name": "pings", "action": "drop", "selector": r#"{pod="a"} |= "ping""#},
        {"name": "people", "action": "pseudonymize", "selector": r#"{pod="a"}"#, "patterns": ["email"]},
        {"name": "pods", "action": "move_to_metadata", "labels": ["pod"]},
    ]);
    with_distributor(options(json!({}), rules), async |distributor| {
        let labels = json!({"app": "kim@example.org", "pod": "a"});
        let all_dropped = distributor.push_json(&body(&distributor, labels.clone(), &["ping"])).await;
        assert_eq!((all_dropped.status, distributor.kept().len()), (204, 0));
        let answer =
            distributor.push_json(&body(&distributor, labels, &["one", "ping", "a@example.org"])).await;
        assert_eq!(answer.status, 204);
        let stream = r#"{app="[anon:]", service_name="[anon:]"}"#;
        assert_eq!(rows(&distributor), [format!("{stream} one pod=a"), format!("{stream} [anon:] pod=a")]);
        let mut counts = distributor.scraped("larch_ingest_rule_");
        counts.sort();
        assert_eq!(
            counts,
            [
                r#"larch_ingest_rule_bytes_total{tenant="t",rule="people",action="pseudonymize"} 16"#,
                r#"larch_ingest_rule_bytes_total{tenant="t",rule="pings",action="drop"} 8"#,
                r#"larch_ingest_rule_bytes_total{tenant="t",rule="pods",action="move_to_metadata"} 16"#,
                r#"larch_ingest_rule_lines_total{tenant="t",rule="people",action="pseudonymize"} 2"#,
                r#"larch_ingest_rule_lines_total{tenant="t",rule="pings",action="drop"} 2"#,
                r#"larch_ingest_rule_lines_total{tenant="t",rule="pods",action="move_to_metadata"} 2"#,
            ]
        );
        assert!(distributor.scraped("loki_discarded_samples_total{").is_empty());
    });
}

#[test]
fn lines_are_redacted_before_they_are_cut_or_copied() {
    let limits = json!({
        "max_line_size": "24B", "max_line_size_truncate": true, "discover_service_name": [],
        "discover_generic_fields": {"fields": {"copy": ["to"]}}, "label_rules": {"denied": ["owner"]},
    });
    let rules =
        json!([{"name": "r", "action": "redact", "selector": r#"{owner=~".+"}"#, "patterns": ["email"]}]);
    with_distributor(options(limits, rules), async |distributor| {
        let labels = json!({"app": "a", "owner": "ann@example.org"});
        let lines = ["to=kim@example.org", "a long line for kim@example.org"];
        assert_eq!(distributor.push_json(&body(&distributor, labels, &lines)).await.status, 204);
        assert_eq!(
            rows(&distributor),
            [
                r#"{app="a"} to=[redacted:] copy=[redacted:] owner=[redacted:]"#,
                r#"{app="a"} a long line for [redacte owner=[redacted:]"#
            ]
        );
    });
}

#[test]
fn a_line_that_cannot_be_redacted_is_refused() {
    with_distributor(options(json!({"max_line_size": "0B"}), redaction()), async |distributor| {
        let long = "pin=1 ".repeat(100_001);
        let answer = distributor.push_json(&body(&distributor, json!({"app": "a"}), &[&long, "pin=2"])).await;
        assert_eq!(answer.status, 400);
        assert!(
            answer.text.contains("too many escapes or values") && !answer.text.contains("pin"),
            "{answer:?}"
        );
        assert_eq!(rows(&distributor), [r#"{app="a", service_name="a"} pin=[redacted:]"#]);
        assert!(distributor.scraped("loki_discarded_samples_total{")[0].contains("ingest_rule_failed"));
    });
}

#[test]
fn nothing_is_stored_while_the_rules_cannot_be_compiled() {
    let mut options = options(json!({}), redaction());
    options.limits.ingest_rules_key = Secret::default();
    with_distributor(options, async |distributor| {
        let answer = distributor.push_json(&body(&distributor, json!({"app": "a"}), &["pin=1"])).await;
        assert_eq!((answer.status, distributor.kept().len()), (503, 0));
        assert!(answer.text.contains("the ingest rule secrets cannot be compiled"), "{answer:?}");
    });
}

fn clinic() -> TestOptions {
    let rule = json!({
        "name": "r", "action": "redact", "patterns": ["token", "password"], "fields": ["diagnosis", "patient.name", "id"],
    });
    options(json!({"discover_service_name": []}), json!([rule]))
}

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

#[test]
fn nested_attributes_are_hidden() {
    fn attributes(object: &Value) -> Vec<Value> {
        let value = |value: &Value| match value {
            Value::Object(_) => json!({"kvlistValue": {"values": attributes(value)}}),
            _ => json!({"stringValue": value}),
        };
        object
            .as_object()
            .unwrap()
            .iter()
            .map(|(key, one)| json!({"key": key, "value": value(one)}))
            .collect()
    }
    let hidden = json!({
        "password": {"new": "S"}, "credentials": {"user": "S"}, "headers": {"cookie": {"sid": "S"}},
        "visit": {"diagnosis": "S"}, "diagnosis": {"code": "S"}, "patient": {"name": {"first": "S"}},
        "env": {"name": "db_password", "value": "S"},
    });
    let harmless = json!({
        "token_lifetime": "1", "password_changed_at": "1", "max_tokens": "1", "spin_rate": "1", "misdiagnosis": "1",
        "span_id": "1", "port": {"name": "http", "value": "1"},
    });
    with_distributor(clinic(), async |distributor| {
        let records = [hidden, harmless]
            .map(|object| json!({"body": {"stringValue": "x"}, "attributes": attributes(&object)}));
        let resource = json!({"attributes": attributes(&json!({"service.name": "a"}))});
        let body = json!({"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": records}]}]});
        assert_eq!(distributor.push("/otlp/v1/logs", &JSON, body.to_string()).await.status, 204);
        let rows = rows(&distributor);
        assert!(rows[0].matches("=[redacted:]").count() == 7 && !rows[0].contains('S'), "{rows:?}");
        assert!(rows[1].matches("=1").count() == 7 && !rows[1].contains("redacted"), "{rows:?}");
    });
}

#[test]
fn fields_stay_hidden_as_metadata_label_or_line() {
    let user = r#"{"credentials":{"user":"S"}}"#;
    let variable = r#"{"name":"db_pwd","value":"S"}"#;
    for (parameter, document, want) in [
        ("_message_field=m", r#"{"m":"a","patient":{"name":"S"}}"#, r#"} a patient={"name":"[redacted:]"}"#),
        ("_message_field=m", r#"{"m":"a","ward":{"name":"b"}}"#, r#"} a ward={"name":"b"}"#),
        ("_message_field=m", r#"{"m":"a","name":"DB_PWD","value":"S"}"#, "} a name=DB_PWD value=[redacted:]"),
        ("_message_field=m", r#"{"m":"a","x.diagnosis":"S"}"#, "} a x_diagnosis=[redacted:]"),
        ("_message_field=credentials.user", user, r#"} {"credentials":"[redacted:]"}"#),
        ("_message_field=patient", r#"{"patient":{"name":"S"}}"#, r#"} {"patient":{"name":"[redacted:]"}}"#),
        ("_label_fields=x.diagnosis", r#"{"x":{"diagnosis":"S"}}"#, r#"x_diagnosis="[redacted:]"}"#),
        ("_label_fields=credentials.user", user, r#"credentials_user="[redacted:]"}"#),
        ("_label_fields=who=credentials.user", user, r#"{app="a"} "#),
        ("_message_field=m", r#"{"m":"a","a\u002epin":"S"}"#, "} a a_pin=[redacted:]"),
        ("_message_field=value", variable, r#""value":"[redacted:]"}"#),
        ("_message_field=name", variable, r#""value":"[redacted:]"}"#),
        ("_label_fields=who=value", variable, r#"{app="a"} "#),
        ("_label_fields=who=value", r#"{"name":"port","value":"80"}"#, r#"who="80""#),
    ] {
        with_distributor(clinic(), async |distributor| {
            let path = format!("/larch/api/v1/lines?app=a&{parameter}");
            let answer = distributor.push(&path, &JSON, document).await;
            let stored = rows(&distributor).concat();
            assert!(stored.contains(want) && !stored.contains('S'), "{parameter}: {stored} {answer:?}");
        });
    }
}

#[test]
fn templates_do_not_copy_hidden_values() {
    let rules = json!([{"name": "r", "action": "redact", "patterns": ["password", "card", "ip"]}]);
    let card = 4_111_111_111_111_111_u64;
    for (mut event, want) in [
        (json!({"@mt": "{N:N0}", "N": card, "@r": ["4,111,111,111,111,111"]}), "{N:N0}"),
        (json!({"@mt": "{N:N0}", "N": 4111, "@r": ["4,111"]}), "4,111"),
        (
            json!({"@mt": "card{C} v{Ip} {A}{C} {C}x", "A": 1, "C": card, "Ip": "10.0.0.1"}),
            "card{C} v{Ip} 1{C} {C}x",
        ),
        (
            json!({"@mt": "{C}-{A} {A}.{C} {Ip}.{A} {Ip}.1", "A": 1, "C": card, "Ip": "10.0.0.1"}),
            "{C}-1 1.{C} {Ip}.1 {Ip}.1",
        ),
        (json!({"@mt": "from {Ip}:80, ({Ip}).", "Ip": "10.0.0.1"}), "from [redacted:]:80, ([redacted:])."),
        (json!({"@mt": "{Name} is {Value}", "Name": "DB_PASSWORD", "Value": "S"}), "DB_PASSWORD is {Value}"),
        (json!({"@mt": "{Pin:000}", "Pin": 4321}), "{Pin:000}"),
    ] {
        with_distributor(options(json!({}), rules.clone()), async |distributor| {
            event["@t"] = json!(distributor.now().nanos());
            let answer = distributor.push("/api/events/raw?clef", &JSON, event.to_string()).await;
            let stored = rows(&distributor).concat();
            assert!(stored.contains(&format!(r#""message":"{want}""#)), "{want}: {stored} {answer:?}");
        });
    }
}
