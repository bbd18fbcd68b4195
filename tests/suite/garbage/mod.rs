//! Sends invalid requests to every endpoint. Each must be rejected or its connection closed. Afterwards the process
//! must still work, must not have panicked and must not have grown.

mod bodies;
mod connections;
mod reads;

use std::io::{self, BufReader, Write};
use std::net::SocketAddr;
use std::time::Duration;

use larch_testkit::http::{HttpResponse, open, read_response, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{now, push_json, start_larch};
use serde_json::{Value, json};

/// Default limits for tenants. Limits of the process are set as an operator would set them, with short timeouts so that
/// the test is fast.
const SETTINGS: &str = "
auth_enabled: true
common: {path_prefix: ./data, replication_factor: 1}
# However full the disk of the test is.
ingester: {wal: {disk_full_threshold: 0}}
server: {http_server_read_timeout: 5s}
distributor: {max_recv_msg_size: 64MB, max_decompressed_size: 128MB, max_inflight_bytes: 256MB}
";

/// Memory limit: twice the size of pushes in flight, plus a reserve. Some of the compression bombs expand to a
/// gigabyte.
const MOST_MEMORY: u64 = 640 * 1024 * 1024;

/// Time limit for rejecting a request on a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

const SEED: u64 = 20_261_002;

/// Allowed outcome of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// An error status or a closed connection.
    Refused,
    /// An error or a success, because the request may be valid.
    Answered,
}

/// A server under test and the problems found so far.
struct Trial {
    larch: ServerProcess,
    problems: Vec<String>,
    requests: usize,
    /// Peak memory so far, and the requests that raised it significantly.
    peak: u64,
    raised: Vec<String>,
}

#[test]
fn garbage_is_refused_and_leaves_no_trace() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_larch(folder.path(), SETTINGS);
    let mut trial = Trial { larch, problems: Vec::new(), requests: 0, peak: 0, raised: Vec::new() };
    check_alive(&trial.larch, "before");

    // These connections stay open until the end.
    let slow = connections::slow_clients(&trial.larch);
    bodies::run(&mut trial);
    trial.check_memory("after bodies");
    reads::run(&mut trial);
    trial.check_memory("after reads");
    connections::run(&mut trial);
    check_alive(&trial.larch, "with slow clients");
    connections::check_cut_off(slow);

    trial.check_memory("at the end");
    check_alive(&trial.larch, "after");
    let metrics = trial.larch.get("/metrics").body;
    assert!(metrics.contains("\nloki_panic_total 0\n"), "something panicked");
    let Trial { larch, problems, requests, .. } = trial;
    assert!(problems.is_empty(), "{} of {requests} requests:\n{}", problems.len(), problems.join("\n"));
    assert!(requests > 500, "only {requests} requests");
    larch.stop();
}

impl Trial {
    /// Sends a request on a new connection and checks the response. Each request uses its own tenant by default, so
    /// that it does not run into limits that others used up.
    fn send(
        &mut self,
        what: &str,
        (method, path): (&str, &str),
        headers: &[(&str, &str)],
        body: &[u8],
        outcome: Outcome,
    ) {
        self.requests += 1;
        let tenant = format!("garbage-{}", self.requests);
        let mut all = vec![("connection", "close")];
        all.extend_from_slice(headers);
        if !headers.iter().any(|(name, _)| *name == "x-scope-orgid") {
            all.push(("x-scope-orgid", &tenant));
        }
        let answer = send_unchecked(self.larch.address(), (method, path), &all, body);
        if let Err(problem) = judge(&answer, outcome) {
            self.report(&format!("{what}: {method} {} {headers:?}: {problem}", beginning(path)));
        }
        let peak = self.larch.peak_memory();
        if peak > self.peak + 16 * 1024 * 1024 {
            self.raised.push(format!(
                "{} MiB by {what}: {} {headers:?}",
                peak / 1024 / 1024,
                beginning(path)
            ));
            self.peak = peak;
        }
    }

    fn report(&mut self, problem: &str) {
        self.problems.push(beginning(problem));
    }

    #[track_caller]
    fn check_memory(&self, when: &str) {
        let peak = self.larch.peak_memory();
        let raised = self.raised.join("\n");
        assert!(peak < MOST_MEMORY, "{when} it has held {} MiB:\n{raised}", peak / 1024 / 1024);
    }
}

/// Writes a request to a plain socket, because the client refuses some of them, such as a path of a megabyte.
fn send_unchecked(
    address: SocketAddr,
    (method, path): (&str, &str),
    headers: &[(&str, &str)],
    body: &[u8],
) -> io::Result<HttpResponse> {
    let mut head = format!("{method} {path} HTTP/1.1\r\nhost: {address}\r\n");
    for (name, value) in headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    head.push_str(&format!("content-length: {}\r\n\r\n", body.len()));
    let mut stream = open(address, PATIENCE)?;
    let sent = stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(body));
    // The server may respond before it has read the whole body. That response counts.
    read_response(&mut BufReader::new(stream)).map_err(|error| sent.err().unwrap_or(error))
}

fn judge(answer: &io::Result<HttpResponse>, outcome: Outcome) -> Result<(), String> {
    match answer {
        Err(error) if is_silence(error) => Err("no answer in time".to_owned()),
        // The server closed the connection without reading the rest.
        Err(_) => Ok(()),
        Ok(answer) if (400..600).contains(&answer.status) => match answer.body.contains("panic") {
            true => Err(format!("{answer:?}")),
            false => Ok(()),
        },
        Ok(answer) if outcome == Outcome::Answered && (200..400).contains(&answer.status) => Ok(()),
        Ok(answer) => Err(format!("answered {answer:?}")),
    }
}

fn is_silence(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut)
}

/// Returns the beginning of a text, to identify it in an error message.
fn beginning(text: &str) -> String {
    text.chars().take(400).collect()
}

/// Pushes a valid line and queries it.
#[track_caller]
fn check_alive(larch: &ServerProcess, when: &str) {
    let mut client = larch.client();
    let time = now().nanos().to_string();
    let stream = json!({"stream": {"app": "alive"}, "values": [[time, when]]});
    let pushed = push_json(&mut client, Some("alive"), &[stream]).expect(when);
    assert_eq!((pushed.status, pushed.body.as_str()), (204, ""), "{when}");
    let query = format!(r#"{{app="alive"}} |= `{when}`"#);
    let path = with_query("/loki/api/v1/query_range", [("query", query.as_str())]);
    let found = client.get(&path, &[("x-scope-orgid", "alive")]).expect(when);
    let body: Value = serde_json::from_str(&found.body).expect(&found.body);
    assert_eq!(body["data"]["result"][0]["values"], json!([[time, when]]), "{when}: {}", found.body);
}
