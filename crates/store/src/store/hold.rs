//! Keeps a process from using a store that may lack data. To the process, this looks like an outage.

use std::io;
use std::time::Duration;

use larch_types::Monotonic;

use super::retry::Request;
use super::{Store, StoreClient};
use crate::error::{Failure, StoreError};
use crate::key::Folder;

/// For this long after a hold begins, requests wait for its end, so that a short hold fails none. Later ones fail at once.
const MAX_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Hold {
    reason: String,
    since: Monotonic,
    includes_registry: bool,
}

impl Store {
    /// Makes all requests of this client and its clones fail with the reason, until [`Store::release`].
    pub fn hold(&self, reason: String) {
        let now = self.0.env.clock.monotonic();
        self.0.hold.send_modify(|hold| {
            let since = hold.as_ref().map_or(now, |hold| hold.since);
            let includes_registry = hold.as_ref().is_none_or(|hold| hold.includes_registry);
            *hold = Some(Hold { reason, since, includes_registry });
        });
    }

    /// Ends the hold for the node registry only, so that an ingester can join and take rows.
    pub fn release_registry(&self) {
        self.0.hold.send_modify(|hold| hold.iter_mut().for_each(|hold| hold.includes_registry = false));
    }

    pub fn release(&self) {
        self.0.hold.send_replace(None);
    }

    pub fn hold_reason(&self) -> Option<String> {
        self.0.hold.borrow().as_ref().map(|hold| hold.reason.clone())
    }
}

impl StoreClient {
    pub(super) async fn wait_for_release(&self, request: Request<'_>) -> Result<(), StoreError> {
        let applies =
            |hold: &Hold| hold.includes_registry || !request.key.starts_with(Folder::nodes().as_str());
        let since = self.hold.borrow().as_ref().filter(|hold| applies(hold)).map(|hold| hold.since);
        let Some(since) = since else { return Ok(()) };
        let wait = MAX_WAIT.saturating_sub(self.env.clock.monotonic().since(since));
        let mut hold = self.hold.subscribe();
        let released = async { hold.wait_for(|hold| !hold.as_ref().is_some_and(applies)).await.is_ok() };
        // Boxed, because this future is part of every request.
        if Box::pin(tokio::time::timeout(wait, released)).await.is_ok() {
            return Ok(());
        }
        let reason = self.hold.borrow().as_ref().map(|hold| hold.reason.clone());
        reason.map_or(Ok(()), |reason| {
            Err(request.fails(Failure::Unavailable).caused_by(io::Error::other(reason)))
        })
    }
}
