//! Floods from callers without a credential. The server must stay small, and serve a caller with a key.

use std::io::{BufReader, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};

use larch_testkit::http::{DEADLINE, open, read_response};
use larch_tests::Socket;

use super::*;

const MAX_MEMORY: u64 = 300 << 20;
/// Most of what a head may have.
const LARGE: usize = 900_000;
const MAX_FRAME_BYTES: usize = 16 << 10;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// In HPACK, this byte is the whole header `accept-encoding: gzip, deflate`.
const INDEXED_HEADER: u8 = 0x90;
/// And this one is `:status: 200`.
const STATUS_OK: u8 = 0x88;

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

/// The frames of a head.
fn head_frames(stream: u32, block: &[u8], end_stream: u8) -> Vec<u8> {
    let mut bytes = Vec::new();
    let last = (block.len() - 1) / MAX_FRAME_BYTES;
    for (index, part) in block.chunks(MAX_FRAME_BYTES).enumerate() {
        let end_headers = if index == last { END_HEADERS } else { 0 };
        bytes.extend(match index {
            0 => frame(HEADERS, end_headers | end_stream, stream, part),
            _ => frame(CONTINUATION, end_headers, stream, part),
        });
    }
    bytes
}

/// An HTTP/2 connection that sends the same head on 100 streams, and reads no response.
fn unread_streams(block: &[u8], end_stream: u8) -> Vec<u8> {
    let mut bytes = preface(0);
    for stream in (1..200).step_by(2) {
        bytes.extend(head_frames(stream, block, end_stream));
    }
    bytes
}

/// Reads up to the next frame of this type, and returns its payload.
fn read_frame(connection: &mut TcpStream, kind: u8) -> Vec<u8> {
    loop {
        let mut head = [0; 9];
        connection.read_exact(&mut head).expect("a further frame");
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        connection.read_exact(&mut payload).expect("a payload");
        if head[3] == kind {
            return payload;
        }
    }
}

/// Sends one request with HTTP/2, and returns the start of the response's body.
fn ask(larch: &ServerProcess, block: &[u8]) -> String {
    let mut connection =
        send(larch.address(), &[preface(65_535), head_frames(1, block, END_STREAM)].concat());
    String::from_utf8_lossy(&read_frame(&mut connection, DATA)).into_owned()
}

fn send(address: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut connection = open(address, DEADLINE).expect("a connection");
    // The server may close the connection at any time.
    drop(connection.write_all(bytes));
    connection
}

/// Sends the bytes on each of the connections, and keeps these open. `port` is `HTTP` or `gRPC`. Returns the number of
/// evictions. It is 0 if the server rejects the frames, and so has never held their memory.
fn withstand(port: &str, connections: usize, bytes: &[u8]) -> u64 {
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
    let metrics = call(&larch, ADMIN, "", "GET", "/metrics", "").body;
    let evictions = metrics.lines().find_map(|line| line.strip_prefix("larch_anonymous_evictions_total "));
    evictions.expect("the metric").parse().expect("a count")
}

fn grpc_address(larch: &mut ServerProcess) -> SocketAddr {
    let line = larch.wait_for_line("serving gRPC");
    line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok()).expect("an address")
}

#[test]
fn unread_files_of_the_interface() {
    assert!(withstand("HTTP", 15, &unread_streams(&head("GET", "/ui/editor.js", &[]), END_STREAM)) > 0);
}

#[test]
fn large_origins() {
    let block = head("GET", "/ready", &[("origin", &"o".repeat(LARGE))]);
    // These connections are closed after their first response, which may come before any eviction.
    withstand("HTTP", 4, &unread_streams(&block, END_STREAM));
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let refusal = ask(&larch, &block);
    assert!(refusal.contains("ooo") && refusal.len() < 500, "{refusal:.600}");
}

#[test]
fn open_pushes_with_a_key_and_large_heads() {
    let key = bearer(ADMIN);
    let large = "x".repeat(LARGE);
    let headers = [
        ("authorization", key.as_str()),
        ("x-scope-orgid", "shop"),
        ("content-type", "application/json"),
        ("x", large.as_str()),
    ];
    assert!(withstand("HTTP", 1, &unread_streams(&head("POST", PUSH, &headers), 0)) > 0);
}

