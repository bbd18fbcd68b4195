//! An HTTP server that sends whatever text a test gives it, also a broken response.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

/// A response with this header leaves its connection open for another request.
pub(crate) const KEEP_ALIVE: &str = "connection: keep-alive\r\n";

#[derive(Debug)]
pub struct Request {
    /// Method, target and headers as they were sent.
    pub head: String,
    pub method: String,
    pub target: String,
    pub body: Vec<u8>,
}

impl Request {
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.head.lines().skip(1).filter_map(|line| line.split_once(": "))
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}

/// Sends the text of `answer` for each request, until the test ends. An empty text only closes the connection.
#[expect(clippy::disallowed_methods, reason = "the threads end with the test")]
pub fn serve(answer: impl Fn(&Request, &TcpStream) -> String + Send + Sync + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address");
    let answer = Arc::new(answer);
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let answer = Arc::clone(&answer);
            std::thread::spawn(move || serve_connection(&client, &*answer));
        }
    });
    address
}

/// A complete response, after which the connection closes.
pub fn response(status: u16, body: &str) -> String {
    format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

fn serve_connection(
    mut client: &TcpStream,
    answer: &impl Fn(&Request, &TcpStream) -> String,
) -> io::Result<()> {
    let mut reader = BufReader::new(client);
    loop {
        let response = answer(&read_request(&mut reader)?, client);
        client.write_all(response.as_bytes())?;
        if !response.contains(KEEP_ALIVE) {
            return Ok(());
        }
    }
}

fn read_request(reader: &mut BufReader<&TcpStream>) -> io::Result<Request> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if reader.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let mut words = head.split(' ');
    let method = words.next().unwrap_or_default().to_owned();
    let target = words.next().unwrap_or_default().to_owned();
    let mut request = Request { head, method, target, body: Vec::new() };
    let length = request.header("content-length").map_or(Ok(0), str::parse).map_err(io::Error::other)?;
    request.body.resize(length, 0);
    reader.read_exact(&mut request.body)?;
    Ok(request)
}
