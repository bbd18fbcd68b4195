//! Label policies. Two servers differ only in hidden streams, and a restricted caller cannot tell them apart.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use larch_testkit::http::Client;
use larch_tests::{Socket, node};

use super::*;

const SETTINGS: &str = r#"
querier: {multi_tenant_queries_enabled: true, per_request_limits_enabled: true}
query_range: {cache_results: true, cache_instant_metric_results: true}
limits_config:
  usage_labels: [env]
  retention_stream: [{selector: '{app="secret"}', priority: 1, period: 1000h}]
"#;

const SECOND: i64 = 1_000_000_000;
const ALL: &str = r#"{app=~".+"}"#;
const RANGE: &str = "/loki/api/v1/query_range";

/// These routes return rows, or facts about them.
const ROUTES: [&str; 22] = [
    RANGE,
    "/loki/api/v1/query",
    "/loki/api/v1/labels",
    "/loki/api/v1/label",
    "/loki/api/v1/label/service_name/values",
    "/loki/api/v1/series",
    "/loki/api/v1/index/stats",
    "/loki/api/v1/index/volume",
    "/loki/api/v1/index/volume_range",
    "/loki/api/v1/index/shards",
    "/loki/api/v1/patterns",
    "/loki/api/v1/detected_labels",
    "/loki/api/v1/detected_fields",
    "/loki/api/v1/detected_field/user/values",
    "/larch/api/v1/fields",
    "/larch/api/v1/rows",
    "/larch/api/v1/context",
    "/larch/api/v1/usage",
    "/api/prom/query",
    "/api/prom/label",
    "/api/prom/label/env/values",
    "/api/prom/series",
];

/// Further queries for `query_range`. Only hidden lines have the word `zanzibar`.
const QUERIES: [&str; 9] = [
    r#"{app="shop"} |= "zanzibar""#,
    r#"{app="shop"} | logfmt | user="zanzibar""#,
    r#"{app="shop"} | trace="zanzibar""#,
    r#"{env="prod"}"#,
    r#"{service_name=~".+"} |= "order""#,
    r#"sum by (env) (count_over_time({app=~".+"}[5m]))"#,
    r#"sum by (user) (count_over_time({app=~".+"} | logfmt [5m]))"#,
    r#"bytes_over_time({app="shop"} |= "zanzibar" [5m])"#,
    r#"absent_over_time({env="prod"}[5m])"#,
];

/// A server with a key that cannot see `{env="prod"}` of the tenant `shop`.
struct Twin<'s> {
    larch: &'s ServerProcess,
    key: String,
    reader: Reader,
}

/// Reads the rows of a server from any thread.
#[derive(Clone, Copy)]
struct Reader {
    address: SocketAddr,
    /// Time of the first row. It is old enough for the caches.
    start: i64,
}

