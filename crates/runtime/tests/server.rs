//! Tests the HTTP listener over real sockets.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::routing::{get, post};
use axum::{Extension, Router};
use http_body_util::BodyExt;
use larch_runtime::{
    AdminPages, Budgets, BuildDetails, ClientTls, Env, Module, Process, Routes, Server, ServerSettings,
    ServerTlsSettings, StopPhase, TlsVersion,
};
use larch_telemetry::Registry;
use larch_testkit::certificates::TestCertificate;
use larch_types::{RequestId, Secret, Span};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Notify;

const BUDGETS: Budgets = Budgets {
    withdraw: Duration::from_secs(1),
    refuse: Duration::from_secs(1),
    drain: Duration::from_secs(10),
    flush: Duration::from_secs(1),
    leave: Duration::from_secs(1),
    close: Duration::from_secs(10),
};

struct TestServer {
    process: Process,
    http: Arc<Server>,
    address: SocketAddr,
}

/// Data routes: one echoes, one panics, one waits until it is released, and one returns the request id.
fn data_routes(started: Arc<Notify>, release: Arc<Notify>) -> Router {
    let slow = move || {
        let started = Arc::clone(&started);
        let release = Arc::clone(&release);
        async move {
            started.notify_one();
            release.notified().await;
            "released"
        }
    };
    Router::new()
        .route("/echo/{name}/x", post(echo))
        .route("/deaf", post(async || "what?"))
        .route("/panic", get(lose_a_shoe))
        .route("/slow", get(slow))
        .route("/id", get(async |Extension(id): Extension<RequestId>| id.to_string()))
}

async fn lose_a_shoe() -> String {
    panic!("left {}", "shoe")
}

async fn echo(body: Body) -> String {
    match body.collect().await {
        Ok(bytes) => String::from_utf8_lossy(&bytes.to_bytes()).into_owned(),
        Err(error) => format!("failed: {error}"),
    }
}

async fn start(settings: ServerSettings, data: Router) -> TestServer {
    let env = Env::system();
    let metrics = Registry::default();
    let process = Process::new(env.clone());
    let build = BuildDetails {
        interface_version: "3.7.0",
        revision: "r",
        branch: "b",
        user: "u",
        date: "d",
        compiler: "rustc",
    };
    let pages = AdminPages {
        process: process.clone(),
        metrics: metrics.clone(),
        level: None,
        build,
        show_metrics: true,
    };
    let self_bounded = Router::new().route("/mine", post(async || "as large as I like"));
    let settings =
        ServerSettings { http_listen_address: "127.0.0.1".to_owned(), http_listen_port: 0, ..settings };
    let http = Arc::new(Server::http(
        settings,
        env,
        metrics,
        Routes { admin: pages.routes(), data, self_bounded, ..Routes::default() },
    ));
    process.add(Arc::clone(&http) as Arc<dyn Module>);
    process.start().await.unwrap();
    let address = http.address().unwrap();
    TestServer { process, http, address }
}

async fn plain_server() -> TestServer {
    start(ServerSettings::default(), data_routes(Arc::default(), Arc::default())).await
}

struct Answer {
    head: String,
    body: String,
}

impl Answer {
    fn status(&self) -> u16 {
        self.head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or(0)
    }

    fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines();
        lines.find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then(|| value.trim())
        })
    }
}

async fn talk(stream: impl AsyncRead + AsyncWrite, request: &str) -> Answer {
    let mut stream = std::pin::pin!(stream);
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).await.unwrap();
    let text = String::from_utf8(bytes).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or((&text, ""));
    Answer { head: head.to_owned(), body: body.to_owned() }
}

async fn send(address: SocketAddr, method: &str, path: &str, headers: &str, body: &str) -> Answer {
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n{body}"
    );
    talk(TcpStream::connect(address).await.unwrap(), &request).await
}

async fn fetch(address: SocketAddr, path: &str) -> Answer {
    send(address, "GET", path, "", "").await
}

