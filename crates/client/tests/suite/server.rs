//! A server that follows a script, and clients for it.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::{JoinHandle, spawn};
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use larch_client::{BlockingClient, ClientOptions, Retries};

/// Only ends tests that would hang.
pub(crate) const DEADLINE: Duration = Duration::from_secs(30);

/// In a script: closes the connection instead of responding.
pub(crate) const HANG_UP: &str = "";

/// Answers each request with the next response of a script. Serves one connection at a time.
pub(crate) struct ScriptedServer {
    pub(crate) address: SocketAddr,
    requests: Receiver<(usize, String)>,
}

impl ScriptedServer {
    pub(crate) fn start(script: &[&str]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, requests) = sync_channel(100);
        let mut script = script.iter().map(|response| (*response).to_owned()).collect::<Vec<_>>().into_iter();
        spawn(move || {
            for (connection, mut stream) in listener.incoming().flatten().enumerate() {
                while let Some(request) = read_request(&mut stream) {
                    sender.send((connection, request)).unwrap();
                    let Some(response) = script.next().filter(|response| response != HANG_UP) else { break };
                    stream.write_all(response.as_bytes()).unwrap();
                }
            }
        });
        Self { address, requests }
    }

    /// The requests since the last call, each with the number of its connection.
    pub(crate) fn requests(&self) -> Vec<(usize, String)> {
        self.requests.try_iter().collect()
    }
}

/// Runs `serve` for the first connection.
pub(crate) fn serve_once<T: Send + 'static>(
    serve: impl FnOnce(TcpStream) -> T + Send + 'static,
) -> (SocketAddr, JoinHandle<T>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        serve(stream)
    });
    (address, server)
}

pub(crate) fn read_head(stream: &mut impl Read) -> Option<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte).ok()?;
        head.push(char::from(byte[0]));
    }
    Some(head)
}

fn read_request(stream: &mut impl Read) -> Option<String> {
    let mut request = read_head(stream)?;
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.take(length.unwrap_or(0)).read_to_string(&mut request).ok()?;
    Some(request)
}

pub(crate) fn response(status: u16, body: &str) -> String {
    format!("HTTP/1.1 {status} Status\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

/// Options without retries.
pub(crate) fn options() -> ClientOptions {
    ClientOptions { retries: Retries::NONE, timeout: DEADLINE, ..ClientOptions::default() }
}

pub(crate) fn connect(address: impl ToString, options: &ClientOptions) -> BlockingClient {
    BlockingClient::new(address.to_string().parse().unwrap(), options).unwrap()
}

pub(crate) fn request(method: &str) -> Request<Bytes> {
    Request::builder().method(method).uri("/path").body(Bytes::new()).unwrap()
}
