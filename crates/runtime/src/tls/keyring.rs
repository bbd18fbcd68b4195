//! The secrets by which the processes of a cluster recognize each other.
//!
//! Two processes can talk if they share any one secret. So a rotation takes two rolling restarts: from `[old]` to
//! `[new, old]`, and then to `[new]`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{ClientCertificates, ClusterKey};

/// The current keys of a process. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub struct Keyring(Arc<KeyWatch>);

#[derive(Debug, Default)]
struct KeyWatch {
    keys: watch::Sender<Keys>,
    unknown_key: Notify,
    unknown_keys: AtomicU64,
    certificates: Mutex<Vec<ClientCertificates>>,
}

/// Contents of a keyring. The default trusts nobody.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Keys {
    /// The preferred key is first.
    pub keys: Vec<ClusterKey>,
    /// Whether gossip in plain text is sent and believed too.
    pub allows_plain_gossip: bool,
    /// Whether gossip shows a member whose version cannot use keys.
    pub has_keyless_member: bool,
    /// Whether the cluster no longer accepts such members. Gossip that shows one is then a replay by an attacker.
    pub is_closed: bool,
}

impl Keys {
    /// Whether calls without a key are made and served.
    pub fn allows_plain_calls(&self) -> bool {
        self.has_keyless_member && !self.is_closed
    }
}

impl Keyring {
    pub fn get(&self) -> Keys {
        self.0.keys.borrow().clone()
    }

    pub fn change(&self, change: impl FnOnce(&mut Keys)) {
        self.0.keys.send_if_modified(|keys| {
            let before = keys.clone();
            change(keys);
            *keys != before
        });
    }

    pub async fn wait_until(&self, is_reached: impl FnMut(&Keys) -> bool) {
        // Waiting fails only without a sender, and `self` holds that.
        drop(self.0.keys.subscribe().wait_for(is_reached).await);
    }

    /// Registers the certificates of a gRPC client, so that the process can reload them. Call it before the start.
    pub fn add_certificates(&self, certificates: ClientCertificates) {
        self.0.certificates.lock().push(certificates);
    }

    pub fn certificates(&self) -> Vec<ClientCertificates> {
        self.0.certificates.lock().clone()
    }

    /// Notes that a peer has used a key that is missing here. The secret in the bucket may have changed.
    pub fn report_unknown_key(&self) {
        self.0.unknown_keys.fetch_add(1, Ordering::Relaxed);
        self.0.unknown_key.notify_one();
    }

    /// Number of such reports so far.
    pub fn unknown_keys(&self) -> u64 {
        self.0.unknown_keys.load(Ordering::Relaxed)
    }

    /// Resolves after [`Keyring::report_unknown_key`]. Only one task may wait.
    pub async fn unknown_key(&self) {
        self.0.unknown_key.notified().await;
    }
}