#[tokio::test]
async fn operational_pages() {
    let server = plain_server().await;
    let ready = fetch(server.address, "/ready").await;
    assert_eq!((ready.status(), ready.body.as_str()), (200, "ready\n"));
    assert_eq!(ready.header("content-type"), Some("text/plain; charset=utf-8"));
    assert_eq!(fetch(server.address, "/services").await.body, "server => Running\n");
    let build = fetch(server.address, "/loki/api/v1/status/buildinfo").await;
    assert_eq!(build.header("content-type"), Some("application/json"));
    assert_eq!(
        build.body,
        r#"{"version":"3.7.0","revision":"r","branch":"b","buildUser":"u","buildDate":"d","goVersion":"rustc"}"#
    );
    assert_eq!(fetch(server.address, "/log_level").await.body, r#"{"message":"Current log level is info"}"#);
    let form = "content-type: application/x-www-form-urlencoded\r\n";
    let set = send(server.address, "POST", "/log_level", form, "log_level=debug").await;
    assert_eq!(
        (set.status(), set.body.as_str()),
        (200, r#"{"status":"success","message":"Log level set to debug"}"#)
    );
    let set = send(server.address, "POST", "/log_level?log_level=warn", "", "").await;
    assert_eq!(set.body, r#"{"status":"success","message":"Log level set to warn"}"#);
    let refused = send(server.address, "POST", "/log_level", form, "log_level=x").await;
    assert_eq!(refused.status(), 400);
    assert_eq!(refused.body, r#"{"status":"failed","message":"unrecognized log level \"x\""}"#);
}

#[tokio::test]
async fn routing_as_clients_of_loki_expect() {
    let server = plain_server().await;
    for (method, path, status, body) in [
        ("GET", "/nowhere", 404, "404 page not found\n"),
        ("GET", "/ready/", 404, "404 page not found\n"),
        ("POST", "/ready", 405, ""),
        ("HEAD", "/ready", 405, ""),
        ("GET", "/%72eady", 200, "ready\n"),
        ("POST", "/echo/a%2Fb/x", 200, "hello"),
    ] {
        let answer = send(server.address, method, path, "", "hello").await;
        assert_eq!((answer.status(), answer.body.as_str()), (status, body), "{method} {path}");
    }
    let moved = fetch(server.address, "//x/../ready?a=b").await;
    assert_eq!((moved.status(), moved.header("location")), (301, Some("/ready?a=b")));
    let prefix = ServerSettings { http_path_prefix: "/loki".to_owned(), ..ServerSettings::default() };
    let server = start(prefix, Router::new()).await;
    assert_eq!(fetch(server.address, "/loki/ready").await.body, "ready\n");
    assert_eq!(fetch(server.address, "/loki/").await.header("location"), Some("/loki"));
    assert_eq!(fetch(server.address, "/ready").await.status(), 404);
}

#[tokio::test]
async fn request_ids_are_taken_or_made_and_given_back() {
    let server = plain_server().await;
    let own = send(server.address, "GET", "/ready", "x-request-id: abc-7\r\n", "").await;
    assert_eq!(own.header("x-request-id"), Some("abc-7"));
    let made = fetch(server.address, "/nowhere").await;
    assert_eq!(made.header("x-request-id").map(str::len), Some(16));
    for headers in ["", "x-request-id: abc-7\r\n", "x-request-id: two words\r\n"] {
        let seen = send(server.address, "GET", "/id", headers, "").await;
        assert_eq!(seen.header("x-request-id"), Some(seen.body.as_str()), "handlers know it too: {headers}");
    }
}

#[tokio::test]
async fn a_panic_is_an_answer_and_is_counted() {
    let settings = ServerSettings { http_listen_conn_limit: 100, ..ServerSettings::default() };
    let server = start(settings, data_routes(Arc::default(), Arc::default())).await;
    let answer = fetch(server.address, "/panic").await;
    assert_eq!(answer.status(), 500);
    assert_eq!(answer.body, "error while processing request: left shoe\n");
    send(server.address, "POST", "/echo/n/x", "", "12345").await;
    let metrics = fetch(server.address, "/metrics").await.body;
    for line in [
        "loki_panic_total 1",
        "loki_request_duration_seconds_count{method=\"GET\",route=\"panic\",status_code=\"500\",ws=\"false\"} 1",
        "loki_request_duration_seconds_count{method=\"POST\",route=\"echo_name_x\",status_code=\"200\",ws=\"false\"} 1",
        "loki_request_message_bytes_sum{method=\"POST\",route=\"echo_name_x\"} 5",
        "loki_response_message_bytes_sum{method=\"POST\",route=\"echo_name_x\"} 5",
        "loki_inflight_requests{method=\"GET\",route=\"metrics\"} 1",
        "loki_inflight_requests{method=\"GET\",route=\"panic\"} 0",
        "loki_tcp_connections_limit{protocol=\"http\"} 100",
    ] {
        assert!(metrics.lines().any(|found| found.replace(".0", "") == line), "{line} is not in\n{metrics}");
    }
}

#[tokio::test]
async fn large_bodies_and_slow_clients_are_cut_off() {
    let settings =
        ServerSettings { http_server_read_timeout: Span::from_millis(50), ..ServerSettings::default() };
    let server = start(settings, data_routes(Arc::default(), Arc::default())).await;
    let head = "POST /echo/n/x HTTP/1.1\r\nhost: x\r\nconnection: close\r\n";
    let stream = TcpStream::connect(server.address).await.unwrap();
    let answer = talk(stream, &format!("{head}content-length: 104857601\r\n\r\n")).await;
    assert_eq!((answer.status(), answer.body.as_str()), (413, "http: request body too large\n"));
    let stream = TcpStream::connect(server.address).await.unwrap();
    let own = "POST /mine HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 104857601\r\n\r\n";
    assert_eq!(talk(stream, own).await.body, "as large as I like");
    let stream = TcpStream::connect(server.address).await.unwrap();
    let malformed = talk(stream, &format!("{head}transfer-encoding: chunked\r\n\r\nzz\r\n")).await;
    assert_eq!(malformed.body, "failed: the request's body is malformed");
    let stream = TcpStream::connect(server.address).await.unwrap();
    let late = talk(stream, &format!("{head}content-length: 10\r\n\r\nabc")).await;
    assert_eq!(late.body, "failed: the request's body did not arrive in time");
    let stream = TcpStream::connect(server.address).await.unwrap();
    let silent = talk(stream, "GET /ready HTTP/1.1\r\nhost").await;
    assert_eq!(silent.head, "", "a head that never ends is not answered");
    let long = format!("x-long: {}\r\n", "y".repeat(2 << 20));
    let stream = TcpStream::connect(server.address).await.unwrap();
    let (mut read, mut write) = stream.into_split();
    let request = format!("GET /ready HTTP/1.1\r\nhost: x\r\n{long}\r\n");
    let sending = async { drop(write.write_all(request.as_bytes()).await) };
    let mut answer = Vec::new();
    let reading = async { drop(read.read_to_end(&mut answer).await) };
    futures_util::future::join(sending, reading).await;
    assert!(answer.is_empty() || answer.starts_with(b"HTTP/1.1 431"), "{}", String::from_utf8_lossy(&answer));
}

#[tokio::test]
async fn a_request_names_one_host() {
    let server = plain_server().await;
    for (request, status, text) in [
        ("GET /ready HTTP/1.1\r\n", 400, "400 Bad Request: missing required Host header"),
        ("GET //ready HTTP/1.1\r\n", 400, "400 Bad Request: missing required Host header"),
        ("GET /ready HTTP/1.1\r\nhost: x\r\nhost: x\r\n", 400, "400 Bad Request: too many Host headers"),
        ("GET /ready HTTP/1.1\r\nhost: x/y\r\n", 400, "400 Bad Request: malformed Host header"),
        ("GET /ready HTTP/1.0\r\n", 200, "ready\n"),
        ("GET /ready HTTP/1.1\r\nhost:\r\nconnection: close\r\n", 200, "ready\n"),
    ] {
        let stream = TcpStream::connect(server.address).await.unwrap();
        let answer = talk(stream, &format!("{request}\r\n")).await;
        assert_eq!((answer.status(), answer.body.as_str()), (status, text), "{request}");
    }
}

/// Any page in a browser on this machine can send requests to a server on loopback.
#[tokio::test]
async fn foreign_pages_are_refused() {
    let server = plain_server().await;
    let link = "sec-fetch-site: cross-site\r\nsec-fetch-mode: navigate\r\nsec-fetch-dest: document\r\n";
    let frame = "sec-fetch-site: cross-site\r\nsec-fetch-mode: navigate\r\nsec-fetch-dest: iframe\r\n";
    for (method, path, headers, status) in [
        ("GET", "/id", "", 200),
        ("GET", "/id", "sec-fetch-site: same-origin\r\n", 200),
        ("GET", "/id", "origin: http://x\r\n", 200),
        ("GET", "/id", "sec-fetch-site: cross-site\r\n", 403),
        ("GET", "/id", "origin: https://evil.example\r\n", 403),
        ("GET", "/id", "referer: https://evil.example/\r\n", 403),
        ("POST", "/mine", "origin: null\r\n", 403),
        ("POST", "/log_level?log_level=debug", "origin: https://evil.example\r\n", 403),
        ("POST", "/log_level?log_level=info", "", 200),
        // Links on other sites may lead to pages for people, and to no other routes.
        ("GET", "/ready", link, 200),
        ("GET", "/ready", frame, 403),
        ("POST", "/log_level?log_level=info", link, 403),
        ("GET", "/id", link, 403),
    ] {
        let answer = send(server.address, method, path, headers, "").await;
        assert_eq!(answer.status(), status, "{method} {path} {headers}: {}", answer.body);
    }
}

#[tokio::test]
async fn unknown_hosts_are_refused_on_loopback() {
    let allowed_hosts = vec!["logs.example.com".to_owned()];
    let server = start(ServerSettings { allowed_hosts, ..ServerSettings::default() }, Router::new()).await;
    for (host, status) in [
        ("localhost:3100", 200),
        ("logs.example.com", 200),
        ("evil.example", 403),
        ("evil.example:3100", 403),
    ] {
        let request = format!("GET /ready HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n");
        let answer = talk(TcpStream::connect(server.address).await.unwrap(), &request).await;
        assert_eq!(answer.status(), status, "{host}: {}", answer.body);
        assert_eq!(answer.body.contains("server.allowed_hosts"), status == 403, "{}", answer.body);
    }
}

/// Clients that connect and send nothing must not block others.
#[tokio::test]
async fn idle_connections_give_way() {
    let settings = ServerSettings { http_listen_conn_limit: 2, ..ServerSettings::default() };
    let started = Arc::new(Notify::new());
    let release = Arc::new(Notify::new());
    let server = start(settings, data_routes(Arc::clone(&started), Arc::clone(&release))).await;
    let others = async {
        started.notified().await;
        let mut idle = Vec::new();
        for _ in 0..5 {
            idle.push(TcpStream::connect(server.address).await.unwrap());
        }
        assert_eq!(fetch(server.address, "/ready").await.body, "ready\n");
        release.notify_one();
        idle
    };
    let (slow, _) = futures_util::future::join(fetch(server.address, "/slow"), others).await;
    assert_eq!(slow.body, "released", "a connection with a request stays");
}

/// The server reads the rest of a body that the handler ignores, so that the client can continue.
#[tokio::test]
async fn bodies_that_nobody_reads_do_not_cost_the_connection() {
    let server = plain_server().await;
    let next = "POST /echo/n/x HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 4\r\n\r\nnext";
    let small = vec![b'x'; 200 << 10];
    let large = vec![b'x'; 300 << 10];
    for (target, headers, body, is_kept) in [
        ("/deaf", "", &small, true),
        ("/nowhere", "", &small, true),
        ("/slow", "", &small, true),
        ("/deaf", "", &large, false),
        ("/deaf", "expect: 100-continue\r\n", &small, false),
    ] {
        let stream = TcpStream::connect(server.address).await.unwrap();
        let (mut read, mut write) = stream.into_split();
        let length = body.len();
        let head = format!("POST {target} HTTP/1.1\r\nhost: x\r\n{headers}content-length: {length}\r\n\r\n");
        // The server may close the connection before everything is sent.
        let sending = async {
            for part in [head.as_bytes(), body, next.as_bytes()] {
                if write.write_all(part).await.is_err() {
                    return;
                }
            }
        };
        let mut answers = Vec::new();
        let reading = async { drop(read.read_to_end(&mut answers).await) };
        futures_util::future::join(sending, reading).await;
        let answers = String::from_utf8(answers).unwrap();
        assert_eq!(answers.ends_with("next"), is_kept, "{target} {headers} {length}: {answers}");
        // If the server closes the connection before it has read everything, the client may get a reset
        // instead of the response.
        assert!(is_kept || answers.is_empty() || answers.contains("connection: close"), "{answers}");
    }
}

#[tokio::test]
async fn stopping_refuses_drains_and_closes() {
    let started = Arc::new(Notify::new());
    let release = Arc::new(Notify::new());
    let server =
        start(ServerSettings::default(), data_routes(Arc::clone(&started), Arc::clone(&release))).await;
    let address = server.address;
    let stopping = async {
        started.notified().await;
        server.process.announce_stop();
        server.http.stop(StopPhase::Refuse).await;
        let refused = send(address, "POST", "/echo/n/x", "", "x").await;
        assert_eq!((refused.status(), refused.body.as_str()), (503, "Application is stopping\n"));
        assert_eq!(refused.header("retry-after"), Some("1"));
        let ready = fetch(address, "/ready").await;
        assert_eq!((ready.status(), ready.body.as_str()), (503, "Application is stopping\n"));
        release.notify_one();
        server.process.stop(&BUDGETS).await;
    };
    let (slow, ()) = futures_util::future::join(fetch(address, "/slow"), stopping).await;
    assert_eq!(slow.body, "released", "a request that was in is finished");
    assert!(TcpStream::connect(address).await.is_err(), "nobody listens any more");
}

#[tokio::test]
async fn tls_with_certificates_on_both_sides() {
    let folder = tempfile::tempdir().unwrap();
    let [own, other] = ["own", "other"].map(|name| {
        let path = folder.path().join(name).to_str().unwrap().to_owned();
        std::fs::write(&path, TestCertificate::self_signed(&["larch.test"]).with_key()).unwrap();
        path
    });
    let tls = ServerTlsSettings {
        cert: std::fs::read_to_string(&own).unwrap(),
        key: Secret::new(std::fs::read_to_string(&own).unwrap()),
        client_ca_file: own.clone(),
        client_auth_type: larch_runtime::ClientAuthType::RequireAndVerifyClientCert,
        ..ServerTlsSettings::default()
    };
    let settings = ServerSettings { http_tls_config: tls, ..ServerSettings::default() };
    let request = "GET /ready HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    for http_tls_optional in [false, true] {
        let server = start(ServerSettings { http_tls_optional, ..settings.clone() }, Router::new()).await;
        let mut plain = TcpStream::connect(server.address).await.unwrap();
        let mut answer = Vec::new();
        drop(plain.write_all(request.as_bytes()).await);
        drop(plain.read_to_end(&mut answer).await);
        assert_eq!(answer.ends_with(b"ready\n"), http_tls_optional);
    }
    let server = start(settings, Router::new()).await;
    let known = ClientTls { cert_path: &own, key_path: &own, ca_path: &own, ..ClientTls::default() };
    for (client, works) in [
        (known, true),
        (ClientTls { min_version: TlsVersion::VersionTLS13, ..known }, true),
        (ClientTls { ca_path: &other, ..known }, false),
        (ClientTls { ca_path: &other, insecure_skip_verify: true, ..known }, true),
        (ClientTls { cert_path: &other, key_path: &other, ..known }, false),
        (ClientTls { cert_path: "", key_path: "", ..known }, false),
    ] {
        let connector = tokio_rustls::TlsConnector::from(Arc::new(client.config().unwrap()));
        let stream = TcpStream::connect(server.address).await.unwrap();
        let mut answer = Vec::new();
        if let Ok(mut stream) = connector.connect("larch.test".try_into().unwrap(), stream).await {
            // With TLS 1.3, a client learns only when it reads that its certificate was refused.
            drop(stream.write_all(request.as_bytes()).await);
            drop(stream.read_to_end(&mut answer).await);
        }
        let text = String::from_utf8_lossy(&answer);
        assert!(
            if works { text.ends_with("\r\n\r\nready\n") } else { text.is_empty() },
            "{client:?}: {text}"
        );
    }
}