#[test]
fn a_key_does_not_allow_thousands_of_headers() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let whoami = head("GET", WHOAMI, &[("authorization", &bearer(ADMIN))]);
    for (count, text) in [(200, "admin"), (16_000, "more than 256 headers")] {
        let body = ask(&larch, &[whoami.clone(), vec![INDEXED_HEADER; count]].concat());
        assert!(body.contains(text), "{body}");
    }
}

#[test]
fn a_large_head_is_answered_and_closes_its_connection() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let url = format!("{WHOAMI}?query={}", "x".repeat(60_000));
    for (bytes, closing) in [(1, None), (LARGE, Some("close"))] {
        let headers = format!("host: x\r\nauthorization: {}\r\nx: {}", bearer(ADMIN), "x".repeat(bytes));
        let connection = send(larch.address(), format!("GET {url} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes());
        let answer = read_response(&mut BufReader::new(connection)).expect("a response");
        check(&answer, 200, "admin");
        assert_eq!(answer.header("connection"), closing);
    }
}

#[test]
fn the_kernel_holds_little_of_an_unread_response() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let requests = "GET /ui/editor.js HTTP/1.1\r\nhost: x\r\n\r\n".repeat(2);
    let connection = send(larch.address(), requests.as_bytes());
    connection.peek(&mut [0]).expect("the start of a response");
    larch.wait_until_idle();

    let server = format!(":{:04X}", larch.address().port());
    let client = format!(":{:04X}", connection.local_addr().expect("an address").port());
    let sockets = std::fs::read_to_string("/proc/net/tcp").expect("the list of sockets");
    let mut rows = sockets.lines().map(|line| Vec::from_iter(line.split_whitespace()));
    let row = rows.find(|row| row[1].ends_with(&server) && row[2].ends_with(&client)).expect("the socket");
    let unsent = usize::from_str_radix(&row[4][..8], 16).expect("the size of the send queue");
    assert!(unsent < 160 << 10, "{unsent} bytes");
}

#[test]
fn unfinished_heads() {
    assert!(
        withstand("HTTP", 400, format!("GET /ready HTTP/1.1\r\nx: {}", "x".repeat(LARGE)).as_bytes()) > 0
    );
}

#[test]
fn endless_health_checks() {
    let block = head("POST", "/grpc.health.v1.Health/Check", &[("content-type", "application/grpc")]);
    assert!(withstand("gRPC", 400, &unread_streams(&block, 0)) > 0);
}

#[test]
fn unfinished_heads_that_grow_when_they_are_decoded() {
    let bytes = [
        preface(0),
        frame(HEADERS, 0, 1, &head("GET", "/ready", &[])),
        frame(CONTINUATION, 0, 1, &[INDEXED_HEADER; MAX_FRAME_BYTES]),
    ];
    assert!(withstand("HTTP", 400, &bytes.concat()) > 0);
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
    let ready = |stream: u32| head_frames(stream, &head("GET", "/ready", &[]), END_STREAM);
    let mut reading = send(larch.address(), &[preface(65_535), ready(1)].concat());
    read_frame(&mut reading, DATA);
    let mut connections = Vec::new();
    for block in [head("GET", "/ui/editor.js", &[]), head("GET", WHOAMI, &[("authorization", &key)])] {
        for window in [0, 1] {
            let bytes = [preface(window), frame(HEADERS, END_HEADERS | END_STREAM, 1, &block)].concat();
            connections.push(send(larch.address(), &bytes));
        }
    }
    for mut connection in connections {
        assert_eq!(read_frame(&mut connection, HEADERS)[0], STATUS_OK);
        let ended = connection.read_to_end(&mut Vec::new());
        assert!(!ended.is_err_and(|error| error.kind() == ErrorKind::WouldBlock), "it is still open");
    }
    reading.write_all(&ready(3)).expect("a connection that reads stays open");
    assert_eq!(read_frame(&mut reading, HEADERS)[0], STATUS_OK);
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
