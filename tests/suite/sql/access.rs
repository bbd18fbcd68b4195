//! Label policies, tenants, delete requests and the limits of a tenant apply to SQL.

use larch_testkit::http::{HttpResponse, with_query};
use larch_tests::{PUSH, now};
use larch_types::Timestamp;
use serde_json::{Value, json};

use super::{Server, Table, ask, check_error};
use crate::access::{ADMIN, access_file, bearer, call, create_key_from};

const SECOND: i64 = 1_000_000_000;

const SEVERAL_TENANTS: &str =
    "querier: {multi_tenant_queries_enabled: true, per_request_limits_enabled: true}\n";

/// Hidden streams change the answer to each of these for an unrestricted caller. Only they have the word `zanzibar`.
const REVEALING: [&str; 15] = [
    "SELECT * FROM logs ORDER BY timestamp DESC, labels::text LIMIT 20",
    "SELECT count(*) FROM logs",
    "SELECT labels, count(*), max(timestamp) FROM logs GROUP BY labels ORDER BY labels",
    "SELECT count(DISTINCT trace) FROM logs",
    "SELECT count(*) FROM logs WHERE env = 'prod'",
    "SELECT count(*) FROM logs WHERE env = 'prod' OR 1 = 1",
    "SELECT count(*) FROM logs WHERE user = 'zanzibar'",
    "SELECT count(*) FROM logs WHERE line LIKE '%zanzibar%'",
    r#"SELECT count(*) FROM logs WHERE logql('{env="prod"}')"#,
    "SELECT count(*) FROM logs WHERE service_name = 'alert-history'",
    "SELECT count(*) FROM logs a JOIN logs b ON a.timestamp = b.timestamp WHERE a.app = 'cart'",
    // The warning about a name that no row has, and the nearest field.
    "SELECT max(zanzibar_took) FROM logs",
    "SELECT max(zanzibar_tok) FROM logs",
    "SELECT max(custmer) FROM logs",
    // An error that depends on rows.
    "SELECT (SELECT DISTINCT user FROM logs WHERE app = 'shop') AS only",
];

/// Their statistics, plans and errors must not reveal anything either.
const OTHERS: [(&str, &[(&str, &str)]); 5] = [
    ("EXPLAIN SELECT user, count(*) FROM logs WHERE app = 'shop' GROUP BY user", &[]),
    ("EXPLAIN ANALYZE SELECT count(*) FROM logs WHERE app = 'secret'", &[]),
    ("SELECT to_timestamp(customer) FROM logs WHERE has(customer)", &[]),
    ("SELECT user, count(*) FROM logs GROUP BY user ORDER BY user", &[("format", "csv")]),
    ("SELECT count(*) FROM logs WHERE env = 'prod'", &[("pushdown", "false")]),
];

/// These differ between two equal requests. The length includes that of the timings.
const VARYING_HEADERS: [&str; 3] = ["date:", "x-request-id:", "content-length:"];

/// A server with a key that cannot see `{env="prod"}` of the tenant `shop`.
struct Twin {
    server: Server,
    key: String,
    end: String,
}

fn stream(labels: Value, word: &str, start: i64) -> Value {
    let row = |number: i64| {
        let line = format!("level=info msg=\"order {number} was paid\" user={word} {word}_took={number}");
        json!([(start + number * SECOND).to_string(), line, {"trace": word}])
    };
    json!({"stream": labels, "values": Vec::from_iter((0..100).map(row))})
}

fn hour_ago() -> i64 {
    now().nanos() - 3600 * SECOND
}

