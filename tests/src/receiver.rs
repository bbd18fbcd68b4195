//! An HTTP server for tests that notes every request and answers 200, like an Alertmanager or a remote-write target.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use larch_testkit::http::DEADLINE;
use parking_lot::{Condvar, Mutex};

use crate::fake_server::{KEEP_ALIVE, serve};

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
    requests: Arc<(Mutex<Vec<ReceivedRequest>>, Condvar)>,
}

impl Receiver {
    pub fn start() -> Self {
        Self::answering(200, String::new())
    }

    /// Redirects all requests to `location`.
    pub fn redirecting(status: u16, location: &str) -> Self {
        Self::answering(status, format!("location: {location}\r\n"))
    }

    fn answering(status: u16, headers: String) -> Self {
        let status = Arc::new(AtomicU16::new(status));
        let requests = Arc::new((Mutex::new(Vec::new()), Condvar::new()));
        let current_status = Arc::clone(&status);
        let received = Arc::clone(&requests);
        let address = serve(move |request, _| {
            let status = current_status.load(Ordering::Relaxed);
            received.0.lock().push(ReceivedRequest {
                head: request.head.clone(),
                body: request.body.clone(),
                status,
            });
            received.1.notify_all();
            format!("HTTP/1.1 {status} \r\n{headers}{KEEP_ALIVE}content-length: 0\r\n\r\n")
        });
        Self { address, status, requests }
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
}
