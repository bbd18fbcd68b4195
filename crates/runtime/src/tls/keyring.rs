//! The secrets by which the processes of a cluster recognize each other.
//!
//! Two processes can talk if they share any one secret. So a rotation takes two rolling restarts: from `[old]` to
//! `[new, old]`, and then to `[new]`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{ClientCertificates, ClusterKey};

/// The current keys of a process. Clones share the same state. The default trusts nobody.
#[derive(Debug, Clone, Default)]
pub struct Keyring(Arc<KeyWatch>);

#[derive(Debug, Default)]
struct KeyWatch {
    keys: watch::Sender<Vec<ClusterKey>>,
    unknown_key: Notify,
    unknown_keys: AtomicU64,
    certificates: Mutex<Vec<ClientCertificates>>,
}

impl Keyring {
    /// The preferred key is first.
    pub fn keys(&self) -> Vec<ClusterKey> {
        self.0.keys.borrow().clone()
    }

    pub fn set_keys(&self, keys: Vec<ClusterKey>) {
        self.0.keys.send_if_modified(|current| {
            let is_changed = *current != keys;
            *current = keys;
            is_changed
        });
    }

    /// Resolves once the keyring lacks this key.
    pub(crate) async fn removal_of(&self, key: &ClusterKey) {
        // Waiting fails only without a sender, and `self` holds that.
        drop(self.0.keys.subscribe().wait_for(|keys| !keys.contains(key)).await);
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
