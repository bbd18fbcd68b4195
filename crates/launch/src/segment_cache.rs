//! Opens the disk cache for footers and pages of segments. All roles of the process share it.

use std::path::Path;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use larch_role::{Host, OpenDir, Role};
use larch_runtime::{Module, Scope, StartError};
use larch_store::Segments;

pub(crate) struct SegmentCache {
    directory: String,
    open_dir: OpenDir,
    segments: Segments,
}

impl SegmentCache {
    /// `None` if no directory is configured, or if no role reads segments. In the latter case, another
    /// process on this machine may use the same configuration and need the directory.
    pub(crate) fn new(host: &Host, roles: &[Box<dyn Role>]) -> Option<Self> {
        let settings = &host.settings.chunk_store.disk_cache;
        let reads_segments = roles.iter().any(|role| role.reads_segments());
        (settings.is_configured() && reads_segments).then(|| Self {
            directory: settings.directory.clone(),
            open_dir: Arc::clone(&host.open_dir),
            segments: host.segments.clone(),
        })
    }

    async fn open(&self, scope: &Scope) -> Result<(), StartError> {
        let action = || format!("open chunk_store_config.disk_cache.directory {:?}", self.directory);
        let dir = (self.open_dir)(Path::new(&self.directory))
            .map_err(|error| StartError::caused_by(action(), error))?;
        let opened = self.segments.open_disk_cache(dir, scope).await;
        opened.map_err(|error| StartError::caused_by(action(), error))
    }
}

impl Module for SegmentCache {
    fn name(&self) -> &'static str {
        "segment-cache"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.open(scope))
    }
}
