//! Bodies that arrive in pieces, their limits, and live tails.

use std::io::{Read, Write};
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use larch_client::{ClientError, ClientOptions, TailEvent};
use serde_json::json;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::{Message, accept};

use crate::server::{DEADLINE, ScriptedServer, connect, options, read_head, request, response, serve_once};

const CHUNKED: &[u8] = b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
const MOMENT: Duration = Duration::from_millis(200);

#[test]
fn pieces_arrive_before_the_end_and_exceed_the_limit_of_responses() {
    let (go_on, may_go_on) = sync_channel(1);
    let (address, _) = serve_once(move |mut stream| {
        read_head(&mut stream).unwrap();
        stream.write_all(&[CHUNKED, b"3\r\none\r\n"].concat()).unwrap();
        may_go_on.recv_timeout(DEADLINE).unwrap();
        stream.write_all(b"3\r\ntwo\r\n0\r\n\r\n").unwrap();
    });
    let client = connect(address, &ClientOptions { max_response_bytes: 1, ..options() });
    let mut body = client.wait(client.stream(request("GET"))).unwrap().into_body();
    assert_eq!(client.wait(body.chunk()).unwrap().unwrap(), "one");
    go_on.send(()).unwrap();
    assert_eq!(client.wait(body.chunk()).unwrap().unwrap(), "two");
    assert_eq!(client.wait(body.chunk()).unwrap(), None);
}

#[test]
fn a_response_may_just_reach_its_limit() {
    let server = ScriptedServer::start(&[&response(200, "1234"), &response(200, "12345")]);
    let client = connect(server.address, &ClientOptions { max_response_bytes: 4, ..options() });
    assert_eq!(client.wait(client.metrics()).unwrap(), "1234");
    assert!(matches!(client.wait(client.metrics()), Err(ClientError::TooLarge { limit: 4, .. })));
}

#[test]
fn an_endless_response_ends_at_the_timeout() {
    let (address, server) = serve_once(|mut stream| {
        read_head(&mut stream).unwrap();
        stream.write_all(CHUNKED).unwrap();
        while stream.write_all(b"1\r\nx\r\n").is_ok() {
            // Waits for nothing: it keeps the body too slow to reach the limit on its size.
            std::thread::sleep(MOMENT / 20);
        }
    });
    let client = connect(address, &ClientOptions { timeout: MOMENT, ..options() });
    assert!(matches!(client.wait(client.metrics()), Err(ClientError::Timeout { .. })));
    // Ends only if the client has closed the connection.
    server.join().unwrap();
}

#[test]
fn a_stalled_stream_fails_and_closes_its_connection() {
    let (address, server) = serve_once(|mut stream| {
        read_head(&mut stream).unwrap();
        stream.write_all(CHUNKED).unwrap();
        stream.read(&mut [0]).unwrap()
    });
    let client = connect(address, &ClientOptions { timeout: 5 * MOMENT, ..options() });
    let mut body = client.wait(client.stream(request("GET"))).unwrap().into_body();
    assert!(matches!(client.wait(body.chunk()), Err(ClientError::Timeout { .. })));
    drop(body);
    assert_eq!(server.join().unwrap(), 0);
}

#[test]
fn truncated_and_malformed_responses_are_errors() {
    for text in [
        "HTTP/1.1 200 OK\r\n",
        "HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nab",
        "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabc\r\n",
        "SSH-2.0-OpenSSH 200\r\n\r\n",
    ] {
        let (address, _) = serve_once(move |mut stream| {
            read_head(&mut stream).unwrap();
            stream.write_all(text.as_bytes()).unwrap();
        });
        let client = connect(address, &options());
        assert!(matches!(client.wait(client.metrics()), Err(ClientError::Broken { .. })), "{text:?}");
    }
}

#[test]
fn a_tail_reports_frames_pings_and_its_end() {
    let (go_on, may_go_on) = sync_channel(1);
    let (address, _) = serve_once(move |stream| {
        let mut socket = accept(stream).unwrap();
        socket.send(Message::text(r#"{"streams":[]}"#)).unwrap();
        socket.send(Message::Ping("a".into())).unwrap();
        assert_eq!(socket.read().unwrap(), Message::Pong("a".into()));
        may_go_on.recv_timeout(DEADLINE).unwrap();
        socket.close(Some(CloseFrame { code: 1011.into(), reason: "too long".into() })).unwrap();
    });
    let client = connect(address, &options());
    let mut tail = client.wait(client.tail(request("GET"))).unwrap();
    let mut next = |limit| client.wait(tail.next(limit));
    assert_eq!(next(DEADLINE).unwrap(), TailEvent::Frame(json!({"streams": []})));
    assert_eq!(next(DEADLINE).unwrap(), TailEvent::Ping);
    assert!(matches!(next(MOMENT), Err(ClientError::Timeout { .. })));
    go_on.send(()).unwrap();
    assert_eq!(next(DEADLINE).unwrap(), TailEvent::Closed { code: 1011, reason: "too long".to_owned() });
}

#[test]
fn the_client_closes_a_tail() {
    let (address, server) = serve_once(|stream| {
        let mut socket = accept(stream).unwrap();
        socket.send(Message::text("{}")).unwrap();
        socket.read().unwrap()
    });
    let client = connect(address, &options());
    let tail = client.wait(client.tail(request("GET"))).unwrap();
    client.wait(tail.close(DEADLINE)).unwrap();
    assert_eq!(server.join().unwrap(), Message::Close(None));
}

#[test]
fn tails_that_fail() {
    let first_event = |address| {
        let client = connect(address, &ClientOptions { max_response_bytes: 10, ..options() });
        client.wait(async { client.tail(request("GET")).await?.next(DEADLINE).await })
    };
    let refusing = ScriptedServer::start(&[&response(401, "no org id\n")]);
    let refusal = first_event(refusing.address).unwrap_err();
    assert_eq!(refusal.to_string(), "the server returned 401 Unauthorized: no org id");

    let (vanishing, _) = serve_once(|stream| drop(accept(stream).unwrap()));
    assert_eq!(first_event(vanishing).unwrap(), TailEvent::Disconnected);

    let (verbose, _) =
        serve_once(|stream| accept(stream).unwrap().send(Message::text("12345678901")).unwrap());
    assert!(matches!(first_event(verbose), Err(ClientError::Broken { .. })));
}
