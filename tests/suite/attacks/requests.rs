//! Reads whose requests are large.

use std::io::Write;
use std::net::TcpStream;

use larch_testkit::http::{DEADLINE, HttpResponse, open, percent_encode};
use larch_testkit::process::ServerProcess;
use larch_tests::push_lines;

use super::queries::wait_for_work;
use super::withstand;

const FORM: &str = "application/x-www-form-urlencoded";

/// Sends a form, except for its last `withheld` bytes.
fn send_form(larch: &ServerProcess, path: &str, form: &str, withheld: usize) -> TcpStream {
    let head =
        format!("host: x\r\nx-scope-orgid: large\r\ncontent-type: {FORM}\r\ncontent-length: {}", form.len());
    let request = format!("POST {path} HTTP/1.1\r\n{head}\r\n\r\n{}", &form[..form.len() - withheld]);
    let mut connection = open(larch.address(), DEADLINE).expect("a connection");
    // The server may refuse the request and close the connection.
    drop(connection.write_all(request.as_bytes()));
    connection
}

fn post(larch: &ServerProcess, path: &str, form: &str) -> HttpResponse {
    larch.request("POST", path, &[("x-scope-orgid", "large"), ("content-type", FORM)], form)
}

#[test]
fn unfinished_forms() {
    withstand("unfinished forms", None, |larch, scale| {
        let form = "x".repeat(10_000_000);
        let forms = (0..scale.pick(20, 200)).map(|_| send_form(larch, "/loki/api/v1/labels", &form, 1));
        let connections: Vec<TcpStream> = forms.collect();
        larch.get_until("/metrics", |metrics| {
            let mut requests =
                metrics.body.lines().filter(|line| line.starts_with("loki_request_duration_seconds"));
            requests.any(|line| line.contains("labels") && line.contains(r#"status_code="429""#))
        });
        drop(connections);
    });
}

/// Each request has 60 selectors of 100 KB, which take long to parse.
#[test]
fn slow_parsing() {
    withstand("slow parsing", None, |larch, scale| {
        let selector = |n: usize| format!("&match[]={{n=`{n}`{}}}", ",a=~`(?i)a|b{9}`".repeat(6_000));
        let form: String = (0..60).map(selector).collect();
        let forms = (0..scale.pick(16, 64)).map(|_| send_form(larch, "/loki/api/v1/series", &form, 1));
        let mut connections: Vec<TcpStream> = forms.collect();
        connections.iter_mut().for_each(|connection| drop(connection.write_all(b"}")));
        wait_for_work(larch, 1.0, &connections);
    });
}

/// A request for 30 days has 31 pieces, and each has the selectors.
#[test]
fn selectors_in_every_piece() {
    withstand("selectors in every piece", None, |larch, scale| {
        push_lines(larch, Some("large"), ["line"]);
        let selector = |n: usize| percent_encode(&format!(r#"{{n="{n}"{}}}"#, r#",a="b""#.repeat(10_000)));
        let selectors: String = (0..scale.pick(6, 50)).map(|n| format!("&match[]={}", selector(n))).collect();
        let answer = post(larch, "/loki/api/v1/series", &format!("since=720h{selectors}"));
        assert!(answer.status == 400 && answer.body.contains("more memory"), "{:.200}", answer.body);
    });
}

#[test]
fn many_target_labels() {
    withstand("many target labels", None, |larch, scale| {
        let query = percent_encode(r#"{app="a"}"#);
        let names = "a,".repeat(scale.pick(2_000, 3_000_000));
        let answer = post(larch, "/loki/api/v1/index/volume", &format!("query={query}&targetLabels={names}"));
        assert_eq!((answer.status, answer.body.as_str()), (400, "targetLabels has more than 1000 names"));
    });
}
