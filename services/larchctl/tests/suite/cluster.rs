//! The commands for a cluster, against servers with fixed answers.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Command, Output};

const DOWN: &str = "127.0.0.1:1";

/// Returns the address of a server that gives this answer to each request.
#[expect(clippy::disallowed_methods, reason = "the server's thread ends with the test")]
fn serve(status: u16, body: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).count();
            write!(stream, "HTTP/1.1 {status} Status\r\nconnection: close\r\n\r\n{body}").unwrap();
        }
    });
    address
}

#[track_caller]
fn check(address: &str, line: &str, code: i32, part: &str) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_larchctl"));
    // Kubernetes sets the last two for a service named larch.
    let variables = [("LARCH_ADDR", address), ("LARCH_PORT", "tcp://a:1"), ("LARCH_SERVICE_HOST", "a")];
    let Output { status, stdout, stderr } =
        command.env_clear().envs(variables).args(line.split(' ')).output().unwrap();
    let text = String::from_utf8([stdout, stderr].concat()).unwrap();
    assert!(status.code() == Some(code) && text.contains(part), "{line}: {status}\n{text}");
}

#[test]
fn exit_codes_tell_a_sick_ring_from_a_missing_server() {
    let ring = r#"{"shards": [{"id": "A", "state": "LOST"}], "stop_blockers": ["A is lost"], "replication_factor": 3}"#;
    let sick = serve(200, ring);
    let locked = serve(403, "no");
    check(&sick, "ring status", 1, "Do not stop another zone:\n  A is lost\n");
    check(&sick, "ring status -o jsonl", 1, r#"{"id":"A","state":"LOST","#);
    check(&sick, "ring status --wait --timeout 1ms", 1, "no other zone may be stopped yet:\n  A is lost");
    check(&sick, "ring status --timeout 1s", 2, "--wait");
    check(&sick, "ring forget B", 2, "no ingester has the id B");
    for line in ["ring status", "ring status --wait --timeout 1ms", "ring forget A", "check"] {
        check(DOWN, line, 3, "cannot connect");
    }
    for line in ["ring status", "ring status --wait", "prepare-scale a 3", "prepare-scale a 3 --allow-down"] {
        check(&locked, line, 4, "403");
    }
}

#[test]
fn scaling_needs_a_ring_unless_the_cluster_may_be_down() {
    let alone = serve(200, r#"{"shards": []}"#);
    check(DOWN, "prepare-scale a 3", 3, "If this stopped `helm rollback`");
    check(DOWN, "prepare-scale a 3 --allow-down", 0, "no ingester answers");
    check(DOWN, &format!("prepare-scale a 1 --fallback-addr {alone}"), 0, "no ingester has to leave");
    check(&alone, "prepare-scale a 3 --allow-down", 1, "runs alone");
}
