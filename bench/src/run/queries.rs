//! The queries of both workloads. Those of `fleet` are the ones that Grafana's Explore and Logs Drilldown send.

use super::query::Filter::{AtLeast, Equal, IgnoringCase, Present, Text, TextsAndDigit};
use super::query::{Kind, Query, Selector};
use super::row::Row;
use crate::bodies::DAY_SECONDS;

/// Queries of the dashboard.
pub(super) const PANELS: [&str; 4] =
    ["volume by level", "json: errors by route", "json: p99 by route", "metadata: by route"];

/// Queries that run cold, besides the needles. Each needs a restart, so all would take minutes.
pub(super) const COLD: [&str; 6] = [
    "newest 1000",
    "volume by level",
    "json: errors by route",
    "services by volume",
    "count all by job",
    "count a substring",
];

/// Queries that do not count for the geometric mean. The peer answers them with its query for `services by volume`,
/// which would then count three times.
pub(super) const OUTSIDE_MEAN: [&str; 2] = ["volume of services over time", "index stats"];

const CLUSTER: Selector = selector(r#"{cluster="prod"}"#, "cluster", &["prod"]);
const SERVICES: Selector = selector(r#"{service_name=~".+"}"#, "service_name", &[]);
const SHOP: Selector = selector(r#"{namespace="shop"}"#, "namespace", &["shop"]);
const INGRESS: Selector = selector(r#"{namespace="ingress"}"#, "namespace", &["ingress"]);
const OTEL: Selector = selector(r#"{namespace="otel"}"#, "namespace", &["otel"]);
const PLATFORM: Selector = selector(r#"{namespace="platform"}"#, "namespace", &["platform"]);
const BILLING: Selector = selector(r#"{namespace="billing"}"#, "namespace", &["billing"]);
const SHOP_0: Selector = selector(r#"{service_name="shop-0"}"#, "service_name", &["shop-0"]);
const BILLING_0: Selector = selector(r#"{service_name="billing-0"}"#, "service_name", &["billing-0"]);

const ENVS: Selector = selector(r#"{env=~".+"}"#, "env", &[]);
const PROD: Selector = selector(r#"{env="prod"}"#, "env", &["prod"]);
const APPS: Selector = selector(r#"{app=~".+"}"#, "app", &[]);
const JOBS: Selector = selector(r#"{job=~".+"}"#, "job", &[]);
const LOGINS: Selector = selector(r#"{job=~"openssh|linux"}"#, "job", &["openssh", "linux"]);
const APACHE: Selector = selector(r#"{job="apache"}"#, "job", &["apache"]);
const CHECKOUT: Selector = selector(r#"{app="checkout"}"#, "app", &["checkout"]);
const ONE_POD: Selector = selector(r#"{app="checkout", pod="checkout-3"}"#, "pod", &["checkout-3"]);

const fn selector(text: &'static str, label: &'static str, values: &'static [&'static str]) -> Selector {
    Selector { text, label, values }
}

/// Takes the needles from `rows`. Returns `None` if they lack one.
pub(super) fn of_fleet(rows: &[Row]) -> Option<Vec<Query>> {
    let rare = |namespace: &str| {
        let mut rows = rows.iter().filter(|row| row.get("namespace") == Some(namespace));
        rows.find_map(|row| row.rare_value.clone())
    };
    let address = rare("ingress")?;
    let email = rare("shop")?;
    let trace = first_value(rows, "trace_id")?;
    let uuid = first_value(rows, "request_id")?;
    let logs = |name: &str, selector: Selector, logql: &str, logsql: &str| {
        Query::new(name, Kind::Logs(1000), selector, logql, logsql)
    };
    let mut queries = vec![
        logs("newest 1000", SHOP, "$", "$"),
        logs("newest 1000, json", SHOP, "$ | json", "$"),
        logs("newest 1000 errors", SHOP, r#"$ | detected_level="error""#, "$ level:=error")
            .keeping(Equal("detected_level", "error".to_owned())),
        logs("newest 1000 by field", SHOP, "$ | json | http_status >= 500", "$ http.status:>=500")
            .keeping(AtLeast("http_status", 500.0)),
    ];
    for (name, selector, logql, logsql, field, value) in [
        ("needle: trace in metadata", CLUSTER, "$ | trace_id=", "$ trace_id:=", Some("trace_id"), &trace),
        ("needle: uuid", CLUSTER, "$ |= ", "$ request_id:", None, &uuid),
        ("needle: uuid by json", SHOP, "$ | json | request_id=", "$ request_id:=", Some("request_id"), &uuid),
        ("needle: address", CLUSTER, "$ |= ", "$ ", None, &address),
        (
            "needle: email by json",
            SHOP,
            "$ | json | user_email=",
            "$ user.email:=",
            Some("user_email"),
            &email,
        ),
    ] {
        let filter = field.map_or_else(|| Text(value.clone()), |field| Equal(field, value.clone()));
        let query = logs(name, selector, &format!("{logql}{value:?}"), &format!("{logsql}{value:?}"));
        queries.push(query.keeping(filter));
    }
    queries.extend(fleet_metrics());
    queries.extend(fleet_overviews());
    Some(queries)
}

fn fleet_metrics() -> Vec<Query> {
    let levels = ["detected_level", "level"];
    let p99 = r#"quantile_over_time(0.99, $ | json | http_route!="" | unwrap http_duration_ms [1h]) by (http_route)"#;
    let peer_p99 = "$ http.route:* | stats by (_time:1h, http.route) quantile(0.99, http.duration_ms) n";
    let slow = "$ | unpack_logfmt fields (caller, duration) | filter duration:>100ms";
    let status = r#"$ | pattern `<_> HTTP/1.1" <status> <_>`"#;
    let peer_status = r#"$ | extract `HTTP/1.1" <status> `"#;
    let method = r#"$ | regexp `"(?P<method>[A-Z]+) /`"#;
    let peer_method = r#"$ | extract_regexp `"(?P<method>[A-Z]+) /`"#;
    let refusals = "$ | http_response_status_code >= 400";
    let peer_refusals = "$ http_response_status_code:>=400";
    let errors = "$ | json | http_status >= 500";
    let peer_errors = "$ http.status:>=500";
    let exceptions = r#"$ |= "IllegalStateException""#;
    let peer_exceptions = "$ IllegalStateException";
    let words = r#"$ |~ "(?i)timeout|refused""#;
    let peer_words = "$ (i(timeout) or i(refused) or error:i(timeout) or error:i(refused))";
    vec![
        // Without a parser, no row has the label `level`.
        count("volume by level", CLUSTER, "$ | drop __error__", &levels, "$", "level")
            .grouped_by(&["detected_level"]),
        count("volume by level, json", SHOP, "$ | json | drop __error__", &levels, "$", "level"),
        breakdown("drilldown: one field", SHOP, "user_plan", "user.plan"),
        count("json: errors by route", SHOP, errors, &["http_route"], peer_errors, "http.route")
            .keeping(AtLeast("http_status", 500.0)),
        Query::new("json: p99 by route", Kind::P99("http_duration_ms"), SHOP, p99, peer_p99)
            .keeping(Present("http_route"))
            .grouped_by(&["http_route"]),
        count("metadata: by route", OTEL, refusals, &["http_route"], peer_refusals, "http_route")
            .keeping(AtLeast("http_response_status_code", 400.0)),
        count(
            "logfmt: slow by caller",
            PLATFORM,
            "$ | logfmt | duration > 100ms",
            &["caller"],
            slow,
            "caller",
        )
        .keeping(AtLeast("duration_ns", 100_000_001.0)),
        count("pattern: by status", INGRESS, status, &["status"], peer_status, "status"),
        count("regexp: by method", INGRESS, method, &["method"], peer_method, "method"),
        count("text: exceptions", BILLING, exceptions, &["service_name"], peer_exceptions, "service_name")
            .keeping(Text("IllegalStateException".to_owned())),
        count("text: two words, no case", CLUSTER, words, &["namespace"], peer_words, "namespace")
            .keeping(IgnoringCase(&["timeout", "refused"])),
    ]
}

fn fleet_overviews() -> Vec<Query> {
    // The peer has no volumes. Its closest query counts rows.
    let volume = |name: &str, kind: Kind| {
        let logsql = format!("{} | stats by (service_name) count() n", CLUSTER.text);
        Query::new(name, kind, SERVICES, "$", &logsql).grouped_by(&["service_name"])
    };
    vec![
        volume("services by volume", Kind::Volume),
        volume("volume of services over time", Kind::VolumeRange),
        volume("index stats", Kind::Stats),
        Query::new("values of a label", Kind::Pods, CLUSTER, "$", "$ | uniq by (pod)"),
        Query::new("detected fields", Kind::DetectedFields, SHOP_0, "$", "$ | field_names"),
        Query::new("patterns", Kind::Patterns, BILLING_0, "$", "$ | collapse_nums | top 300 by (_msg)"),
    ]
}

/// Drilldown's page of fields: one query for each field of a service. Fields with unique values are left out.
pub(super) fn of_burst() -> Vec<Query> {
    let mut queries = Vec::new();
    for field in [
        "level",
        "caller",
        "msg",
        "attempt",
        "http_method",
        "http_route",
        "http_status",
        "user_plan",
        "error",
    ] {
        let peer_field = if field == "msg" { "_msg".to_owned() } else { field.replace('_', ".") };
        queries.push(breakdown(field, SHOP_0, field, &peer_field));
    }
    queries
}

/// Takes the needle from `rows`. Returns `None` if they have no trace id.
pub(super) fn of_dense(rows: &[Row]) -> Option<Vec<Query>> {
    let trace = first_value(rows, "trace_id")?;
    let logs = |name: &str, selector: Selector, text: &str, logsql: &str| {
        let logql = if text.is_empty() { "$".to_owned() } else { format!("$ |= {text:?}") };
        Query::new(name, Kind::Logs(100), selector, &logql, logsql).keeping(Text(text.to_owned()))
    };
    let absent = "zzqqxx-not-there";
    let newest = "| sort by (_time) desc | limit 100";
    let all = "sum by (job) (count_over_time($[5m]))";
    let all =
        Query::new("count all by job", Kind::Count, JOBS, all, "$ | stats by (_time:5m, job) count() n");
    let error = r#"$ |= "error""#;
    let peer_error = r#"$ (_msg:"error" or level:"error")"#;
    let any_case = r#"$ |~ "(?i)error""#;
    let peer_any_case = r#"$ (_msg:i("error") or level:i("error"))"#;
    let regex = r#"$ |~ "Failed password.*from \\d+""#;
    let peer_regex = r#"$ ~"Failed password.*from [0-9]+""#;
    let p99 = "quantile_over_time(0.99, $ | json | unwrap duration_ms [1h]) by (app)";
    let peer_p99 = "$ | stats by (_time:1h, app) quantile(0.99, duration_ms) n";
    let top = "topk(10, sum by (user_id) (count_over_time($ | json | keep user_id [24h])))";
    let peer_top = "$ | stats by (user_id) count() n | sort by (n) desc | limit 10";
    let top = Query::new("json, top users", Kind::TopTen, CHECKOUT, top, peer_top);
    let pattern = r#"$ | pattern "[<_>] [<lvl>] <_>""#;
    let peer_pattern = r#"$ | extract "] [<lvl>]""#;
    Some(vec![
        logs("needle: one trace id", ENVS, &trace, &format!("$ trace_id:{trace:?}")),
        logs("needle: absent", ENVS, absent, &format!("$ (_msg:{absent:?} or trace_id:{absent:?})")),
        logs("newest 100 of a stream", ONE_POD, "", &format!("$ {newest}")),
        logs(
            "newest 100 with a filter",
            APPS,
            "upstream timeout",
            &format!(r#"$ msg:"upstream timeout" {newest}"#),
        ),
        Query { step: 300, ..all.grouped_by(&["job"]) },
        count("count a substring", PROD, error, &[], peer_error, "").keeping(Text("error".to_owned())),
        count("count a substring, no case", PROD, any_case, &[], peer_any_case, "")
            .keeping(IgnoringCase(&["error"])),
        count("count a regex", LOGINS, regex, &[], peer_regex, "")
            .keeping(TextsAndDigit("Failed password", "from ")),
        count(
            "json, filter, by status",
            APPS,
            "$ | json | status >= 400",
            &["status"],
            "$ status:>=400",
            "status",
        )
        .keeping(AtLeast("status", 400.0)),
        Query::new("json, quantile", Kind::P99("duration_ms"), APPS, p99, peer_p99)
            .keeping(Present("duration_ms"))
            .grouped_by(&["app"]),
        Query { step: DAY_SECONDS, ..top.grouped_by(&["user_id"]) },
        count("pattern, by level", APACHE, pattern, &["lvl"], peer_pattern, "lvl"),
    ])
}

/// Counts the rows of a log query for each hour.
fn count(
    name: &str,
    selector: Selector,
    logs: &str,
    by: &[&'static str],
    peer_logs: &str,
    peer_by: &str,
) -> Query {
    let (grouping, peer_grouping) = match by {
        [] => (String::new(), String::new()),
        _ => (format!(" by ({}) ", by.join(", ")), format!(", {peer_by}")),
    };
    let logql = format!("sum{grouping}(count_over_time({logs} [1h]))");
    let logsql = format!("{peer_logs} | stats by (_time:1h{peer_grouping}) count() n");
    Query::new(name, Kind::Count, selector, &logql, &logsql).grouped_by(by)
}

/// Counts the values of a field, as Drilldown does.
fn breakdown(name: &str, selector: Selector, field: &'static str, peer_field: &str) -> Query {
    let logs = format!(r#"$ | json | logfmt | drop __error__, __error_details__ | {field}!="""#);
    count(name, selector, &logs, &[field], &format!("$ {peer_field}:*"), peer_field).keeping(Present(field))
}

fn first_value(rows: &[Row], name: &str) -> Option<String> {
    rows.iter().find_map(|row| row.get(name)).map(str::to_owned)
}
