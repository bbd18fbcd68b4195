//! Live tail: order of lines, reasons for closing, and errors.

use larch_testkit::http::with_query;
use larch_tests::{Socket, TailEvent, json_stream, now};
use larch_types::Timestamp;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{SETTINGS, TestServer, before};

const TAIL: &str = "/loki/api/v1/tail";
const APP: &str = r#"{app="a"}"#;

fn row(time: Timestamp, seconds: i64, line: &str) -> Value {
    json_stream(&json!({"app": "a"}), [(before(time, seconds), line.to_owned())])
}

fn open(server: &TestServer, parameters: &[(&str, &str)]) -> Socket {
    Socket::open(server.larch.address(), &with_query(TAIL, parameters.iter().copied()), &[])
}

fn lines(rows: &[Value]) -> Vec<&str> {
    rows.iter().map(|row| row["values"][0][1].as_str().expect("a line")).collect()
}

/// Returns the close frame and ignores pings.
fn end_of(socket: &mut Socket) -> TailEvent {
    loop {
        match socket.receive() {
            TailEvent::Ping => {}
            said => return said,
        }
    }
}

fn closed(reason: &str) -> TailEvent {
    TailEvent::Closed { code: 1011, reason: reason.to_owned() }
}

#[test]
fn older_lines_come_first_and_only_once() {
    let server = TestServer::start(SETTINGS, &[]);
    let now = now();
    for (seconds, line) in [(7200, "too old"), (300, "b"), (400, "a"), (200, "c"), (100, "d")] {
        server.push(&[row(now, seconds, line)]);
    }
    let mut all = open(&server, &[("query", APP)]);
    assert_eq!(lines(&all.rows(4)), ["a", "b", "c", "d"], "of the last hour, ascending");
    let mut few = open(&server, &[("query", APP), ("limit", "2")]);
    assert_eq!(lines(&few.rows(2)), ["c", "d"], "the newest ones");
    let from = before(now, 10_000).to_string();
    let mut older = open(&server, &[("query", APP), ("start", &from), ("limit", "5")]);
    assert_eq!(lines(&older.rows(5))[0], "too old");
    let mut filtered = open(&server, &[("query", r#"{app="a"} |~ "[bd]" | line_format "<{{.app}}>""#)]);
    assert_eq!(lines(&filtered.rows(2)), ["<a>", "<a>"]);
    server.push(&[row(now, 50, "late"), row(now, 0, "d again")]);
    assert_eq!(lines(&all.rows(2)), ["late", "d again"]);
    assert_eq!(lines(&few.rows(2)), ["late", "d again"], "the limit is for rows from before");
    assert_eq!(lines(&filtered.rows(1)), ["<a>"], "the pipeline is for all");
    server.stop();
}

#[test]
fn delayed_rows_are_in_order() {
    let server = TestServer::start(SETTINGS, &[]);
    let now = now();
    server.push(&[row(now, 60, "before")]);
    let mut socket = open(&server, &[("query", APP), ("delay_for", "1")]);
    // The tail has sent the older lines; everything from here on is live.
    assert_eq!(lines(&socket.rows(1)), ["before"]);
    for (seconds, line) in [(1, "b"), (2, "a"), (0, "c")] {
        server.push(&[row(now, seconds, line)]);
    }
    assert_eq!(lines(&socket.rows(3)), ["a", "b", "c"]);
    socket.close();
    server.stop();
}

#[test]
fn old_clients_get_the_old_format() {
    let server = TestServer::start(SETTINGS, &[]);
    let now = now();
    server.push(&[row(now, 60, "before <it>")]);
    let target = with_query("/api/prom/tail", [("query", APP), ("regexp", "it")]);
    let mut socket = Socket::open(server.larch.address(), &target, &[]);
    let time = Timestamp::from_nanos(before(now, 60)).to_string();
    let labels = r#"{app="a", detected_level="unknown", service_name="a"}"#;
    let entry = json!({"ts": time, "line": "before <it>"});
    let want = json!({"streams": [{"labels": labels, "entries": [entry]}], "dropped_entries": null});
    assert_eq!(socket.next_frame(), want);
    socket.close();
    server.stop();
}

#[test]
fn close_frames_have_reasons() {
    let settings = format!(
        "{SETTINGS}\nquerier: {{tail_max_duration: 2s}}\nlimits_config: {{max_concurrent_tail_requests: 1}}\n"
    );
    let server = TestServer::start(&settings, &[]);
    let mut first = open(&server, &[("query", APP)]);
    // The first ping shows that the tail is open.
    assert_eq!(first.receive(), TailEvent::Ping);
    let mut second = open(&server, &[("query", APP)]);
    let reason = "max concurrent tail requests limit exceeded, count > limit (2 > 1)";
    assert_eq!(end_of(&mut second), closed(reason));
    assert_eq!(end_of(&mut first), closed("reached tail max duration limit"));
    let mut third = open(&server, &[("query", APP), ("start", "1")]);
    let TailEvent::Closed { code: 1011, reason } = end_of(&mut third) else { panic!("not closed") };
    assert!(reason.starts_with("the query time range exceeds the limit (query length: "), "{reason}");
    server.stop();
}

#[test]
fn stopping_the_server_closes_tails() {
    let mut server = TestServer::start(SETTINGS, &[]);
    let mut socket = open(&server, &[("query", APP)]);
    // The tail is live after it has sent the older line.
    server.push(&[row(now(), 0, "a")]);
    assert_eq!(lines(&socket.rows(1)), ["a"]);
    server.larch.signal(Signal::TERM);
    let end = end_of(&mut socket);
    let is_goodbye = matches!(&end, TailEvent::Closed { code: 1001, .. } | TailEvent::Disconnected);
    assert!(is_goodbye, "{end:?}");
    let (status, log) = server.larch.wait();
    assert!(status.success(), "{log:#?}");
}

#[test]
fn errors_come_before_the_upgrade() {
    let settings = SETTINGS.replace("auth_enabled: false", "auth_enabled: true");
    let server = TestServer::start(&settings, &[]);
    let upgrade = [
        ("connection", "Upgrade"),
        ("upgrade", "websocket"),
        ("sec-websocket-version", "13"),
        ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="),
    ];
    let tenant = ("x-scope-orgid", "acme");
    for (headers, parameters, status, text) in [
        (vec![], vec![("query", APP)], 401, "no org id\n"),
        (vec![("x-scope-orgid", "a|b")], vec![("query", APP)], 400, "multiple org IDs present"),
        (vec![tenant], vec![], 400, "parse error : syntax error: unexpected $end"),
        (vec![tenant], vec![("query", "{}")], 400, "parse error : queries require at least one regexp"),
        (vec![tenant], vec![("query", r#"rate({app="a"}[1m])"#)], 400, "only log selector is supported"),
        (vec![tenant], vec![("query", APP), ("delay_for", "6")], 400, "delay_for can't be greater than 5"),
        (vec![tenant], vec![("query", APP), ("limit", "0")], 400, "limit must be a positive value"),
        (vec![tenant], vec![("query", APP), ("start", "x")], 400, "could not parse 'start' parameter: "),
    ] {
        let headers = [&upgrade[..], &headers].concat();
        let answer = server.larch.request("GET", &with_query(TAIL, parameters.iter().copied()), &headers, "");
        assert_eq!(answer.status, status, "{parameters:?}: {answer:?}");
        assert!(answer.body.starts_with(text), "{parameters:?}: {answer:?}");
        assert_eq!(answer.header("content-type"), Some("text/plain; charset=utf-8"));
    }
    let plain = server.larch.request("GET", &with_query(TAIL, [("query", APP)]), &[tenant], "");
    assert_eq!((plain.status, plain.body.as_str()), (400, "Bad Request\n"));
    server.stop();
}
