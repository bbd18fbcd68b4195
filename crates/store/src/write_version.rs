//! The format in which a process writes the segments that it stores.

use std::sync::Arc;

use larch_segment::FormatVersion;
use parking_lot::Mutex;

/// The newest segment format that all members of the cluster read, as far as this process knows. Clones share it.
#[derive(Debug, Clone)]
pub struct WriteVersion(Arc<Mutex<FormatVersion>>);

impl WriteVersion {
    pub fn new(version: FormatVersion) -> Self {
        Self(Arc::new(Mutex::new(version)))
    }

    pub fn get(&self) -> FormatVersion {
        *self.0.lock()
    }

    pub fn set(&self, version: FormatVersion) {
        *self.0.lock() = version;
    }
}

impl Default for WriteVersion {
    /// A process without a cluster has no other readers.
    fn default() -> Self {
        Self::new(FormatVersion::NEWEST)
    }
}
