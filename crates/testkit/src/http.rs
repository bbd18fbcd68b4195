//! HTTP for tests: a blocking adapter of `larch-client` that returns responses unchanged, and plain sockets for requests
//! that a correct client cannot send.

use std::fmt;
use std::io::{self, BufRead, ErrorKind, Read};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use larch_client::{BlockingClient, ClientError, ClientOptions, Proxies, Retries};

pub use larch_client::{percent_encode, with_query};

/// Default timeout, longer than any request takes on a slow machine.
pub const DEADLINE: Duration = Duration::from_secs(60);

/// Maximum size of a response body and of its head.
const MAX_BODY: u64 = 256 * 1024 * 1024;
const MAX_HEAD: u64 = 1024 * 1024;

/// HTTP response.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct HttpResponse {
    pub status: u16,
    /// Status line and headers.
    pub head: String,
    /// Body as text. Invalid UTF-8 is replaced.
    pub body: String,
    /// Body as received.
    pub bytes: Vec<u8>,
}

impl fmt::Debug for HttpResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { status, head, body, bytes: _ } = self;
        f.debug_struct("HttpResponse")
            .field("status", status)
            .field("head", head)
            .field("body", body)
            .finish()
    }
}

impl HttpResponse {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then(|| value.trim())
        })
    }

    fn set_body(&mut self, bytes: Vec<u8>) {
        self.body = String::from_utf8_lossy(&bytes).into_owned();
        self.bytes = bytes;
    }
}

/// Client with one connection, which is opened on demand and kept alive if the server allows it.
#[derive(Debug)]
pub struct Client {
    client: BlockingClient,
    timeout: Duration,
}

impl Client {
    pub fn new(address: SocketAddr) -> Self {
        Self { client: client_without_retries(address), timeout: DEADLINE }
    }

    /// Sets how long the server may be silent before a request fails with [`ErrorKind::TimedOut`].
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub fn get(&mut self, path: &str, headers: &[(&str, &str)]) -> io::Result<HttpResponse> {
        self.send("GET", path, headers, b"")
    }

    pub fn post(&mut self, path: &str, headers: &[(&str, &str)], body: &[u8]) -> io::Result<HttpResponse> {
        self.send("POST", path, headers, body)
    }

