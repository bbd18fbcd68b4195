//! Another tenant, which pushes a few rows and queries them continuously. Its alert is evaluated every second, and
//! it deletes a stored row now and then.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use larch_testkit::http::{Client, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{now, push_json, push_rows};
use serde_json::{Value, json};

/// Pause between two requests, so that the neighbor causes no load itself.
const PAUSE: Duration = Duration::from_millis(50);

const TENANT: [(&str, &str); 1] = [("x-scope-orgid", "small")];
const STATES: &str = "/prometheus/api/v1/rules";
const DELETE: &str = "/loki/api/v1/delete";
const INTERVAL: Duration = Duration::from_secs(1);

/// A tenant with more than 100 pending requests is no small one.
const DELETES: usize = 50;
const ROUNDS_PER_DELETE: usize = 10;

pub(crate) struct Neighbor {
    stop: Arc<AtomicBool>,
    client: JoinHandle<Duration>,
}

impl Neighbor {
    #[expect(clippy::disallowed_methods, reason = "it runs next to the attack, and `stop` waits for it")]
    pub(crate) fn start(larch: &ServerProcess) -> Self {
        let address = larch.address();
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let client = std::thread::spawn(move || query_until(address, &stopped));
        Self { stop, client }
    }

    /// Returns the longest time that a request took, or that an evaluation of the alert was late.
    pub(crate) fn stop(self) -> Duration {
        self.stop.store(true, Ordering::Relaxed);
        self.client.join().expect("the server answers the neighbor")
    }
}

pub(crate) fn store_alert(larch: &ServerProcess) {
    let rule = "{alert: A, expr: vector(1), annotations: {a: '{{ $value }}'}}";
    let group = format!("{{name: g, interval: 1s, rules: [{rule}]}}");
    assert_eq!(larch.request("POST", "/loki/api/v1/rules/n", &TENANT, &group).status, 202);
}

pub(crate) fn store_rows_to_delete(larch: &ServerProcess) {
    let first = now().nanos() - 60_000_000_000;
    let rows = (0..DELETES).map(|n| (first + n as i64, format!("<{n}>")));
    push_rows(larch, Some("small"), &json!({"app": "old"}), rows);
    assert_eq!(larch.request("POST", "/flush/tenant", &TENANT, "").status, 204);
}

/// Deletes the remaining rows, and waits until the compactor has removed all from the store.
pub(crate) fn wait_for_removal(larch: &ServerProcess) {
    delete(&mut larch.client(), r#"{app="old"}"#);
    // A row counts once for each request that matches it.
    let removed =
        |line: &str| line.strip_prefix("loki_compactor_deleted_lines{user=\"small\"} ")?.parse().ok();
    larch.get_until("/metrics", |metrics| metrics.body.lines().find_map(removed) >= Some(DELETES));
}

/// Queries must lack the rows at once.
fn delete(client: &mut Client, query: &str) {
    let start = (now().nanos() / 1_000_000_000 - 3600).to_string();
    let path = with_query(DELETE, [("query", query), ("start", &start)]);
    let created = client.post(&path, &TENANT, b"").expect("an answer to a delete request");
    assert_eq!(created.status, 204, "{}", created.body);
    let found = client.get(&with_query("/loki/api/v1/query_range", [("query", query)]), &TENANT);
    let found = found.expect("an answer to a query");
    assert!(found.status == 200 && found.body.contains(r#""result":[]"#), "{}", found.body);
}

/// Waits until this process has evaluated the alert.
pub(crate) fn wait_for_alert(larch: &ServerProcess) {
    larch.request_until(STATES, &TENANT, |answer| evaluated_at(&answer.body).is_some());
}

/// The time of the last evaluation, if it succeeded.
fn evaluated_at(states: &str) -> Option<Value> {
    let states: Value = serde_json::from_str(states).ok()?;
    let rule = &states["data"]["groups"][0]["rules"][0];
    (rule["health"] == "ok").then(|| rule["lastEvaluation"].clone())
}

#[expect(clippy::disallowed_methods, reason = "it measures the latency of a server")]
fn query_until(address: SocketAddr, stop: &AtomicBool) -> Duration {
    let mut client = Client::new(address);
    let mut slowest = Duration::ZERO;
    let mut evaluation = None;
    let mut evaluation_seen = Instant::now();
    let targets = [
        ("/loki/api/v1/query_range", r#"{app="small"} |= "row""#),
        ("/loki/api/v1/query", r#"sum(count_over_time({app="small"} | logfmt | n != "" [5m]))"#),
        ("/loki/api/v1/labels", r#"{app="small"}"#),
        ("/ready", ""),
    ];
    for round in 0_usize.. {
        let start = Instant::now();
        if round % 4 == 0 {
            let row = [now().nanos().to_string(), format!("row n={round}")];
            let pushed = push_json(
                &mut client,
                Some("small"),
                &[json!({"stream": {"app": "small"}, "values": [row]})],
            );
            assert_eq!(pushed.expect("an answer to a push").status, 204);
        }
        if round % ROUNDS_PER_DELETE == 2 && round / ROUNDS_PER_DELETE < DELETES - 1 {
            delete(&mut client, &format!(r#"{{app="old"}} |= "<{}>""#, round / ROUNDS_PER_DELETE));
        }
        let (path, query) = targets[round % targets.len()];
        let answer = client.get(&with_query(path, [("query", query)]), &TENANT);
        let answer = answer.expect("an answer to a query");
        assert_eq!(answer.status, 200, "{path} {query}: {}", answer.body);
        slowest = slowest.max(start.elapsed());
        let latest = evaluated_at(&client.get(STATES, &TENANT).expect("the states of rules").body);
        slowest = slowest.max(evaluation_seen.elapsed().saturating_sub(INTERVAL));
        if latest.is_some() && latest != evaluation {
            evaluation = latest;
            evaluation_seen = Instant::now();
        }
        if stop.load(Ordering::Relaxed) && round >= targets.len() {
            return slowest;
        }
        std::thread::park_timeout(PAUSE);
    }
    slowest
}
