//! An HTTP server for tests that notes every request and answers 200, like an Alertmanager or a remote-write target.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use larch_testkit::http::DEADLINE;
use parking_lot::{Condvar, Mutex};

#[derive(Debug, Clone)]
pub struct ReceivedRequest {
    /// Method, path and headers.
    pub head: String,
    pub body: Vec<u8>,
    /// Status of the response.
    pub status: u16,
}

/// Runs until the test ends.
#[derive(Debug, Clone)]
pub struct Receiver {
    address: SocketAddr,
    status: Arc<AtomicU16>,
    /// Sent as the header `Location`.
    location: Option<String>,
    requests: Arc<(Mutex<Vec<ReceivedRequest>>, Condvar)>,
}

impl Receiver {
    pub fn start() -> Self {
        Self::answering(200, None)
    }

    /// Redirects all requests to `location`.
    pub fn redirecting(status: u16, location: &str) -> Self {
        Self::answering(status, Some(location.to_owned()))
    }

    #[expect(clippy::disallowed_methods, reason = "the thread ends with the test")]
    fn answering(status: u16, location: Option<String>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        let receiver =
            Self { address, status: Arc::new(AtomicU16::new(status)), location, requests: Arc::default() };
        let server = receiver.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let server = server.clone();
                std::thread::spawn(move || server.serve(stream));
            }
        });
        receiver
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers with this status from now on.
    pub fn set_status(&self, status: u16) {
        self.status.store(status, Ordering::Relaxed);
    }

    pub fn requests(&self) -> Vec<ReceivedRequest> {
        self.requests.0.lock().clone()
    }

    /// Waits until the requests are as wanted, and returns them.
    pub fn wait_until(&self, wanted: impl Fn(&[ReceivedRequest]) -> bool) -> Vec<ReceivedRequest> {
        let (requests, changed) = &*self.requests;
        let mut requests = requests.lock();
        let timeout = changed.wait_while_for(&mut requests, |requests| !wanted(requests), DEADLINE);
        assert!(!timeout.timed_out(), "{} requests came, the last: {:?}", requests.len(), requests.last());
        requests.clone()
    }

    /// Answers all requests of a connection.
    fn serve(&self, mut stream: TcpStream) {
        let Ok(copy) = stream.try_clone() else { return };
        let mut reader = BufReader::new(copy);
        while let Some((head, body)) = read_request(&mut reader) {
            let status = self.status.load(Ordering::Relaxed);
            self.requests.0.lock().push(ReceivedRequest { head, body, status });
            self.requests.1.notify_all();
            let location = self.location.as_ref().map(|to| format!("location: {to}\r\n")).unwrap_or_default();
            let response = format!("HTTP/1.1 {status} \r\n{location}content-length: 0\r\n\r\n");
            if stream.write_all(response.as_bytes()).is_err() {
                return;
            }
        }
    }
}

fn read_request(reader: &mut BufReader<TcpStream>) -> Option<(String, Vec<u8>)> {
    let mut head = String::new();
    loop {
        let before = head.len();
        if reader.read_line(&mut head).ok()? == 0 {
            return None;
        }
        if head[before..].trim().is_empty() {
            break;
        }
    }
    let length = head.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("content-length").then(|| value.trim().parse().ok())?
    });
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).ok()?;
    Some((head, body))
}
