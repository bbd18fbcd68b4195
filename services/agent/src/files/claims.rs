//! The files that some tail of a job reads. A file with two names, or a new one, is still read once.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use larch_types::Monotonic;
use parking_lot::Mutex;

use super::disk::FileIdentity;

/// The other name of a file, and when a pattern last matched it.
type Sighting = Arc<Mutex<Option<(PathBuf, Monotonic)>>>;

/// Clones share the claims.
#[derive(Clone, Default)]
pub(crate) struct Claims(Arc<Mutex<BTreeMap<FileIdentity, Sighting>>>);

/// Dropping it releases the file.
pub(super) struct Claim {
    claims: Claims,
    identity: FileIdentity,
    sighting: Sighting,
}

impl Claims {
    pub(super) fn claim(&self, identity: FileIdentity) -> Claim {
        let sighting = Sighting::default();
        self.0.lock().insert(identity, Arc::clone(&sighting));
        Claim { claims: self.clone(), identity, sighting }
    }

    pub(crate) fn contains(&self, identity: FileIdentity) -> bool {
        self.0.lock().contains_key(&identity)
    }

    /// Tells the owner of a file that a pattern matches it at this path. Returns whether it has an owner.
    pub(crate) fn sight(&self, identity: FileIdentity, path: &Path, now: Monotonic) -> bool {
        self.0.lock().get(&identity).map(|sighting| *sighting.lock() = Some((path.to_owned(), now))).is_some()
    }
}

impl Claim {
    pub(super) fn sighting(&self) -> Option<(PathBuf, Monotonic)> {
        self.sighting.lock().clone()
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let mut claims = self.claims.0.lock();
        // A new file with the same inode may have been claimed meanwhile.
        if claims.get(&self.identity).is_some_and(|sighting| Arc::ptr_eq(sighting, &self.sighting)) {
            claims.remove(&self.identity);
        }
    }
}
