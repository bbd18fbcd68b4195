//! Queries that need much time or memory for a single row, and queries whose client is gone.

use std::io::{ErrorKind, Write};
use std::net::TcpStream;

use larch_testkit::http::{Client, DEADLINE, HttpResponse, open, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{Socket, TailEvent, now, push_lines, push_streams};
use larch_types::Span;
use serde_json::{Value, json};

use super::withstand;

const RANGE: &str = "/loki/api/v1/query_range";

/// Takes 0.1 s for each line.
const SLOW_QUERY: &str = r#"{app="a"} | line_format "{{range 999999}}{{end}}" |= "never""#;

/// Multiplying by this number gives bits without a pattern.
const MIXER: u64 = 0x9e37_79b9_7f4a_7c15;

fn run_query(larch: &ServerProcess, path: &str, query: &str) -> HttpResponse {
    let target = with_query(path, [("query", query), ("limit", "1000")]);
    Client::new(larch.address()).get(&target, &[("x-scope-orgid", "large")]).expect(query)
}

#[test]
fn regexes_with_many_groups() {
    withstand("regexes with many groups", None, |larch, _| {
        push_lines(larch, Some("large"), [format!("text={}", "x".repeat(2_000))]);
        let groups = "(.?)".repeat(4_000);
        let named: String = (0..1_000).map(|n| format!("(?P<g{n}>.?)")).collect();
        let counted = |stages: &str| format!(r#"count_over_time({{app="a"}} {stages} [5m])"#);
        for query in [
            format!(r#"{{app="a"}} |~ "{groups}""#),
            format!(r#"{{app="a"}} | logfmt | text =~ "{groups}""#),
            format!(r#"{{app="a"}} | regexp "{named}""#),
            format!(r#"{{app="a"}} | line_format `{{{{ regexReplaceAll "{groups}" .text "y" }}}}`"#),
            format!(r#"label_replace({}, "x", "$1", "text", "{groups}")"#, counted("| logfmt")),
        ] {
            let answer = run_query(larch, RANGE, &query);
            assert!(matches!(answer.status, 200 | 400), "{}", answer.body);
        }
    });
}

/// `json` joins the names of nested fields: here one line of 215 KB has 900 MB of names.
#[test]
fn long_nested_names() {
    withstand("long nested names", None, |larch, scale| {
        let members: Vec<String> = (0..9_000).map(|n| format!(r#""b{n}":{n}"#)).collect();
        let line = format!(r#"{{"{}":{{{}}}}}"#, "k".repeat(100_000), members.join(","));
        push_lines(larch, Some("large"), vec![line; scale.pick(2, 20)]);
        for (path, query) in [
            ("/loki/api/v1/detected_fields", r#"{app="a"}"#),
            ("/loki/api/v1/detected_field/b1/values", r#"{app="a"}"#),
            ("/larch/api/v1/fields", r#"{app="a"}"#),
            (RANGE, r#"{app="a"} | json"#),
            (RANGE, r#"count_over_time({app="a"} | json [5m])"#),
            (RANGE, r#"sum by (b1) (count_over_time({app="a"} | json | __error__="" [5m]))"#),
        ] {
            let answer = run_query(larch, path, query);
            assert!(matches!(answer.status, 200 | 400), "{path} {query}: {}", answer.body);
        }
    });
}

/// A few hundred bytes of operators add megabytes of labels to each series.
#[test]
fn operators_that_copy_labels() {
    withstand("operators that copy labels", None, |larch, scale| {
        let stream = |n: usize| {
            let labels = json!({"app": "a", "n": n.to_string(), "v": "x".repeat(2_000)});
            json!({"stream": labels, "values": [[now().minus(Span::from_secs(5)).nanos().to_string(), "line"]]})
        };
        let streams: Vec<Value> = (0..scale.pick(80, 490)).map(stream).collect();
        push_streams(larch, Some("large"), &streams);
        let range = r#"count_over_time({app="a"}[1h])"#;
        let with_copies = |inner: String| {
            let copies = "$1".repeat(500);
            (0..4)
                .fold(inner, |inner, n| format!(r#"label_replace({inner}, "l{n}", "{copies}", "v", "(.*)")"#))
        };
        let one = with_copies(format!(r#"label_replace(vector(1), "v", "{}", "v", "")"#, "x".repeat(2_000)));
        for query in
            [format!("{range} * on() group_left(l0, l1, l2, l3) {one}"), with_copies(range.to_owned())]
        {
            let answer = run_query(larch, "/loki/api/v1/query", &format!("count({query})"));
            let is_refused = matches!(answer.status, 400 | 429) && answer.body.contains("more memory");
            assert!(is_refused, "{:.200}", answer.body);
        }
    });
}

/// A single call of a function, or a single stage, took hours or gigabytes for one row.
#[test]
fn expensive_calls_in_templates() {
    withstand("expensive calls in templates", None, |larch, scale| {
        push_lines(larch, Some("large"), ["line"]);
        let copies = scale.pick(30, 1_000);
        let renames: String = (0..copies).map(|n| format!(", a{}=a{n}", n + 1)).collect();
        let slices = "{{$b := slice $a 0}}".repeat(copies);
        let list = r#"{{$a := fromJson (printf "[%q]" (repeat 4000000 "a"))}}"#;
        for (stage, want) in [
            (r#"line_format `{{count (repeat 4000000 ".") "x"}}`"#.to_owned(), "regex is longer than"),
            (
                r#"line_format `{{count "(?:[ab]?){999}c" (repeat 4000000 "a")}}`"#.to_owned(),
                "too many steps",
            ),
            (
                r#"line_format `{{trimAll (print (repeat 3000000 "b") "a") (repeat 4000000 "a")}}done`"#
                    .to_owned(),
                r#""done""#,
            ),
            (format!("line_format `{list}{slices}`"), "too many steps"),
            (format!(r#"label_format a0=`{{{{repeat 4000000 "a"}}}}`{renames}"#), "(limit: 64"),
        ] {
            let answer = run_query(larch, RANGE, &format!(r#"{{app="a"}} | {stage}"#));
            assert!(answer.body.contains(want), "{stage:.80}: {:.300}", answer.body);
        }
    });
}

/// Clients send expensive queries and disconnect.
#[test]
fn abandoned_queries() {
    withstand("abandoned queries", None, |larch, scale| {
        push_lines(larch, Some("large"), (0..scale.pick(2_000, 50_000)).map(|n| format!("n={n}")));
        let queries = [
            r#"{app="a"} | line_format "{{repeat 4000000 \"a\"}}""#,
            r#"count_over_time({app="a"} | label_format x="{{repeat 4000000 \"a\"}}" | x=~"(a|b)*c" [5m])"#,
        ];
        let cpu_before = cpu_seconds(&larch.get("/metrics"));
        let mut clients = Vec::new();
        for number in 0..scale.pick(40, 472) {
            clients.push(send_query(larch, "large", queries[number % 2], number));
        }
        // A query whose client disconnects at once never starts, so there would be nothing to cancel.
        larch.get_until("/metrics", |metrics| cpu_seconds(metrics) >= cpu_before + 1.0);
        drop(clients);
        // The neighbor may have a running query.
        let idle = ["loki_querier_worker_inflight_queries 0", "loki_querier_worker_inflight_queries 1"];
        larch.get_until("/metrics", |answer| answer.body.lines().any(|line| idle.contains(&line)));
    });
}

/// Queries with different numbers do not share a response.
fn send_query(larch: &ServerProcess, tenant: &str, query: &str, number: usize) -> TcpStream {
    let target = with_query(RANGE, [("query", query), ("limit", &(100 + number).to_string())]);
    let mut connection = open(larch.address(), DEADLINE).expect("a connection");
    let request = format!("GET {target} HTTP/1.1\r\nhost: x\r\nx-scope-orgid: {tenant}\r\n\r\n");
    connection.write_all(request.as_bytes()).expect("send a query");
    connection
}

/// Slow queries hold all slots of the querier before a tenant sends its first query. Several tenants do it, because one
/// leaves slots free while the neighbor is active.
#[test]
fn slow_queries() {
    withstand("slow queries", None, |larch, scale| {
        let lines: Vec<String> = (0..10_000).map(|n| format!("n={n}")).collect();
        let tenants: Vec<String> = (0..scale.pick(2, 8)).map(|number| format!("t{number}")).collect();
        tenants.iter().for_each(|tenant| push_lines(larch, Some(tenant), &lines));
        push_lines(larch, Some("quiet"), &lines[..1]);
        let clients: Vec<TcpStream> = (0..4 * tenants.len())
            .map(|n| send_query(larch, &tenants[n % tenants.len()], SLOW_QUERY, n))
            .collect();
        larch.get_until("/metrics", |metrics| value(metrics, "loki_querier_worker_inflight_queries") >= 4.0);
        let mut client = larch.client().with_timeout(scale.max_latency());
        let answer =
            client.get(&with_query(RANGE, [("query", r#"{app="a"}"#)]), &[("x-scope-orgid", "quiet")]);
        assert_eq!(answer.expect("an answer in time").status, 200);
        drop(clients);
    });
}

/// Tails read the lines from before them outside of the queue.
#[test]
fn slow_tails() {
    withstand("slow tails", None, |larch, scale| {
        push_lines(larch, Some("large"), (0..10_000).map(|n| format!("n={n}")));
        push_lines(larch, Some("quiet"), ["line"]);
        let tail = |tenant, query| {
            let target = with_query("/loki/api/v1/tail", [("query", query)]);
            Socket::open(larch.address(), &target, &[("x-scope-orgid", tenant)])
        };
        let cpu_before = cpu_seconds(&larch.get("/metrics"));
        let slow: Vec<Socket> = (0..10).map(|_| tail("large", SLOW_QUERY)).collect();
        larch.get_until("/metrics", |metrics| cpu_seconds(metrics) >= cpu_before + 1.0);
        let mut quiet = tail("quiet", r#"{app="a"}"#);
        // The server sends a ping every second.
        let mut events = (0..=scale.max_latency().as_secs()).map(|_| quiet.receive());
        assert!(events.any(|event| matches!(event, TailEvent::Frame(_))), "another tenant's tail is silent");
        drop(slow);
    });
}

/// Each regex is within the limit. An estimate reaches the ingesters before the querier checks them together.
#[test]
fn large_regexes_in_a_selector() {
    withstand("large regexes in a selector", None, |larch, _| {
        push_lines(larch, Some("large"), ["line"]);
        let selector = format!(r#"{{app="a"{}}}"#, r",app!~`\pL{100}`".repeat(900));
        for query in [format!(r#"{selector} |= "x""#), format!("count_over_time({selector}[5m])")] {
            let answer = run_query(larch, RANGE, &query);
            assert!(answer.status == 400 && answer.body.contains("are too large"), "{}", answer.body);
        }
    });
}

/// The regex takes many milliseconds for each label value, and ingesters have few async threads.
#[test]
fn slow_selectors() {
    withstand("slow selectors", None, |larch, scale| {
        let stream = |n: u64| {
            let bits: String =
                (1..=30).map(|part| format!("{:b}", (n * 30 + part).wrapping_mul(MIXER))).collect();
            json!({"stream": {"app": "a", "bits": bits}, "values": [[now().nanos().to_string(), "line"]]})
        };
        let streams: Vec<Value> = (0..2_000).map(stream).collect();
        let tenants: Vec<String> = (0..scale.pick(2, 4)).map(|number| format!("t{number}")).collect();
        for tenant in &tenants {
            for streams in streams.chunks(100) {
                push_streams(larch, Some(tenant), streams);
            }
        }
        let query = r#"{bits=~"[01]*1[01]{900}[01]*0[01]{900}[2-9]"}"#;
        let cpu_before = cpu_seconds(&larch.get("/metrics"));
        let clients: Vec<TcpStream> = (0..4 * tenants.len())
            .map(|n| send_query(larch, &tenants[n % tenants.len()], query, n))
            .collect();
        larch.get_until("/metrics", |metrics| cpu_seconds(metrics) >= cpu_before + 2.0);
        drop(clients);
    });
}

/// An ingester holds decoded chunks for each open read.
#[test]
fn many_selectors() {
    withstand("many selectors", None, |larch, scale| {
        let line = |n: u64| format!("n={}", format!("{:x}", n.wrapping_mul(MIXER)).repeat(30));
        push_lines(larch, Some("large"), (0..scale.pick(20_000, 80_000) as u64).map(line));
        let part = |n: usize| format!(r#"sum(count_over_time({{app="a", x!="{n}"}} |= "n" [5m]))"#);
        let query = (0..500).map(part).collect::<Vec<_>>().join("+");
        let client = send_query(larch, "large", &query, 0);
        wait_for_work(larch, 8.0, std::slice::from_ref(&client));
        let mut status = [0; 12];
        assert!(client.peek(&mut status).is_err() || &status == b"HTTP/1.1 200", "the query was refused");
        assert!(larch.peak_memory() < 400 << 20, "one query took {} MiB", larch.peak_memory() >> 20);
    });
}

/// Every line adds fields whose names take 1 MB.
#[test]
fn many_detected_fields() {
    withstand("many detected fields", None, |larch, scale| {
        let members: Vec<String> = (0..50).map(|n| format!(r#""b{n}":1"#)).collect();
        let line = |n: usize| format!(r#"{{"{n}{}":{{{}}}}}"#, "k".repeat(20_000), members.join(","));
        push_lines(larch, Some("large"), (0..scale.pick(80, 1_000)).map(line));
        let parameters = [("query", r#"{app="a"}"#), ("limit", "1000000"), ("line_limit", "1000")];
        let target = with_query("/loki/api/v1/detected_fields", parameters);
        let answer = larch.request("GET", &target, &[("x-scope-orgid", "large")], "");
        assert!(answer.status == 400 && answer.body.contains("more memory"), "{:.200}", answer.body);
    });
}

/// Waits until the server has computed for this long, or has answered all clients. These no longer block afterwards.
pub(crate) fn wait_for_work(larch: &ServerProcess, seconds: f64, clients: &[TcpStream]) {
    let until = cpu_seconds(&larch.get("/metrics")) + seconds;
    clients.iter().for_each(|client| client.set_nonblocking(true).expect("a socket"));
    let waits =
        |client: &TcpStream| client.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
    larch.get_until("/metrics", |metrics| cpu_seconds(metrics) >= until || !clients.iter().any(waits));
}

fn cpu_seconds(metrics: &HttpResponse) -> f64 {
    value(metrics, "process_cpu_seconds_total")
}

fn value(metrics: &HttpResponse, name: &str) -> f64 {
    let value = metrics.body.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.and_then(|text| text.parse().ok()).expect(name)
}

/// Each row creates a new series.
#[test]
fn too_many_series() {
    withstand("too many series", None, |larch, scale| {
        let line = |n: usize| format!(r#"{{"request":"{n}","user":{{"id":{},"name":"someone"}}}}"#, n * 7);
        push_lines(larch, Some("large"), (0..scale.pick(20_000, 2_000_000)).map(line));
        for query in
            [r#"count_over_time({app="a"} | json [6h])"#, r#"sum by (request) (rate({app="a"} | json [6h]))"#]
        {
            for path in [RANGE, "/loki/api/v1/query"] {
                let answer = run_query(larch, path, query);
                let text = "maximum number of series (500) reached for a single query";
                assert!(answer.status == 400 && answer.body.starts_with(text), "{}", answer.body);
            }
        }
    });
}
