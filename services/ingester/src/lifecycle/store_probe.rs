//! Checks at startup that the object store responds.
//!
//! Rows are uploaded up to two hours after their push, so a missing bucket would otherwise go unnoticed for that long.
//! `/ready` fails until the store has responded once for this data directory. A file beside the log remembers the
//! response, so that a restart during an outage of the store still accepts pushes.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::{Env, Scope};
use larch_store::Store;
use larch_telemetry::Throttle;
use larch_wal::{Dir, FileName};
use parking_lot::Mutex;
use tracing::{error, warn};

/// An empty file. It exists if the store has responded.
const MARKER: &str = "store-answered";

/// Short, so that a corrected bucket or policy takes effect soon.
const RETRY_EVERY: Duration = Duration::from_secs(5);

const LOG_EVERY: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(crate) struct StoreProbe(Mutex<ProbeResult>);

#[derive(Debug, Default, Clone)]
enum ProbeResult {
    #[default]
    Waiting,
    Failed(String),
    Answered,
}

impl StoreProbe {
    /// The reason why the ingester is not ready, if it is the store.
    pub(crate) fn unready(&self) -> Option<String> {
        match &*self.0.lock() {
            ProbeResult::Waiting => {
                Some("Ingester not ready: the object store has not responded yet".to_owned())
            }
            ProbeResult::Failed(reason) => {
                Some(format!("Ingester not ready: the object store has never responded: {reason}"))
            }
            ProbeResult::Answered => None,
        }
    }

    /// Runs until the store responds or the scope is cancelled. `dir` is the directory of the log.
    pub(crate) async fn run(self: Arc<Self>, store: Store, dir: Arc<dyn Dir>, env: Env, scope: Scope) {
        let has_answered = with_dir(&dir, has_marker).await.unwrap_or_else(|error| {
            warn!(%error, "cannot read {MARKER} in ingester.wal.dir");
            false
        });
        if has_answered {
            *self.0.lock() = ProbeResult::Answered;
        }
        let throttle = Throttle::new(1, LOG_EVERY);
        loop {
            let Some(answer) = scope.until_cancelled(store.probe()).await else { return };
            let Err(error) = answer else { break };
            // The store check logs the reason for a hold.
            if store.hold_reason().is_none() && throttle.admit(env.clock.monotonic()).is_some() {
                error!(store = store.name(), %error, "the object store does not respond, so rows cannot be uploaded");
            }
            if !has_answered {
                *self.0.lock() = ProbeResult::Failed(error.to_string());
            }
            if scope.until_cancelled(env.sleep(RETRY_EVERY)).await.is_none() {
                return;
            }
        }
        *self.0.lock() = ProbeResult::Answered;
        if !has_answered && let Err(error) = with_dir(&dir, create_marker).await {
            warn!(%error, "cannot create {MARKER} in ingester.wal.dir: the next start waits for the store again");
        }
    }
}

async fn with_dir<T: Send + 'static>(
    dir: &Arc<dyn Dir>,
    work: fn(&dyn Dir, &FileName) -> io::Result<T>,
) -> io::Result<T> {
    let name: FileName = MARKER.parse().map_err(io::Error::other)?;
    let inner = Arc::clone(dir);
    if !dir.blocks() {
        return work(&*inner, &name);
    }
    tokio::task::spawn_blocking(move || work(&*inner, &name)).await.map_err(io::Error::other)?
}

fn has_marker(dir: &dyn Dir, name: &FileName) -> io::Result<bool> {
    Ok(dir.list()?.contains(name))
}

fn create_marker(dir: &dyn Dir, name: &FileName) -> io::Result<()> {
    dir.create(name)?;
    dir.sync()
}

#[cfg(test)]
mod tests {
    use larch_store::{Backing, StoreOptions};
    use larch_telemetry::Registry;
    use larch_testkit::sim::{World, run};

    use super::*;

    /// Starts the probe of a new process.
    fn start(world: &World) -> (Arc<StoreProbe>, Scope) {
        let backing = Backing::other(Arc::new(world.store.clone()));
        let store = Store::new(backing, StoreOptions::default(), world.env.clone(), &Registry::default());
        let probe = Arc::new(StoreProbe::default());
        let scope = Scope::default();
        let dir: Arc<dyn Dir> = Arc::new(world.wal_dir.clone());
        scope.spawn("probe", Arc::clone(&probe).run(store, dir, world.env.clone(), scope.clone()));
        (probe, scope)
    }

    #[test]
    fn a_node_is_ready_once_its_store_has_answered() {
        run(1, async |world| {
            let seconds = async |seconds| world.env.sleep(Duration::from_secs(seconds)).await;
            world.store.refuse(1000);
            let (probe, scope) = start(&world);
            seconds(60).await;
            let reason = probe.unready().unwrap();
            assert!(reason.contains("the object store has never responded: list "), "{reason}");
            world.store.refuse(0);
            seconds(6).await;
            assert_eq!(probe.unready(), None);
            assert!(scope.running().is_empty());

            world.wal_dir.power_cut();
            world.store.refuse(1000);
            let (probe, scope) = start(&world);
            seconds(60).await;
            assert_eq!(probe.unready(), None, "an outage does not affect readiness");
            scope.close(Duration::from_secs(1)).await.unwrap();
        });
    }
}
