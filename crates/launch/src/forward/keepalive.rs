//! Notices processes that have vanished or are frozen. HTTP/1.1 has no pings, so each process gets small requests over a
//! connection of their own while other connections to it are open.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use larch_types::Address;
use tokio::sync::watch;

/// The defaults of gRPC connections.
const PROBE_EVERY: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Failed probes until a process is forgotten. Gossip has reported it by then.
const MAX_FAILURES: u32 = 24;

/// Whether each process that is probed has failed its last probe.
#[derive(Default)]
pub(super) struct Keepalive(Mutex<HashMap<Address, watch::Sender<bool>>>);

/// Keeps the probes of a process running.
pub(super) struct Watch(watch::Receiver<bool>);

impl Keepalive {
    pub(super) fn is_silent(&self, address: &Address) -> bool {
        self.lock().get(address).is_some_and(|is_silent| *is_silent.borrow())
    }

    /// Calls `start` if nobody probes the process. It must spawn [`Keepalive::run`].
    pub(super) fn watch(&self, address: &Address, start: impl FnOnce()) -> Watch {
        let mut all = self.lock();
        let is_silent = all.entry(address.clone()).or_insert_with(|| {
            start();
            watch::Sender::new(false)
        });
        Watch(is_silent.subscribe())
    }

    /// Probes a process until it has no watch left and answers.
    pub(super) async fn run<S: Default, F: Future<Output = S>>(
        &self,
        address: &Address,
        probe: impl Fn(S) -> F,
    ) {
        let (mut state, mut failures) = (S::default(), 0);
        loop {
            tokio::time::sleep(PROBE_EVERY).await;
            let answer = tokio::time::timeout(PROBE_TIMEOUT, probe(state)).await;
            failures = if answer.is_ok() { 0 } else { failures + 1 };
            state = answer.unwrap_or_default();
            let mut all = self.lock();
            let Some(is_silent) = all.get(address) else { return };
            is_silent.send_replace(failures > 0);
            if is_silent.receiver_count() == 0 && !(1..MAX_FAILURES).contains(&failures) {
                all.remove(address);
                return;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Address, watch::Sender<bool>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Watch {
    /// Resolves when the next probe fails.
    pub(super) async fn silence(mut self) {
        while self.0.changed().await.is_ok() && !*self.0.borrow_and_update() {}
    }
}
