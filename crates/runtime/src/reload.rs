//! Reloads files when their content changes.
//!
//! Files are polled, because Kubernetes replaces a mounted secret by switching a link, which file events miss.

use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use larch_telemetry::{Gauge, Registry, Spec};
use larch_types::{Timestamp, with_causes};
use tracing::{error, info};

use crate::{Env, Job, Next, Scope, spawn_job};

/// A change takes effect after two of these. Reading a few small files this often costs nothing.
const POLL: Duration = Duration::from_secs(1);

const FAILED: Spec<1> = Spec {
    name: "larch_reload_failed",
    help: "1 while changed files are invalid, so that the process still uses their previous version.",
    labels: ["files"],
};

type Reload = Box<dyn FnMut() -> Result<(), Box<dyn Error>> + Send>;

/// Files that belong together, such as a certificate and its key.
pub struct FileWatch {
    env: Env,
    name: &'static str,
    paths: Vec<PathBuf>,
    reload: Reload,
    failed: Gauge,
    /// The content at the last poll, and at the last reload. An unreadable file has none.
    seen: Vec<Option<Vec<u8>>>,
    loaded: Vec<Option<Vec<u8>>>,
}

impl FileWatch {
    /// Declares the metric, so that it exists before a watch starts.
    pub fn declare(metrics: &Registry) {
        metrics.gauge(FAILED);
    }

    /// `name` appears in the metric and in logs. `reload` reads the files itself, and changes nothing if it fails.
    pub fn new<E: Error + 'static>(
        env: &Env,
        metrics: &Registry,
        name: &'static str,
        paths: Vec<PathBuf>,
        mut reload: impl FnMut() -> Result<(), E> + Send + 'static,
    ) -> Self {
        let failed = metrics.gauge(FAILED).with([name]);
        let reload: Reload = Box::new(move || Ok(reload()?));
        Self { env: env.clone(), name, paths, reload, failed, seen: Vec::new(), loaded: Vec::new() }
    }

    /// The files may have changed since the caller has read them, so the first reload needs no change.
    pub fn spawn(self, scope: &Scope) {
        spawn_job(scope, &self.env.clone(), POLL, self);
    }
}

impl Job for FileWatch {
    const NAME: &'static str = "reload files";

    async fn run_once(&mut self, _: Timestamp) -> Next {
        let paths = self.paths.clone();
        let read = move || paths.iter().map(|path| std::fs::read(path).ok()).collect::<Vec<_>>();
        let Ok(content) = self.env.compute(read).await else { return Next::Wait };
        // Half of a file can be valid too, so wait until its writer has finished.
        let is_settled = content == self.seen;
        self.seen = content;
        if !is_settled || self.seen == self.loaded {
            return Next::Wait;
        }
        let result = (self.reload)();
        match &result {
            Ok(()) if self.loaded.is_empty() => {}
            Ok(()) => info!(files = self.name, "reloaded changed files"),
            Err(error) => error!(
                files = self.name,
                error = with_causes(error.as_ref()),
                "changed files are invalid; their previous version stays in use"
            ),
        }
        self.failed.set(i64::from(result.is_err()));
        self.loaded.clone_from(&self.seen);
        Next::Wait
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    #[tokio::test]
    async fn a_change_is_loaded_once_after_it_has_settled() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("number");
        let loads = Arc::new(Mutex::new(Vec::new()));
        let file = path.clone();
        let all = Arc::clone(&loads);
        let reload = move || -> std::io::Result<()> {
            let text = std::fs::read_to_string(&file)?;
            all.lock().push(text.parse::<u32>().map_err(std::io::Error::other)?);
            Ok(())
        };
        let mut watch =
            FileWatch::new(&Env::system(), &Registry::default(), "test", vec![path.clone()], reload);
        // The content at each poll, all loads until then, and the metric.
        for (content, loaded, failed) in [
            (Some("1"), &[][..], 0),
            (Some("1"), &[1], 0),
            (Some("1"), &[1], 0),
            (Some("2"), &[1], 0),
            (Some("23"), &[1], 0),
            (Some("23"), &[1, 23], 0),
            (Some("broken"), &[1, 23], 0),
            (Some("broken"), &[1, 23], 1),
            (None, &[1, 23], 1),
            (None, &[1, 23], 1),
            (Some("23"), &[1, 23], 1),
            (Some("23"), &[1, 23, 23], 0),
        ] {
            match content {
                Some(text) => std::fs::write(&path, text).unwrap(),
                None => drop(std::fs::remove_file(&path)),
            }
            watch.run_once(Timestamp::EPOCH).await;
            assert_eq!((&loads.lock()[..], watch.failed.get()), (loaded, failed), "{content:?}");
        }
    }
}
