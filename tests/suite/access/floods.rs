//! Floods from callers without a credential. The server must stay small, and serve a caller with a key.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};

use larch_testkit::http::{DEADLINE, open};
use larch_tests::Socket;

use super::*;

const MAX_MEMORY: u64 = 300 << 20;
/// Most of what a head may have.
const LARGE: usize = 900_000;
const MAX_FRAME_BYTES: usize = 16 << 10;

const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// In HPACK, this byte is the whole header `accept-encoding: gzip, deflate`.
const INDEXED_HEADER: u8 = 0x90;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The start of an HTTP/2 connection whose client takes `window` bytes of each response.
fn preface(window: u32) -> Vec<u8> {
    let setting = [&[0, 4][..], &window.to_be_bytes()].concat();
    [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(SETTINGS, 0, 0, &setting)].concat()
}

/// A length in HPACK: seven bits in the first byte, and the rest in groups of seven.
fn length(length: usize) -> Vec<u8> {
    let Some(mut rest) = length.checked_sub(127) else { return vec![length as u8] };
    let mut bytes = vec![127];
    while rest >= 128 {
        bytes.push(rest as u8 | 128);
        rest >>= 7;
    }
    bytes.push(rest as u8);
    bytes
}

/// A head in HPACK.
fn head(method: &str, path: &str, more: &[(&str, &str)]) -> Vec<u8> {
    let first = [(":method", method), (":scheme", "http"), (":authority", "x"), (":path", path)];
    let mut block = Vec::new();
    for (name, value) in first.iter().chain(more) {
        block.push(0);
        for text in [name, value] {
            block.extend(length(text.len()));
            block.extend(text.bytes());
        }
    }
    block
}

/// An HTTP/2 connection that sends the same head on 100 streams, and reads no response.
fn unread_streams(block: &[u8], end_stream: u8) -> Vec<u8> {
    let mut bytes = preface(0);
    let last = (block.len() - 1) / MAX_FRAME_BYTES;
    for stream in (1..200).step_by(2) {
        for (index, part) in block.chunks(MAX_FRAME_BYTES).enumerate() {
            let end_headers = if index == last { END_HEADERS } else { 0 };
            bytes.extend(match index {
                0 => frame(HEADERS, end_headers | end_stream, stream, part),
                _ => frame(CONTINUATION, end_headers, stream, part),
            });
        }
    }
    bytes
}

fn send(address: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut connection = open(address, DEADLINE).expect("a connection");
    // The server may close the connection at any time.
    drop(connection.write_all(bytes));
    connection
}

/// Sends the bytes on each of the connections, and keeps these open. `port` is `HTTP` or `gRPC`.
fn withstand(port: &str, connections: usize, bytes: &[u8]) {
    let Guarded { mut larch, folder: _folder } = Guarded::start("", "");
    let address = if port == "HTTP" { larch.address() } else { grpc_address(&mut larch) };
    let target = with_query("/loki/api/v1/tail", [("query", r#"{app="shop"}"#)]);
    let headers = [("authorization", &*bearer(ADMIN)), ("x-scope-orgid", "shop")];
    let mut quiet_tail = Socket::open(larch.address(), &target, &headers);

    let mut held = Vec::new();
    for number in 0..connections {
        held.push(send(address, bytes));
        if number % 20 == 0 {
            check(&call(&larch, ADMIN, "", "GET", WHOAMI, ""), 200, "admin");
        }
    }
    larch.wait_until_idle();
    check(&push_line(&larch, ADMIN, "shop", json!({"app": "shop"}), "line"), 204, "");
    assert_eq!(quiet_tail.rows(1).len(), 1);
    let peak = larch.peak_memory();
    assert!(peak < MAX_MEMORY, "the server used {} MiB", peak >> 20);
}

fn grpc_address(larch: &mut ServerProcess) -> SocketAddr {
    let line = larch.wait_for_line("serving gRPC");
    line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok()).expect("an address")
}

#[test]
fn unread_files_of_the_interface() {
    withstand("HTTP", 15, &unread_streams(&head("GET", "/ui/editor.js", &[]), END_STREAM));
}

#[test]
fn large_origins() {
    let block = head("GET", "/ready", &[("origin", &"o".repeat(LARGE))]);
    withstand("HTTP", 4, &unread_streams(&block, END_STREAM));
}

#[test]
fn unfinished_heads() {
    withstand("HTTP", 400, format!("GET /ready HTTP/1.1\r\nx: {}", "x".repeat(LARGE)).as_bytes());
}

#[test]
fn endless_health_checks() {
    let block = head("POST", "/grpc.health.v1.Health/Check", &[("content-type", "application/grpc")]);
    withstand("gRPC", 400, &unread_streams(&block, 0));
}

#[test]
fn unfinished_heads_that_grow_when_they_are_decoded() {
    let bytes = [
        preface(0),
        frame(HEADERS, 0, 1, &head("GET", "/ready", &[])),
        frame(CONTINUATION, 0, 1, &[INDEXED_HEADER; MAX_FRAME_BYTES]),
    ];
    withstand("HTTP", 400, &bytes.concat());
}

#[test]
fn a_refusal_quotes_little() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let long = "a.".repeat(20_000);
    for header in ["origin", "referer", "sec-fetch-site", "host"] {
        let answer = larch.request("GET", "/ready", &[(header, &long)], "");
        assert!(answer.status == 403 && answer.body.len() < 500, "{header}: {:.600}", answer.body);
    }
}

#[test]
fn a_stalled_response_closes_its_connection() {
    let Guarded { larch, folder: _folder } = Guarded::start("server: {http_server_write_timeout: 200ms}", "");
    let key = bearer(ADMIN);
    let mut connections = Vec::new();
    for block in [head("GET", "/ui/editor.js", &[]), head("GET", WHOAMI, &[("authorization", &key)])] {
        for window in [0, 1] {
            let bytes = [preface(window), frame(HEADERS, END_HEADERS | END_STREAM, 1, &block)].concat();
            connections.push(send(larch.address(), &bytes));
        }
    }
    for mut connection in connections {
        let ended = connection.read_to_end(&mut Vec::new());
        assert!(!ended.is_err_and(|error| error.kind() == ErrorKind::WouldBlock), "it is still open");
    }
}

#[test]
fn open_requests_without_a_credential_cannot_take_all_connections() {
    let settings = "server: {http_listen_conn_limit: 8, http_server_write_timeout: 0}";
    let Guarded { larch, folder: _folder } = Guarded::start(settings, "");
    let request = frame(HEADERS, END_HEADERS | END_STREAM, 1, &head("GET", "/ready", &[]));
    let bytes = [preface(0), request].concat();
    let _held = Vec::from_iter((0..16).map(|_| send(larch.address(), &bytes)));
    larch.wait_until_idle();
    check(&call(&larch, ADMIN, "", "GET", WHOAMI, ""), 200, "admin");
}
