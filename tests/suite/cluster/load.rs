//! Clients that push and query while processes of the cluster come and go.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use larch_testkit::http::{Client, HttpResponse, with_query};
use larch_tests::{PUSH, now};
use larch_types::{Span, Timestamp};
use parking_lot::Mutex;
use serde_json::{Value, json};

pub(crate) const TENANT: (&str, &str) = ("x-scope-orgid", "load");

/// A client behind a load balancer waits this long before it tries again.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Processes that are asked for one request. Most of them are ready at any time.
const MAX_TRIES: usize = 100;

const STREAMS: u64 = 32;

const LOOK_EVERY: Duration = Duration::from_millis(10);

pub(crate) struct Load {
    addresses: Vec<SocketAddr>,
    begin: Timestamp,
    next: AtomicU64,
    acknowledged: Mutex<BTreeSet<u64>>,
    is_over: AtomicBool,
    queries: AtomicU64,
    may_retry: bool,
    may_queries_fail: AtomicBool,
}

impl Load {
    /// Clients use these processes in turn, as a load balancer would.
    pub(crate) fn new(addresses: Vec<SocketAddr>) -> Self {
        Self {
            addresses,
            begin: now().minus(Span::from_mins(10)),
            next: AtomicU64::new(0),
            acknowledged: Mutex::default(),
            is_over: AtomicBool::new(false),
            queries: AtomicU64::new(0),
            may_retry: true,
            may_queries_fail: AtomicBool::new(false),
        }
    }

    pub(crate) fn without_retries(self) -> Self {
        Self { may_retry: false, ..self }
    }

    /// Whether queries may get 503 with `Retry-After`.
    pub(crate) fn let_queries_fail(&self, may_fail: bool) {
        self.may_queries_fail.store(may_fail, Ordering::Relaxed);
    }

    /// Runs the action while clients push and query, and checks all rows afterwards.
    pub(crate) fn during(&self, action: impl FnOnce()) {
        std::thread::scope(|scope| {
            for client in 0..4 {
                scope.spawn(move || {
                    // A client that fails ends the others, and the waits of the action.
                    let _over = EndOnDrop(&self.is_over);
                    while !self.is_over.load(Ordering::Relaxed) {
                        self.push(client);
                        self.query(client);
                        // Leaves the servers some CPU.
                        std::thread::park_timeout(RETRY_AFTER);
                    }
                });
            }
            let _over = EndOnDrop(&self.is_over);
            action();
        });
        self.check_rows();
    }

    /// Waits until clients got answers to more queries.
    pub(crate) fn wait_for_queries(&self, count: u64) {
        let wanted = self.queries.load(Ordering::Relaxed) + count;
        while self.queries.load(Ordering::Relaxed) < wanted && !self.is_over.load(Ordering::Relaxed) {
            std::thread::park_timeout(LOOK_EVERY);
        }
    }

    pub(crate) fn push(&self, client: usize) {
        let (number, answer) = self.try_push(client);
        assert_eq!(answer.status, 204, "push {number}: {answer:?}");
        self.acknowledged.lock().insert(number);
    }

    /// Returns the number of the line, and the response.
    pub(crate) fn try_push(&self, client: usize) -> (u64, HttpResponse) {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let time = self.begin.plus(Span::from_millis(number as i64)).nanos().to_string();
        let stream = json!({"stream": {"app": format!("load-{}", number % STREAMS)}, "values": [[time, number.to_string()]]});
        let body = json!({"streams": [stream]}).to_string();
        let headers = [("content-type", "application/json"), TENANT];
        (number, self.send(client, |client| client.post(PUSH, &headers, body.as_bytes())))
    }

    fn query(&self, client: usize) {
        let before = self.acknowledged.lock().len() as u64;
        let may_fail = self.may_queries_fail.load(Ordering::Relaxed);
        let answer = self.count(client);
        if answer.status == 503 && (may_fail || self.may_queries_fail.load(Ordering::Relaxed)) {
            return assert!(answer.header("retry-after").is_some(), "{answer:?}");
        }
        self.queries.fetch_add(1, Ordering::Relaxed);
        let found = counted(&answer);
        assert!(found >= before, "{found} rows, but {before} were acknowledged");
        assert!(found <= self.next.load(Ordering::Relaxed), "{found} rows: some are doubled");
    }

    pub(crate) fn count(&self, client: usize) -> HttpResponse {
        let query = [("query", r#"sum(count_over_time({app=~"load-.+"}[1h]))"#)];
        self.send(client, |client| client.get(&with_query("/loki/api/v1/query", query), &[TENANT]))
    }

    /// Sends a request as a load balancer would: to a process that says that it is ready, and once more after a 503.
    fn send(
        &self,
        client: usize,
        request: impl Fn(&mut Client) -> std::io::Result<HttpResponse>,
    ) -> HttpResponse {
        let first = client + self.next.load(Ordering::Relaxed) as usize;
        let mut retried = !self.may_retry;
        for turn in first..first + MAX_TRIES {
            let mut server = Client::new(self.addresses[turn % self.addresses.len()]);
            if !server.get("/ready", &[]).is_ok_and(|answer| answer.status == 200) {
                continue;
            }
            match request(&mut server) {
                Ok(answer) if answer.status == 503 && !retried => {
                    retried = true;
                    std::thread::park_timeout(RETRY_AFTER);
                }
                Ok(answer) => return answer,
                Err(error) => panic!("a request got no response: {error}"),
            }
        }
        panic!("no process is ready")
    }

    /// Each row is there once.
    fn check_rows(&self) {
        let answer = self.count(0);
        let rows = self.acknowledged.lock().len() as u64;
        assert!(rows > 0 && self.queries.load(Ordering::Relaxed) > 0);
        assert_eq!(counted(&answer), rows);
        let mut numbers: Vec<u64> = Vec::new();
        for stream in 0..STREAMS {
            let selector = format!(r#"{{app="load-{stream}"}}"#);
            let path =
                with_query("/loki/api/v1/query_range", [("query", selector.as_str()), ("limit", "5000")]);
            let answer = self.send(0, |client| client.get(&path, &[TENANT]));
            let body: Value = serde_json::from_str(&answer.body).expect(&answer.body);
            let values = body["data"]["result"][0]["values"].as_array().into_iter().flatten();
            numbers.extend(values.filter_map(|value| value[1].as_str()?.parse::<u64>().ok()));
        }
        numbers.sort_unstable();
        assert!(
            numbers.iter().eq(self.acknowledged.lock().iter()),
            "the lines differ from the acknowledged ones"
        );
    }
}

pub(crate) fn counted(answer: &HttpResponse) -> u64 {
    assert_eq!(answer.status, 200, "{answer:?}");
    let body: Value = serde_json::from_str(&answer.body).expect("JSON");
    let value = &body["data"]["result"][0]["value"][1];
    value.as_str().map_or(0, |text| text.parse().expect("a number"))
}

/// Ends the load however its owner ends, or a failed test would hang.
pub(crate) struct EndOnDrop<'a>(pub(crate) &'a AtomicBool);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
