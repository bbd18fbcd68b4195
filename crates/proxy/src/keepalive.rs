//! Notices processes that have vanished or are frozen. HTTP/1.1 has no pings, so each process gets small requests over a
//! connection of their own while other connections to it are open.

use std::collections::HashMap;
use std::time::Duration;

use larch_runtime::ServerSettings;
use larch_types::Address;
use parking_lot::Mutex;
use tokio::sync::watch;

/// Failed probes until a process is forgotten. Gossip has reported it by then.
const MAX_FAILURES: u32 = 24;

pub(crate) struct Keepalive {
    period: Duration,
    timeout: Duration,
    /// Whether each process that is probed has failed its last probe.
    is_silent: Mutex<HashMap<Address, watch::Sender<bool>>>,
}

/// Keeps the probes of a process running.
pub(crate) struct Watch(watch::Receiver<bool>);

impl Keepalive {
    /// The settings for gRPC apply.
    pub(crate) fn new(server: &ServerSettings) -> Self {
        let period = server.grpc_server_keepalive_time.to_std();
        let timeout = server.grpc_server_keepalive_timeout.to_std();
        Self { period, timeout, is_silent: Mutex::default() }
    }

    pub(crate) fn is_silent(&self, address: &Address) -> bool {
        self.is_silent.lock().get(address).is_some_and(|is_silent| *is_silent.borrow())
    }

    /// Calls `start` if nobody probes the process. It must spawn [`Keepalive::run`].
    pub(crate) fn watch(&self, address: &Address, start: impl FnOnce()) -> Watch {
        let mut all = self.is_silent.lock();
        let is_silent = all.entry(address.clone()).or_insert_with(|| {
            start();
            watch::Sender::new(false)
        });
        Watch(is_silent.subscribe())
    }

    /// Probes a process until it has no watch left and answers.
    pub(crate) async fn run<S: Default, F: Future<Output = S>>(
        &self,
        address: &Address,
        probe: impl Fn(S) -> F,
    ) {
        let mut state = S::default();
        let mut failures = 0;
        loop {
            tokio::time::sleep(self.period).await;
            let answer = tokio::time::timeout(self.timeout, probe(state)).await;
            failures = if answer.is_ok() { 0 } else { failures + 1 };
            state = answer.unwrap_or_default();
            let mut all = self.is_silent.lock();
            let Some(is_silent) = all.get(address) else { return };
            is_silent.send_replace(failures > 0);
            if is_silent.receiver_count() == 0 && !(1..MAX_FAILURES).contains(&failures) {
                all.remove(address);
                return;
            }
        }
    }
}

impl Watch {
    /// Resolves when the next probe fails.
    pub(crate) async fn silence(mut self) {
        while self.0.changed().await.is_ok() && !*self.0.borrow_and_update() {}
    }
}
