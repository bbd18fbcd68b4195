//! The client against scripted servers and proxies on loopback.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join;
use http::Request;
use http_body_util::Empty;
use larch_testkit::certificates::TestCertificate;
use rustls::ServerConfig;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::{ClientTls, HttpClient, HttpClientError, HttpOptions, Pem, Proxies, Stream};

/// Only ends tests that would hang.
const DEADLINE: Duration = Duration::from_secs(30);
const EMPTY: &str = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";

struct Peer(TcpListener);

impl Peer {
    async fn start() -> Self {
        Self(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    fn url(&self, start: &str) -> String {
        format!("{start}{}", self.0.local_addr().unwrap())
    }

    /// Options with this peer as their proxy.
    fn as_proxy(&self, start: &str) -> HttpOptions {
        HttpOptions { proxies: Proxies::from_setting(&self.url(start)).unwrap(), ..HttpOptions::default() }
    }

    async fn accept(&self) -> TcpStream {
        timeout(DEADLINE, self.0.accept()).await.unwrap().unwrap().0
    }
}

/// Reads the head of a request, and returns it after the response.
async fn answer(stream: &mut impl Stream, response: &str) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(char::from(timeout(DEADLINE, stream.read_u8()).await.unwrap().unwrap()));
    }
    stream.write_all(response.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    head
}

async fn get(client: &HttpClient, url: &str) -> Result<u16, HttpClientError> {
    Ok(client.get(url, DEADLINE, 100).await?.status().as_u16())
}

#[tokio::test]
async fn a_connection_is_kept_although_nobody_reads_an_empty_body() {
    let server = Peer::start().await;
    let client = HttpClient::new(&HttpOptions::default());
    let calls = async {
        for _ in 0..3 {
            let request = Request::put(server.url("http://ann:secret@")).body(Empty::<Bytes>::new());
            drop(timeout(DEADLINE, client.stream(request.unwrap())).await.unwrap().unwrap());
        }
    };
    let serve = async {
        let mut stream = server.accept().await;
        answer(&mut stream, EMPTY).await;
        answer(&mut stream, "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n").await;
        answer(&mut stream, EMPTY).await
    };
    let ((), head) = join(calls, serve).await;
    let host = server.url("host: ");
    assert_eq!(head, format!("PUT / HTTP/1.1\r\n{host}\r\nauthorization: Basic YW5uOnNlY3JldA==\r\n\r\n"));
}

#[tokio::test]
async fn closed_expired_and_surplus_connections_are_not_used() {
    for (options, is_closed) in [
        (HttpOptions::default(), true),
        (HttpOptions { idle_timeout: Duration::ZERO, ..HttpOptions::default() }, false),
        (HttpOptions { max_idle_per_host: 0, ..HttpOptions::default() }, false),
    ] {
        let server = Peer::start().await;
        let client = HttpClient::new(&options);
        let mut open = Vec::new();
        for _ in 0..2 {
            let serve = async {
                let mut stream = server.accept().await;
                answer(&mut stream, EMPTY).await;
                stream
            };
            let (status, stream) = join(get(&client, &server.url("http://")), serve).await;
            assert_eq!(status.unwrap(), 200);
            open.push((!is_closed).then_some(stream));
        }
    }
}

#[tokio::test]
async fn a_proxy_forwards_plain_requests() {
    let proxy = Peer::start().await;
    let client = HttpClient::new(&proxy.as_proxy("http://bob:x@"));
    let serve = async { answer(&mut proxy.accept().await, EMPTY).await };
    let (status, head) = join(get(&client, "http://ann:y@logs.test/a?b"), serve).await;
    assert_eq!(status.unwrap(), 200);
    assert!(head.starts_with("GET http://logs.test/a?b HTTP/1.1\r\n"), "{head}");
    assert!(head.contains("\nproxy-authorization: Basic Ym9iOng=\r"), "{head}");
    assert!(head.contains("\nauthorization: Basic YW5uOnk=\r"), "{head}");
}

#[tokio::test]
async fn server_and_proxy_see_only_their_own_credentials_with_tls() {
    let certificate = TestCertificate::self_signed(&["127.0.0.1", "real.test"]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, certificate.with_key()).unwrap();
    let ca_path = file.path().to_str().unwrap();
    let pem = Pem::read(ca_path).unwrap();
    let config = ServerConfig::builder().with_no_client_auth();
    let config = config.with_single_cert(pem.certificates().unwrap(), pem.key().unwrap()).unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));

    let proxy = Peer::start().await;
    let url = "https://ann:y@alias.test/a";
    let options = HttpOptions { server_name: "real.test".to_owned(), ..proxy.as_proxy("https://bob:x@") };
    let options = options.with_tls_for(&url.parse().unwrap(), ClientTls { ca_path, ..ClientTls::default() });
    let client = HttpClient::new(&options.unwrap());
    let serve = async {
        let mut outer = acceptor.accept(proxy.accept().await).await.unwrap();
        let connect = answer(&mut outer, "HTTP/1.1 200 OK\r\n\r\n").await;
        [connect, answer(&mut acceptor.accept(outer).await.unwrap(), EMPTY).await]
    };
    let (status, [connect, request]) = join(get(&client, url), serve).await;
    assert_eq!(status.unwrap(), 200);
    let want =
        "CONNECT alias.test:443 HTTP/1.1\r\nhost: alias.test:443\r\nproxy-authorization: Basic Ym9iOng=";
    assert_eq!(connect.trim_end(), want);
    assert_eq!(request.trim_end(), "GET /a HTTP/1.1\r\nauthorization: Basic YW5uOnk=\r\nhost: alias.test");
}