/// Fills two servers. Only the second gets hidden streams.
fn fill<'s>(servers: [&'s ServerProcess; 2]) -> [Twin<'s>; 2] {
    let start = (now().nanos() / (3600 * SECOND) - 3) * 3600 * SECOND;
    let stream = |labels: Value, word: &str| {
        let row = |number: i64| {
            let line =
                format!("level=info msg=\"order {number} was paid\" user={word} {word}_took={number}ms");
            json!([(start + number * SECOND).to_string(), line, {"trace": word}])
        };
        json!({"stream": labels, "values": Vec::from_iter((0..300).map(row))})
    };
    let visible =
        [stream(json!({"app": "shop", "env": "dev"}), "ann"), stream(json!({"app": "cart"}), "bob")];
    let hidden = [
        json!({"app": "shop", "env": "prod"}),
        json!({"app": "secret", "env": "prod", "customer": "big"}),
        json!({"app": "shop", "service_name": "alert-history"}),
        json!({"app": "shop", "__pattern__": "shop"}),
    ];
    let push = |larch, tenant, streams: &[Value]| {
        check(&call(larch, ADMIN, tenant, "POST", PUSH, &json!({"streams": streams}).to_string()), 204, "");
    };
    push(servers[1], "shop", &hidden.map(|labels| stream(labels, "zanzibar")));
    servers.map(|larch| {
        push(larch, "shop", &visible);
        push(larch, "open", &[stream(json!({"app": "bank", "env": "prod"}), "zoe")]);
        let grants = json!([
            {"tenants": ["shop"], "roles": ["read"], "selectors": [r#"{env!="prod"}"#]},
            {"tenants": ["open"], "roles": ["read"]},
        ]);
        Twin {
            larch,
            key: create_key_from(larch, &json!({"grants": grants})),
            reader: Reader { address: larch.address(), start },
        }
    })
}

impl Reader {
    fn target(self, path: &str, query: &str, more: &[(&str, &str)]) -> String {
        let [start, end] = [self.start, self.start + 300 * SECOND].map(|nanos| nanos.to_string());
        let parameters = [
            ("query", query),
            ("match[]", query),
            ("start", &start),
            ("end", &end),
            ("time", &end),
            ("step", "60"),
            ("targetBytesPerShard", "1GB"),
            ("explain", "true"),
        ];
        with_query(path, parameters.into_iter().chain(more.iter().copied()))
    }

    /// The answers to all reads, by request.
    fn answers(self, key: &str, tenants: &str) -> BTreeMap<String, Value> {
        let authorization = bearer(key);
        let limit = ("x-loki-query-limits", r#"{"maxQueryBytesRead": "1B"}"#);
        let headers = [("authorization", &*authorization), ("x-scope-orgid", tenants), limit];
        let get = |target: &str| Client::new(self.address).get(target, &headers[..2]).expect("an answer");
        let page = parse(&get(&self.target("/larch/api/v1/rows", r#"{env="dev"}"#, &[("limit", "50")])));
        let more = [("cursor", page["data"]["next"].as_str().expect("a cursor")), ("streams", "all")];
        let mut answers = BTreeMap::new();
        for path in ROUTES.into_iter().filter(|path| tenants == "shop" || !path.ends_with("/usage")) {
            let answer = get(&self.target(path, ALL, &more));
            let is_refused = path.ends_with("/usage") && key != ADMIN;
            check(&answer, if is_refused { 403 } else { 200 }, "");
            answers.insert(path.to_owned(), comparable(&answer));
        }
        for query in QUERIES {
            let answer = get(&self.target(RANGE, query, &[]));
            check(&answer, 200, "");
            answers.insert(query.to_owned(), comparable(&answer));
        }
        let refusal = Client::new(self.address).get(&self.target(RANGE, QUERIES[0], &[]), &headers);
        answers.insert("a limit".to_owned(), comparable(&refusal.expect("an answer")));
        answers
    }
}

impl Twin<'_> {
    /// The last rows before a tail, and the first live one.
    fn tail(&self, path: &str, has_hidden: bool) -> Vec<Value> {
        let authorization = bearer(&self.key);
        let headers = [("authorization", &*authorization), ("x-scope-orgid", "shop")];
        let mut tail =
            Socket::open(self.larch.address(), &self.reader.target(path, ALL, &[("limit", "6")]), &headers);
        let mut rows = tail.rows(6);
        for env in if has_hidden { &["prod", "dev"][..] } else { &["dev"] } {
            let values = [[(self.reader.start + 400 * SECOND).to_string(), path.to_owned()]];
            let push = json!({"streams": [{"stream": {"app": "shop", "env": env}, "values": values}]});
            check(&call(self.larch, ADMIN, "shop", "POST", PUSH, &push.to_string()), 204, "");
        }
        rows.extend(tail.rows(1));
        tail.close();
        rows
    }

    fn wait_for_metric(&self, name: &str) {
        self.larch.request_until("/metrics", &[("authorization", &bearer(ADMIN))], |answer| {
            answer.body.lines().any(|line| line.starts_with(name) && !line.ends_with(" 0"))
        });
    }
}

/// An answer without timings, and without cursors, which have the time of a push.
fn comparable(answer: &HttpResponse) -> Value {
    fn clear(value: &mut Value) {
        const TIMES: [&str; 6] = ["execTime", "queueTime", "nanoseconds", "since", "cursor", "next"];
        match value {
            Value::Array(values) => {
                // A query has no estimate if an earlier one is less than a minute old.
                values.retain(|piece| piece["question"] != "estimate");
                values.iter_mut().for_each(clear);
            }
            Value::Object(members) => {
                members.retain(|name, _| !TIMES.contains(&name.as_str()));
                members.values_mut().for_each(clear);
            }
            _ => {}
        }
    }
    let mut body = serde_json::from_str(&answer.body).unwrap_or_else(|_| json!(answer.body));
    clear(&mut body);
    json!([answer.status, body])
}

/// Also checks that the test can fail: an unrestricted caller sees a difference in each route.
#[track_caller]
fn check_twins(twins: &[Twin<'_>; 2], rows_are: &str) {
    for tenants in ["shop", "open|shop"] {
        // The unrestricted requests run at the same time, so that they could share pieces and cached results.
        let [(plain, all_plain), (other, all_other)] = twins.each_ref().map(|twin| {
            let reader = twin.reader;
            std::thread::scope(|scope| {
                let all = scope.spawn(move || reader.answers(ADMIN, tenants));
                (reader.answers(&twin.key, tenants), all.join().expect("answers"))
            })
        });
        for (request, answer) in &plain {
            assert_eq!(answer, &other[request], "{request} of {tenants} with {rows_are} rows");
            let results = |answers: &BTreeMap<String, Value>| {
                let mut answer = answers[request].clone();
                if let Some(data) = answer.pointer_mut("/1/data").and_then(Value::as_object_mut) {
                    data.retain(|name, _| name != "stats" && name != "explain");
                }
                answer
            };
            // The tenant `open` has a stream with `env="prod"` on both servers.
            if tenants == "shop" {
                assert_ne!(results(&all_plain), results(&all_other), "{request} with {rows_are} rows");
            }
        }
        let rows = plain[RANGE].to_string();
        assert!(
            rows.contains("ann") && rows.contains("bob") && rows.contains("zoe") == (tenants != "shop"),
            "{rows}"
        );
    }
}

fn flush(larch: &ServerProcess) {
    check(&call(larch, ADMIN, "", "POST", "/flush/all", ""), 204, "");
}

fn check_tails(twins: &[Twin<'_>; 2]) {
    for path in ["/loki/api/v1/tail", "/api/prom/tail"] {
        assert_eq!(twins[0].tail(path, false), twins[1].tail(path, true), "{path}");
    }
}

#[test]
fn hidden_streams_change_no_answer() {
    let servers = [(); 2].map(|()| Guarded::start(SETTINGS, ""));
    let twins = fill(servers.each_ref().map(|server| &server.larch));
    check_twins(&twins, "fresh");
    twins.iter().for_each(|twin| flush(twin.larch));
    check_twins(&twins, "stored");
    check_twins(&twins, "cached");
    twins[1].wait_for_metric("loki_cache_hits{name=\"frontend.embedded-cache\"");
    check_tails(&twins);

    for path in ["/loki/api/v1/drilldown-limits", "/config/tenant/v1/limits"] {
        check(&call(twins[1].larch, ADMIN, "shop", "GET", path, ""), 200, "secret");
        let limits = call(twins[1].larch, &twins[1].key, "shop", "GET", path, "");
        check(&limits, 200, "retention_period");
        assert!(!limits.body.contains("secret"), "{limits:?}");
    }
}

#[test]
fn hidden_streams_in_sealed_chunks_change_no_answer() {
    let flags =
        ["-access.file=access.yaml", "-ingester.sealing.min-size=1B", "-ingester.sealing.cpu-share=1"];
    let folders = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let servers = folders.each_ref().map(|folder| {
        std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
        start_in(folder.path(), "larch", SETTINGS, &flags)
    });
    let twins = fill(servers.each_ref());
    // Reads make an ingester seal its rows.
    check_twins(&twins, "partly sealed");
    twins.iter().for_each(|twin| twin.wait_for_metric("larch_ingester_seals_total "));
    check_twins(&twins, "sealed");
    check_tails(&twins);
}

#[test]
fn hidden_streams_change_no_forwarded_answer() {
    let nodes = [node("all", "larch", "a"), node("distributor", "larch-distributor", "a")];
    let clusters = [(); 2].map(|()| start_cluster(&nodes, SETTINGS, ""));
    let twins = fill(clusters.each_ref().map(|cluster| cluster.node("distributor")));
    check_twins(&twins, "fresh");
    clusters.iter().for_each(|cluster| flush(cluster.node("all")));
    check_twins(&twins, "stored");
    check_tails(&twins);
}

fn push_both(larch: &ServerProcess, tenant: &str) {
    for env in ["dev", "prod"] {
        check(
            &push_line(larch, ADMIN, tenant, json!({"app": "shop", "env": env}), &format!("from {env}")),
            204,
            "",
        );
    }
}

#[track_caller]
fn check_only_dev(answer: &HttpResponse) {
    check(answer, 200, "from dev");
    assert!(!answer.body.contains("from prod"), "{answer:?}");
}

/// Grafana Enterprise Metrics had this flaw: CVE-2022-44643.
#[test]
fn a_grant_for_all_tenants_keeps_its_selectors() {
    let Guarded { larch, folder: _folder } = Guarded::start(SETTINGS, "");
    let roles = ["read", "write"];
    let key = create_key(&larch, json!({"tenants": ["*"], "roles": roles, "selectors": [r#"{env="dev"}"#]}));
    ["a", "b"].into_iter().for_each(|tenant| push_both(&larch, tenant));
    for tenants in ["a", "b", "a|b"] {
        check_only_dev(&query(&larch, &key, tenants, ALL));
    }
    check(&push_line(&larch, &key, "new", json!({"env": "dev"}), "line"), 204, "");
    check(&push_line(&larch, &key, "new", json!({"env": "prod"}), "line"), 403, "outside the selectors");
}

/// vmauth had this flaw with the filters that it adds to a URL.
#[test]
fn form_parameters_cannot_override_a_policy() {
    let Guarded { larch, folder: _folder } = Guarded::start(SETTINGS, "");
    let key =
        create_key(&larch, json!({"tenants": ["shop"], "roles": ["read"], "selectors": [r#"{env="dev"}"#]}));
    push_both(&larch, "shop");
    let wide = r#"shop:{app="shop"}"#;
    let narrow = r#"shop:{env="dev"}"#;
    let names = ["X-Prom-Label-Policy", "x-prom-label-policy", "policy", "extra_filters", "X-Scope-OrgID"];
    let target = with_query(RANGE, names.map(|name| (name, wide)).into_iter().chain([("query", ALL)]));
    let (_, form) = target.split_once('?').expect("parameters");
    let send = |key: &str, policy: Option<&str>| {
        let authorization = bearer(key);
        let mut headers = vec![
            ("authorization", &*authorization),
            ("x-scope-orgid", "shop"),
            ("content-type", "application/x-www-form-urlencoded"),
        ];
        headers.extend(policy.map(|policy| ("x-prom-label-policy", policy)));
        larch.request("POST", &target, &headers, form)
    };
    check(&send(ADMIN, None), 200, "from prod");
    check_only_dev(&send(ADMIN, Some(narrow)));
    check_only_dev(&send(&key, None));
    check_only_dev(&send(&key, Some(wide)));
    check(&send(&key, Some("shop")), 400, "X-Prom-Label-Policy");
}

#[test]
fn credentials_are_never_logged() {
    let names = ["authorization", "cookie", "proxy-authorization", "x-larch-identity", "x-grafana-user"];
    let settings =
        format!("frontend: {{log_queries_longer_than: -1s, log_query_request_headers: {names:?}}}");
    let folder = tempfile::tempdir().expect("a folder");
    let flags = [
        "-server.log-request-headers=true",
        "-server.log-request-at-info-level-enabled=true",
        "-server.log-request-exclude-headers-list=accept",
    ];
    let larch = start_in(folder.path(), "larch", &settings, &flags);
    let mut headers =
        Vec::from(names.map(|name| (name, if name == "x-grafana-user" { "ann" } else { "sesame" })));
    headers.push(("x-scope-orgid", "shop"));
    check(&larch.request("GET", &with_query(RANGE, [("query", ALL)]), &headers, ""), 200, "");
    let log = larch.stop().1.join("\n");
    assert!(log.contains("x-grafana-user=ann") && log.contains("x-grafana-user: ann"), "{log}");
    assert!(!log.contains("sesame"), "{log}");
}
