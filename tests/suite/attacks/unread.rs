//! Clients that never read large responses.

use std::io::Write;
use std::net::TcpStream;

use larch_testkit::http::{DEADLINE, open, with_query};
use larch_testkit::process::ServerProcess;
use larch_tests::{Socket, push_lines};

use super::withstand;

/// Default limit for the rows of a query.
const ROWS: usize = 5_000;

#[test]
fn unread_responses() {
    withstand("unread responses", None, |larch, scale| {
        push_lines(larch, Some("large"), vec!["x".repeat(10); ROWS]);
        // Responses of 250 MB, all at once. Each exceeds the limit of a single query.
        let mut unread: Vec<TcpStream> =
            (0..scale.pick(2, 40)).map(|number| send_query(larch, "large", number, 50_000)).collect();
        assert!(!unread.iter().any(is_successful));
        // Responses of 50 MB, one after the other. Only their sum exceeds a limit.
        let queries = scale.pick(12, 40);
        let mut successes = 0;
        for number in 0..queries {
            let connection = send_query(larch, "large", number, 10_000);
            successes += usize::from(is_successful(&connection));
            unread.push(connection);
        }
        assert!((1..queries).contains(&successes), "{successes} of {queries} queries succeeded");
    });
}

/// One tenant must leave room for a response that is as large as its own.
#[test]
fn many_unread_responses() {
    withstand("many unread responses", None, |larch, _| {
        push_lines(larch, Some("large"), vec!["x".repeat(10); ROWS]);
        push_lines(larch, Some("quiet"), vec!["x".repeat(10); ROWS]);
        let queries = (0..30).map(|number| send_query(larch, "large", number, 2_600));
        let unread: Vec<TcpStream> = queries.take_while(is_successful).collect();
        assert!((10..30).contains(&unread.len()), "{} queries succeeded", unread.len());
        assert!(is_successful(&send_query(larch, "quiet", 0, 2_600)), "another tenant is refused");
    });
}

/// Queries with different numbers do not share a response.
fn send_query(larch: &ServerProcess, tenant: &str, number: usize, line_bytes: usize) -> TcpStream {
    let query = format!(r#"{{app="a"}} | line_format "{{{{repeat {line_bytes} \"x\"}}}}""#);
    let limit = (ROWS - number).to_string();
    let target = with_query("/loki/api/v1/query_range", [("query", query.as_str()), ("limit", &limit)]);
    let mut connection = open(larch.address(), DEADLINE).expect("a connection");
    let request = format!("GET {target} HTTP/1.1\r\nhost: x\r\nx-scope-orgid: {tenant}\r\n\r\n");
    connection.write_all(request.as_bytes()).expect("send a query");
    connection
}

/// Waits for the status line or the end of the connection.
fn is_successful(connection: &TcpStream) -> bool {
    let mut status = [0; 12];
    let first = connection.peek(&mut status);
    let is_silent = first.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock);
    assert!(!is_silent, "no response in {DEADLINE:?}");
    &status == b"HTTP/1.1 200"
}

#[test]
fn unread_tails() {
    withstand("unread tails", None, |larch, scale| {
        let tenants = scale.pick(4, 20);
        let batches = scale.pick(4, 20);
        let mut tails = Vec::new();
        for tenant in 0..tenants {
            for _ in 0..10 {
                let target = with_query("/loki/api/v1/tail", [("query", r#"{app="a"}"#)]);
                let tenant = format!("t{tenant}");
                tails.push(Socket::open(larch.address(), &target, &[("x-scope-orgid", &tenant)]));
            }
        }
        for _ in 0..batches {
            for tenant in 0..tenants {
                push_lines(larch, Some(&format!("t{tenant}")), vec!["x".repeat(10_000); 100]);
            }
        }
        drop(tails);
    });
}
