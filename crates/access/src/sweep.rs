//! Deletes the objects of access control that have expired. Only compactors run it.

use std::time::Duration;

use larch_runtime::{Job, Next};
use larch_store::{Folder, Key, Store, StoreError};
use larch_types::{Timestamp, with_causes};
use tracing::warn;

pub(crate) const SWEEP_EVERY: Duration = Duration::from_hours(1);

/// A login lasts eight hours, and a budget a day. The rest is a margin for clocks.
const MAX_AGE: Duration = Duration::from_hours(48);
/// Objects per folder and pass.
const MAX_LISTED: usize = 100_000;
/// The next pass continues.
const MAX_PASS: Duration = Duration::from_mins(1);

pub(crate) struct Sweep {
    pub(crate) store: Store,
}

impl Job for Sweep {
    const NAME: &'static str = "sweep access objects";

    async fn run_once(&mut self, now: Timestamp) -> Next {
        for folder in ["logouts", "scanned"] {
            if let Ok(Err(error)) = tokio::time::timeout(MAX_PASS, self.sweep(folder, now)).await {
                warn!(error = %with_causes(&error), folder, "cannot delete expired objects of access control");
            }
        }
        Next::Wait
    }
}

impl Sweep {
    async fn sweep(&self, folder: &str, now: Timestamp) -> Result<(), StoreError> {
        for object in self.store.list(&Folder::access(&[folder]), None, MAX_LISTED).await?.objects {
            let age = now.since(object.info.modified);
            if !age.is_negative() && age.to_std() > MAX_AGE {
                let parts: Vec<&str> = [folder].into_iter().chain(object.name.split('/')).collect();
                self.store.delete(&Key::access(&parts)).await?;
            }
        }
        Ok(())
    }
}
