//! How the ingester shuts down: the marker for the next stop, and leaving the ring.

use std::io;
use std::path::Path;

use larch_membership::ServiceKind;
use larch_role::{Host, OpenDir};
use larch_rpc::CallError;
use larch_types::ErrorKind;
use larch_wal::{Dir, FileName};
use tracing::{error, warn};

use crate::ingester::metrics::LifecycleMetrics;
use crate::shared::node::Node;

/// Loki uses the same name.
const MARKER: &str = "shutdown-requested.txt";

/// A file in `ingester.shutdown_marker_path`. If it exists, the next stop flushes all rows. It survives restarts.
#[derive(Clone)]
pub(crate) struct ShutdownMarker {
    pub(crate) open_dir: OpenDir,
    /// Empty if it is not configured.
    pub(crate) dir: String,
    pub(crate) metrics: LifecycleMetrics,
}

/// Takes the ingester of a single process out of the ring. In a cluster, it answers until the process ends.
pub(crate) fn leave_ring(host: &Host, node: &Node) {
    if host.settings.has_cluster() {
        return;
    }
    host.members.leave(ServiceKind::Ingester, node.id());
    host.local.remove(&host.here);
}

impl ShutdownMarker {
    /// For a stop. If the marker cannot be read, the answer is yes: an operator who set it may delete the disk after the
    /// stop.
    pub(crate) fn requires_flush(&self) -> bool {
        if self.dir.is_empty() {
            return false;
        }
        self.is_set().unwrap_or_else(|error| {
            error!(dir = self.dir, %error, "cannot read ingester.shutdown_marker_path; the stop flushes all rows");
            true
        })
    }

    /// Removes the marker after the stop that it was set for.
    pub(crate) fn clear_after_flush(&self) {
        if !self.dir.is_empty()
            && let Err(error) = self.clear()
        {
            warn!(%error, "cannot remove the shutdown marker; the next stop flushes again");
        }
    }

    pub(crate) fn is_set(&self) -> Result<bool, CallError> {
        self.with_file(exists)
    }

    pub(crate) fn set(&self) -> Result<(), CallError> {
        self.with_file(create)?;
        self.metrics.set_shutdown_marker(true);
        Ok(())
    }

    pub(crate) fn clear(&self) -> Result<(), CallError> {
        self.with_file(remove)?;
        self.metrics.set_shutdown_marker(false);
        Ok(())
    }

    fn with_file<T>(&self, work: impl FnOnce(&dyn Dir, &FileName) -> io::Result<T>) -> Result<T, CallError> {
        let internal = |text: String| CallError::new(ErrorKind::Internal, text);
        if self.dir.is_empty() {
            return Err(internal("ingester.shutdown_marker_path is not set".to_owned()));
        }
        let dir = (self.open_dir)(Path::new(&self.dir)).map_err(|error| internal(error.to_string()))?;
        let name: FileName = MARKER.parse().map_err(|_| internal(format!("{MARKER} is no file name")))?;
        work(&*dir, &name).map_err(|error| internal(error.to_string()))
    }
}

fn exists(dir: &dyn Dir, name: &FileName) -> io::Result<bool> {
    Ok(dir.list()?.contains(name))
}

fn create(dir: &dyn Dir, name: &FileName) -> io::Result<()> {
    if exists(dir, name)? {
        return Ok(());
    }
    dir.create(name)?.sync()?;
    dir.sync()
}

fn remove(dir: &dyn Dir, name: &FileName) -> io::Result<()> {
    if exists(dir, name)? {
        dir.remove(name)?;
        dir.sync()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use larch_telemetry::Registry;
    use larch_testkit::sim::SimDir;

    use super::*;

    fn marker(dir: &str, open_dir: OpenDir) -> ShutdownMarker {
        ShutdownMarker { open_dir, dir: dir.to_owned(), metrics: LifecycleMetrics::new(&Registry::default()) }
    }

    #[test]
    fn an_unreadable_marker_counts_as_set() {
        let dir = Arc::new(SimDir::new(0));
        let same = Arc::clone(&dir);
        let readable = marker("marks", Arc::new(move |_| Ok(Arc::clone(&same) as Arc<dyn Dir>)));
        assert!(!readable.requires_flush());
        readable.set().unwrap();
        assert!(readable.requires_flush());
        readable.clear_after_flush();
        assert!(!readable.requires_flush());
        let refuse: OpenDir = Arc::new(|_| Err(io::ErrorKind::PermissionDenied.into()));
        assert!(marker("marks", Arc::clone(&refuse)).requires_flush());
        assert!(!marker("", refuse).requires_flush(), "without a path there is no marker");
    }
}
