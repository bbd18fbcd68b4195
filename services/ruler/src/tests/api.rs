//! The rules API in both families of paths.

use super::harness::with_cluster;
use crate::role::Config;

const GROUP: &str = r#"
name: checkout
interval: 1m
rules:
  - alert: CheckoutErrors
    expr: sum by (series) (rate({app="checkout"} |= "error" [5m])) > 1
    for: 10m
    keep_firing_for: 5m
    labels: {severity: page}
    annotations: {summary: too many errors}
"#;

#[test]
fn groups_are_written_read_and_deleted() {
    with_cluster(async |mut cluster| {
        cluster.limits.ruler_max_rule_groups_per_tenant = 2;
        cluster.limits.ruler_max_rules_per_rule_group = 1;
        let ruler = cluster.start("ruler:1", Config::default()).await;
        for base in ["/loki/api/v1/rules", "/api/prom/rules"] {
            let answer = ruler.get(base).await;
            assert_eq!((answer.status, answer.text.as_str()), (404, "no rule groups found\n"));
            let answer = ruler.get(&format!("{base}/test/test")).await;
            assert_eq!((answer.status, answer.text.as_str()), (404, "group does not exist\n"));
            let answer = ruler.send("POST", &format!("{base}/my%2Fshop"), GROUP).await;
            let success = r#"{"status":"success","data":null,"errorType":"","error":""}"#;
            assert_eq!((answer.status, answer.text.as_str()), (202, success));

            let answer = ruler.get(&format!("{base}/my%2Fshop/checkout")).await;
            assert!(answer.text.contains("keep_firing_for: 5m"), "{}", answer.text);
            let answer = ruler.get(base).await;
            assert!(
                answer.text.starts_with("\"my/shop\":\n    - name: checkout\n")
                    || answer.text.starts_with("my/shop:\n"),
                "{}",
                answer.text
            );
            assert_eq!(ruler.get(&format!("{base}?labels=severity:page")).await.status, 200);
            assert_eq!(ruler.get(&format!("{base}?labels=severity:none")).await.status, 404);

            assert_eq!(ruler.send("DELETE", &format!("{base}/my%2Fshop/other"), "").await.status, 404);
            assert_eq!(ruler.send("DELETE", &format!("{base}/my%2Fshop/checkout"), "").await.status, 202);
            assert_eq!(
                ruler.send("DELETE", &format!("{base}/my%2Fshop"), "").await.text,
                "group namespace does not exist\n"
            );
        }
        ruler.stop().await;
    });
}

#[test]
fn invalid_groups_are_refused_with_the_reason() {
    with_cluster(async |mut cluster| {
        cluster.limits.ruler_max_rule_groups_per_tenant = 1;
        cluster.limits.ruler_max_rules_per_rule_group = 1;
        let ruler = cluster.start("ruler:1", Config::default()).await;
        let rule = |rule: &str| format!("{{name: g, rules: [{rule}]}}");
        for (status, body, want) in [
            (400, "hello".to_owned(), "unable to decoded rule group"),
            (400, "{name: '', rules: []}".to_owned(), "group 0: Groupname must not be empty"),
            (400, rule("{alert: A}"), "field 'expr' must be set in rule"),
            (400, rule("{alert: A, expr: '{a=\"b\"}'}"), "is a log query"),
            (
                400,
                rule("{alert: A, expr: 'vector(1)'}, {alert: B, expr: 'vector(1)'}"),
                "per-user rules per rule group limit (limit: 1 actual: 2) exceeded",
            ),
            (
                400,
                "{name: g, source_tenants: [other], rules: []}".to_owned(),
                "may not read the logs of tenant 'other'",
            ),
            (202, rule("{alert: A, expr: 'vector(1)'}"), "success"),
            (
                400,
                "{name: h, rules: []}".to_owned(),
                "per-user rule groups limit (limit: 1 actual: 2) exceeded",
            ),
            (202, rule("{alert: B, expr: 'vector(1)'}"), "success"),
        ] {
            let answer = ruler.send("POST", "/loki/api/v1/rules/n", &body).await;
            assert_eq!(answer.status, status, "{body}: {}", answer.text);
            assert!(answer.text.contains(want), "{body}: {}", answer.text);
        }
        let answer = ruler.get("/loki/api/v1/rules/%2E%2E/x").await;
        assert_eq!(answer.status, 500);
        assert_eq!(answer.json()["error"], "invalid namespace: path traversal not allowed");
        ruler.stop().await;
    });
}

#[test]
fn states_are_shown_as_in_prometheus() {
    with_cluster(async |cluster| {
        let ruler = cluster.start("ruler:1", Config::default()).await;
        let empty = r#"{"status":"success","data":{"groups":[]},"errorType":"","error":""}"#;
        assert_eq!(ruler.get("/prometheus/api/v1/rules").await.text, empty);
        ruler.send("POST", "/api/prom/rules/shop", GROUP).await;
        cluster.wait(2).await;
        let answer = ruler.get("/prometheus/api/v1/rules").await.json();
        let group = &answer["data"]["groups"][0];
        assert_eq!(
            (&group["name"], &group["file"], &group["interval"]),
            (&"checkout".into(), &"shop".into(), &60.into())
        );
        let rule = &group["rules"][0];
        assert_eq!(rule["state"], "inactive");
        assert_eq!(rule["health"], "ok");
        assert_eq!(rule["duration"], 600);
        assert_eq!(rule["alerts"], serde_json::json!([]));
        for (query, count) in [
            ("type=alert", 1),
            ("type=record", 0),
            ("file=shop&rule_group=checkout", 1),
            ("rule_name%5B%5D=CheckoutErrors", 1),
            ("rule_name[]=Other", 0),
        ] {
            let answer = ruler.get(&format!("/prometheus/api/v1/rules?{query}")).await.json();
            assert_eq!(answer["data"]["groups"].as_array().unwrap().len(), count, "{query}");
        }
        let answer = ruler.get("/prometheus/api/v1/rules?type=x").await;
        assert_eq!(
            (answer.status, answer.json()["error"].as_str().unwrap()),
            (400, "not supported value \"x\"")
        );
        ruler.stop().await;
    });
}
