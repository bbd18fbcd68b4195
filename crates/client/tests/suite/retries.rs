//! Which requests are sent again, how often, and when.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use larch_client::{ClientError, ClientOptions, PushFormat, Retries};

use crate::server::{DEADLINE, HANG_UP, ScriptedServer, connect, options, request, response};

fn with_retries(max: u32, backoff: Duration) -> ClientOptions {
    ClientOptions { retries: Retries { max, min_backoff: backoff, max_backoff: backoff }, ..options() }
}

/// Status 0 stands for a broken connection.
#[track_caller]
fn check(method: &str, max_retries: u32, statuses: &[u16], want_requests: usize) {
    let response = |status: &u16| if *status == 0 { HANG_UP.to_owned() } else { response(*status, "") };
    let script: Vec<String> = statuses.iter().map(response).collect();
    let server = ScriptedServer::start(&script.iter().map(String::as_str).collect::<Vec<_>>());
    let client = connect(server.address, &with_retries(max_retries, Duration::from_millis(1)));
    let status = client.wait(client.send(request(method))).map_or(0, |response| response.status().as_u16());
    assert_eq!((server.requests().len(), status), (want_requests, statuses[want_requests - 1]));
}

#[test]
fn transient_failures_are_retried_up_to_the_limit() {
    check("GET", 9, &[429, 502, 503, 0, 200, 200], 5);
    check("GET", 2, &[503, 503, 429, 200], 3);
    check("GET", 1, &[0, 0, 200], 2);
    check("GET", 0, &[503, 200], 1);
}

#[test]
fn other_failures_are_final() {
    for status in [400, 401, 404, 413, 500, 504] {
        check("GET", 9, &[status, 200], 1);
    }
}

#[test]
fn a_post_that_may_have_arrived_is_not_repeated() {
    check("POST", 9, &[503, 200], 1);
    check("POST", 9, &[0, 200], 1);
}

#[test]
fn a_push_is_repeated_with_its_body() {
    let server = ScriptedServer::start(&[HANG_UP, &response(429, ""), &response(204, "")]);
    let client = connect(server.address, &with_retries(9, Duration::from_millis(1)));
    client.wait(client.push(PushFormat::Json, "rows")).unwrap();
    let bodies: Vec<bool> = server.requests().iter().map(|(_, request)| request.ends_with("rows")).collect();
    assert_eq!(bodies, [true; 3]);
}

#[test]
fn every_request_is_retried_if_the_connection_is_refused() {
    let client = connect("127.0.0.1:1", &with_retries(2, Duration::from_millis(200)));
    let start = Instant::now();
    let error = client.wait(client.send(request("POST"))).unwrap_err();
    assert!(matches!(error, ClientError::Connect { .. }), "{error}");
    assert!(start.elapsed() >= Duration::from_millis(200), "two pauses of at least half the backoff");
}

#[test]
fn retry_after_lengthens_the_pause_but_not_the_timeout() {
    let busy =
        |seconds: u64| format!("HTTP/1.1 429 Busy\r\nretry-after: {seconds}\r\ncontent-length: 0\r\n\r\n");
    let server = ScriptedServer::start(&[&busy(1), &busy(u64::MAX), &response(200, "")]);
    let client = connect(server.address, &with_retries(9, Duration::ZERO));
    let start = Instant::now();
    assert_eq!(client.wait(client.send(request("GET"))).unwrap().status(), 429);
    assert!((Duration::from_secs(1)..DEADLINE).contains(&start.elapsed()));
    assert_eq!(server.requests().len(), 2);
}

#[test]
fn a_silent_server_uses_up_the_timeout() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let client = connect(address, &with_retries(9, Duration::ZERO));
    let error = client.wait(client.with_timeout(Duration::from_millis(50)).metrics()).unwrap_err();
    assert_eq!(error.to_string(), format!("{address}: no response within 50ms"));
}