#[tokio::test]
async fn an_upgrade_gets_a_tunnel_without_tls_too() {
    let proxy = Peer::start().await;
    let client = HttpClient::new(&proxy.as_proxy("http://"));
    let call = async {
        let request = Request::get("http://logs.test/tail").header("upgrade", "echo");
        let response = client.stream(request.body(Empty::<Bytes>::new()).unwrap()).await.unwrap();
        HttpClient::upgrade(response).await.unwrap().read_u8().await.unwrap()
    };
    let serve = async {
        let mut stream = proxy.accept().await;
        let connect = answer(&mut stream, "HTTP/1.1 200 OK\r\n\r\n").await;
        answer(&mut stream, "HTTP/1.1 101 Switching\r\nupgrade: echo\r\n\r\nx").await;
        connect
    };
    let (first, connect) = timeout(DEADLINE, join(call, serve)).await.unwrap();
    assert!(first == b'x' && connect.starts_with("CONNECT logs.test:80 "), "{connect}");
}

#[tokio::test]
async fn a_refusal_of_a_forwarding_proxy_is_no_answer_of_the_server() {
    let proxy = Peer::start().await;
    let client = HttpClient::new(&proxy.as_proxy(""));
    let serve = async {
        let mut stream = proxy.accept().await;
        answer(&mut stream, "HTTP/1.1 407 No\r\ncontent-length: 0\r\n\r\n").await;
        stream
    };
    let (result, _stream) = join(client.get("http://a/", DEADLINE, 0), serve).await;
    assert!(matches!(result, Err(HttpClientError::ProxyRefuses { .. })), "{result:?}");
}

#[tokio::test]
async fn errors_name_the_proxy_but_no_password() {
    for (response, limit, want) in [
        ("HTTP/1.1 407 No\r\n\r\n", DEADLINE, "the proxy PROXY refuses to reach a:443 with 407"),
        (
            "HTTP/1.1 502 No\r\n\r\n",
            DEADLINE,
            "cannot connect to a:443: through the proxy PROXY: it answers 502",
        ),
        (
            "",
            Duration::from_millis(50),
            "cannot connect to a:443: through the proxy PROXY: no answer within 50ms",
        ),
    ] {
        let proxy = Peer::start().await;
        let client =
            HttpClient::new(&HttpOptions { handshake_timeout: limit, ..proxy.as_proxy("bob:hush@") });
        let serve = async {
            let mut stream = proxy.accept().await;
            answer(&mut stream, response).await;
            stream
        };
        let (refusal, _open) = join(get(&client, "https://ann:hush@a/hush"), serve).await;
        let text = refusal.unwrap_err().with_causes().replace(&proxy.url(""), "PROXY");
        assert!(text.starts_with(want) && !text.contains("hush"), "{text}");
    }
}