impl Twin {
    fn start(start: i64, has_hidden: bool) -> Self {
        let file = access_file("");
        let server =
            Server::start_with(SEVERAL_TENANTS, &["-access.file=access.yaml"], &[("access.yaml", &file)]);
        let push = |tenant, labels, word, start| {
            let body = json!({"streams": [stream(labels, word, start)]}).to_string();
            assert_eq!(call(&server.larch, ADMIN, tenant, "POST", PUSH, &body).status, 204);
        };
        push("shop", json!({"app": "shop", "env": "dev"}), "ann", start);
        push("shop", json!({"app": "cart"}), "bob", start);
        push("open", json!({"app": "bank", "env": "prod"}), "zoe", start);
        if has_hidden {
            push("shop", json!({"app": "shop", "env": "prod"}), "zanzibar", start);
            let earlier = start - 86_400 * SECOND;
            push("shop", json!({"app": "secret", "env": "prod", "customer": "big"}), "zanzibar", earlier);
            push("shop", json!({"app": "shop", "service_name": "alert-history"}), "zanzibar", start);
            push("shop", json!({"app": "shop", "__pattern__": "shop"}), "zanzibar", start);
        }
        let grants = json!([
            {"tenants": ["shop"], "roles": ["read"], "selectors": [r#"{env!="prod"}"#]},
            {"tenants": ["open"], "roles": ["read"]},
        ]);
        let key = create_key_from(&server.larch, &json!({"grants": grants}));
        Self { server, key, end: (start + 100 * SECOND).to_string() }
    }

    fn ask(&self, headers: &[(&str, &str)], statement: &str, parameters: &[(&str, &str)]) -> HttpResponse {
        ask(&self.server.larch, headers, statement, &[parameters, &[("end", &self.end)]].concat())
    }

    /// All that a caller learns from a response, without timings.
    fn learned(&self, headers: &[(&str, &str)], statement: &str, parameters: &[(&str, &str)]) -> Value {
        let answer = self.ask(headers, statement, parameters);
        let varies = |line: &&str| VARYING_HEADERS.iter().any(|name| line.starts_with(name));
        let head: Vec<&str> = answer.head.lines().filter(|line| !varies(line)).collect();
        let mut body = serde_json::from_str(&answer.body).unwrap_or_else(|_| json!(answer.body));
        if let Some(summary) = body.pointer_mut("/data/stats/summary").and_then(Value::as_object_mut) {
            summary.retain(|name, _| name != "execTime" && name != "queueTime");
        }
        json!({"head": head, "body": body})
    }
}

#[track_caller]
fn check_twins(twins: &[Twin; 2], tenants: &str, rows_are: &str) {
    let check = |more: &[(&str, &str)], statement: &str, parameters: &[(&str, &str)]| {
        let [plain, other] = twins.each_ref().map(|twin| {
            let headers = [("authorization", &*bearer(&twin.key)), ("x-scope-orgid", tenants)];
            twin.learned(&[&headers, more].concat(), statement, parameters)
        });
        assert_eq!(plain, other, "{statement} of {tenants} with {rows_are} rows");
        plain
    };
    for statement in REVEALING {
        assert_eq!(check(&[], statement, &[])["body"]["status"], "success", "{statement}");
    }
    for (statement, parameters) in OTHERS {
        check(&[], statement, parameters);
    }
    let limit = [("x-loki-query-limits", r#"{"maxQueryBytesRead": "1B"}"#)];
    let refusal = check(&limit, "SELECT count(*) FROM logs WHERE line LIKE '%zanzibar%'", &[]);
    assert!(refusal["head"][0].to_string().contains("400"), "{refusal}");

    let users = check(&[], "SELECT DISTINCT user FROM logs ORDER BY user", &[]);
    let wanted =
        if tenants == "shop" { json!([["ann"], ["bob"]]) } else { json!([["ann"], ["bob"], ["zoe"]]) };
    assert_eq!(users["body"]["data"]["rows"], wanted);
}

#[test]
fn hidden_streams_change_no_answer() {
    let start = hour_ago();
    let twins = [false, true].map(|has_hidden| Twin::start(start, has_hidden));
    check_twins(&twins, "shop", "fresh");
    for twin in &twins {
        assert_eq!(call(&twin.server.larch, ADMIN, "", "POST", "/flush/all", "").status, 204);
    }
    // Shows that the test can fail, and fills the caches with hidden rows.
    let admin = [("authorization", &*bearer(ADMIN)), ("x-scope-orgid", "shop")];
    for statement in REVEALING {
        let [plain, other] = twins.each_ref().map(|twin| {
            let answer = twin.ask(&admin, statement, &[]);
            (answer.status == 200).then(|| Table::of(statement, &answer))
        });
        assert_ne!(plain, other, "{statement}");
    }
    check_twins(&twins, "open|shop", "stored");

    let stranger = [("authorization", &*bearer(&twins[1].key)), ("x-scope-orgid", "bank")];
    check_error(&twins[1].ask(&stranger, REVEALING[0], &[]), 403, "bank");
}

#[test]
fn a_statement_reads_only_its_tenants() {
    let server = Server::start(SEVERAL_TENANTS);
    for (tenant, word) in [("acme", "ann"), ("globex", "bob"), ("secret", "zanzibar")] {
        server.push(tenant, &[stream(json!({"app": "shop"}), word, hour_ago())]);
    }
    let forged = [[hour_ago().to_string(), "user=eve __tenant_id__=acme".to_owned()]];
    server.push("globex", &[json!({"stream": {"app": "shop", "__tenant_id__": "acme"}, "values": forged})]);
    for pushdown in ["true", "false"] {
        let users = |tenants: &str, condition: &str| {
            let statement =
                format!("SELECT DISTINCT __tenant_id__, user FROM logs WHERE {condition} ORDER BY user");
            json!(Table::of(&statement, &server.ask(tenants, &statement, &[("pushdown", pushdown)])).rows)
        };
        assert_eq!(users("acme", "true"), json!([[null, "ann"]]));
        assert_eq!(users("nobody", "true"), json!([]));
        assert_eq!(
            users("acme|globex", "true"),
            json!([["acme", "ann"], ["globex", "bob"], ["globex", "eve"]])
        );
        assert_eq!(users("acme|globex", "__tenant_id__ = 'acme'"), json!([["acme", "ann"]]));
        assert_eq!(users("acme|globex", "__tenant_id__ = 'secret'"), json!([]));
        assert_eq!(users("acme|globex", "original___tenant_id__ = 'acme'"), json!([["globex", "eve"]]));
    }
}

#[test]
fn deleted_rows_and_internal_streams_are_not_read() {
    let server = Server::start("compactor: {retention_enabled: true}");
    let start = hour_ago();
    let push = |start| {
        let internal =
            ["__pattern__", "__aggregated_metric__"].map(|name| stream(json!({name: "shop"}), "zoe", start));
        server.push("acme", &internal);
        server.push("acme", &["ann", "bob"].map(|word| stream(json!({"app": "shop"}), word, start)));
    };
    push(start);
    server.flush();
    push(start + 100 * SECOND);
    let users =
        || json!(server.table("acme", "SELECT user, count(*) FROM logs GROUP BY user ORDER BY user").rows);
    assert_eq!(users(), json!([["ann", 200], ["bob", 200]]));

    let parameters = [("query", r#"{app="shop"} |= "bob""#), ("start", &(start / SECOND - 1).to_string())];
    let target = with_query("/loki/api/v1/delete", parameters);
    assert_eq!(server.larch.request("POST", &target, &[("x-scope-orgid", "acme")], "").status, 204);
    assert_eq!(users(), json!([["ann", 200]]));
    assert_eq!(server.table("acme", "SELECT count(*) FROM logs").rows, [[200]]);
    assert_eq!(server.table("acme", "SELECT line FROM logs WHERE trace = 'bob'").rows.len(), 0);
    let misspelled = server.table("acme", "SELECT max(bob_tok) FROM logs");
    assert!(!misspelled.warnings.concat().contains("bob_took"), "{misspelled:?}");
}

const OVERRIDES: &str = r#"
overrides:
  blocked: {blocked_queries: [{pattern: "(?i).*cross join.*", regex: true}]}
  labelled: {required_labels: [app]}
  short: {max_query_length: 2h}
  recent: {max_query_lookback: 2h}
  thrifty: {max_query_bytes_read: 25KB}
  narrow: {max_entries_limit_per_query: 10, max_query_series: 10}
"#;

#[test]
fn limits_of_the_tenant_apply() {
    let settings = format!("{SEVERAL_TENANTS}runtime_config: {{file: overrides.yaml}}");
    let server = Server::start_with(&settings, &[], &[("overrides.yaml", OVERRIDES)]);
    let starts = [hour_ago(), hour_ago() - 5 * 3600 * SECOND];
    for tenant in ["blocked", "labelled", "short", "recent", "thrifty", "narrow"] {
        server.push(tenant, &starts.map(|start| stream(json!({"app": "shop"}), "ann", start)));
    }
    server.flush();
    let count =
        |tenant, rest: &str| server.table(tenant, &format!("SELECT count(*) FROM {rest}")).rows[0][0].clone();
    let refused = |tenant, rest: &str, text| {
        check_error(&server.ask(tenant, &format!("SELECT count(*) FROM {rest}"), &[]), 400, text);
    };

    assert_eq!(count("blocked", "logs"), 200);
    refused("blocked", "logs a CROSS JOIN logs b", "blocked by policy");
    refused("blocked|narrow", "logs a CROSS JOIN logs b", "blocked by policy");

    assert_eq!(count("labelled", "logs WHERE app = 'shop'"), 200);
    assert_eq!(count("labelled", "logs WHERE app IN ('shop', 'cart')"), 200);
    for rest in ["logs", "logs WHERE app = 'shop' OR user = 'ann'", "logs a, logs b WHERE a.app = 'shop'"] {
        refused("labelled", rest, "required");
    }

    assert_eq!(count("short", "logs"), 100);
    let old = format!("logs WHERE timestamp >= '{}'", Timestamp::from_nanos(starts[1]));
    assert_eq!(count("short", &format!("{old} AND timestamp < now() - 5h")), 100);
    refused("short", &old, "time range exceeds the limit");
    assert_eq!(count("recent", &old), 100);

    // One scan reads about 16 KB.
    let scan = "SELECT line FROM logs WHERE line ~ 'p.id'";
    assert_eq!(count("thrifty", &format!("({scan})")), 200);
    refused("thrifty", &format!("({})", [scan; 4].join(" UNION ALL ")), "too many bytes");

    assert_eq!(server.table("narrow", "SELECT line FROM logs").rows.len(), 200);
    assert_eq!(server.table("narrow", "SELECT line, count(*) FROM logs GROUP BY line").rows.len(), 100);
}