    /// Sends a request and reads its response. After an error the connection is closed; the request is not
    /// retried.
    pub fn send(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> io::Result<HttpResponse> {
        let client = self.client.with_timeout(self.timeout);
        let exchange = async {
            let (parts, body) = client.stream(build_request(method, path, headers, body)).await?.into_parts();
            let mut head = format!("{:?} {}\r\n", parts.version, parts.status);
            for (name, value) in &parts.headers {
                head.push_str(&format!("{name}: {}\r\n", String::from_utf8_lossy(value.as_bytes())));
            }
            let mut response =
                HttpResponse { status: parts.status.as_u16(), head, ..HttpResponse::default() };
            response.set_body(body.collect(MAX_BODY as usize).await?.into());
            Ok(response)
        };
        self.client.wait(exchange).map_err(to_io_error)
    }
}

/// A client that hides no failure of the server, and ignores the proxy of the developer.
pub fn client_without_retries(address: SocketAddr) -> BlockingClient {
    let options = ClientOptions {
        proxies: Proxies::NONE,
        retries: Retries::NONE,
        timeout: DEADLINE,
        ..ClientOptions::default()
    };
    BlockingClient::new(address.to_string().parse().expect("an address"), &options).expect("a client")
}

/// Panics if HTTP does not allow the request. An error could pass for a refusal by the server.
pub fn build_request(
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> http::Request<Bytes> {
    let mut request = http::Request::builder().method(method).uri(path);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(Bytes::copy_from_slice(body)).expect("a valid request; send others over a plain socket")
}

/// Gives a timeout the kind [`ErrorKind::TimedOut`].
pub fn to_io_error(error: ClientError) -> io::Error {
    match &error {
        ClientError::Timeout { .. } => io::Error::new(ErrorKind::TimedOut, error),
        ClientError::Connect { cause, .. } => io::Error::new(cause.kind(), error),
        _ => io::Error::other(error),
    }
}

/// Opens a plain TCP connection, for tests that send malformed requests.
pub fn open(address: SocketAddr, timeout: Duration) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    // Head and body are written separately. Without this, the body would wait for the head to be
    // acknowledged.
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Reads the next response from a plain connection.
pub fn read_response(connection: &mut impl BufRead) -> io::Result<HttpResponse> {
    let mut head = read_head(connection)?;
    while status(&head)? == 100 {
        head = read_head(connection)?;
    }
    let mut response = HttpResponse { status: status(&head)?, head, ..HttpResponse::default() };
    let bytes = if matches!(response.status, 101 | 204 | 304) {
        Vec::new()
    } else if response.header("transfer-encoding").is_some_and(|value| value.eq_ignore_ascii_case("chunked"))
    {
        read_chunks(connection)?
    } else if let Some(length) = response.header("content-length") {
        read_exactly(connection, length.parse().map_err(|_| malformed("invalid content-length"))?)?
    } else {
        let mut bytes = Vec::new();
        connection.take(MAX_BODY).read_to_end(&mut bytes)?;
        bytes
    };
    response.set_body(bytes);
    Ok(response)
}

fn read_head(connection: &mut impl BufRead) -> io::Result<String> {
    let mut head = String::new();
    let mut limited = connection.take(MAX_HEAD);
    loop {
        let before = head.len();
        if limited.read_line(&mut head)? == 0 {
            return Err(io::Error::new(
                ErrorKind::UnexpectedEof,
                "connection closed within the response head",
            ));
        }
        if head[before..].trim_end().is_empty() {
            head.truncate(before);
            return Ok(head);
        }
    }
}

fn status(head: &str) -> io::Result<u16> {
    let code = head.split(' ').nth(1).and_then(|code| code.parse().ok());
    code.filter(|_| head.starts_with("HTTP/1.")).ok_or_else(|| malformed("invalid status line"))
}

fn read_chunks(connection: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    loop {
        let size = read_line(connection)?;
        let size = size.split(';').next().unwrap_or_default().trim();
        let size = u64::from_str_radix(size, 16).map_err(|_| malformed("invalid chunk size"))?;
        if size == 0 {
            while !read_line(connection)?.is_empty() {}
            return Ok(bytes);
        }
        bytes.extend(read_exactly(connection, size)?);
        if !read_line(connection)?.is_empty() {
            return Err(malformed("missing line break after a chunk"));
        }
    }
}

fn read_line(connection: &mut impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    if connection.take(MAX_HEAD).read_line(&mut line)? == 0 {
        return Err(io::Error::new(ErrorKind::UnexpectedEof, "connection closed within the response body"));
    }
    Ok(line.trim_end().to_owned())
}

fn read_exactly(connection: &mut impl BufRead, size: u64) -> io::Result<Vec<u8>> {
    if size > MAX_BODY {
        return Err(malformed("response body exceeds 256 MiB"));
    }
    let mut bytes =
        vec![0; usize::try_from(size).map_err(|_| malformed("response body exceeds the address space"))?];
    connection.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn malformed(what: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, status: u16, body: &str) {
        let response = read_response(&mut text.as_bytes()).expect(text);
        assert_eq!((response.status, response.body.as_str()), (status, body), "{text:?}");
    }

    #[test]
    fn bodies_end_where_the_head_says() {
        check("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhello", 200, "he");
        check("HTTP/1.1 204 No Content\r\n\r\nnext", 204, "");
        check("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 413 Large\r\nconnection: close\r\n\r\nx", 413, "x");
        check("HTTP/1.1 200 OK\r\n\r\nto the end", 200, "to the end");
        let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabc\r\nA;x=y\r\n0123456789\r\n0\r\n\r\n";
        check(chunked, 200, "abc0123456789");
    }

    #[test]
    fn truncated_and_malformed_responses_are_errors() {
        for text in [
            "",
            "HTTP/1.1 200 OK\r\n",
            "HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nab",
            "HTTP/1.1 200 OK\r\ncontent-length: many\r\n\r\nab",
            "HTTP/1.1 200 OK\r\ncontent-length: 99999999999\r\n\r\nab",
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabc",
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabcd\r\n0\r\n\r\n",
            "SSH-2.0-OpenSSH 200\r\n\r\n",
        ] {
            assert!(read_response(&mut text.as_bytes()).is_err(), "{text:?}");
        }
    }
}
