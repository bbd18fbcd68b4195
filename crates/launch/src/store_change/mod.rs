//! Notices at startup that the settings name another store than before, which would hide data.
//!
//! | change | reaction |
//! |---|---|
//! | from a directory to a bucket | uploads the directory |
//! | to a store that has the mark of this disk, such as a restored backup | none |
//! | any other | refuses to start |
//!
//! A disk without a record is never refused. A store in its default directory is uploaded only to an empty bucket.
//!
//! Until that is settled, the store is held: queries fail instead of lacking rows. An upload releases the node registry, so
//! that the ingester can join and keep pushes on its disk. A start with a record of the same store waits for no request.

mod change;
mod record;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use larch_role::{Host, OpenDir};
use larch_runtime::{Env, Module, Scope, StartError};
use larch_settings::SharedSettings;
use larch_store::{Backend, Mark, OpenError, Store, StoreOptions};
use larch_telemetry::{Registry, Throttle};
use larch_types::with_causes;
use larch_wal::Dir;
use tracing::{error, warn};

use crate::program::Program;
pub(crate) use change::is_directory;
use change::{Previous, StoreDecision, Target};
use record::Record;

/// A healthy store answers within a second. After this time, the process starts without the answer.
const START_WAIT: Duration = Duration::from_secs(3);

/// Short, so that the cure of an operator takes effect soon.
const RETRY_EVERY: Duration = Duration::from_secs(5);

const LOG_EVERY: Duration = Duration::from_mins(1);

pub(crate) struct StoreCheck {
    target: Target,
    open_dir: OpenDir,
    /// `ingester.wal.dir`.
    data_directory: String,
    /// Where a disk without a record may have a local store.
    default_directories: Vec<String>,
}

impl StoreCheck {
    /// Holds the store until the module starts. `None` if the process writes no rows, or only to memory.
    pub(crate) fn new(
        program: &Program,
        host: &Host,
        config_file: Option<String>,
    ) -> Result<Option<Self>, StartError> {
        let Some(directory) = program.roles.iter().find_map(|role| role.data_directory()) else {
            return Ok(None);
        };
        let SharedSettings { common, storage, schema, .. } = &*host.settings;
        let failed = |error| StartError::caused_by("choose the object store", error);
        let location = Backend::choose(&common.storage, storage, schema).and_then(|store| store.location());
        let Some(location) = location.map_err(failed)? else { return Ok(None) };
        let env = host.env.clone();
        let target = Target {
            env: host.env.clone(),
            location,
            held: host.store.clone(),
            store: host.store.detached(),
            abandoned: storage.abandoned_store.clone(),
            config_file,
            open_local: Arc::new(move |directory: &str| open_local(&env, directory)),
        };
        target.held.hold("the process is starting".to_owned());
        Ok(Some(Self {
            target,
            open_dir: Arc::clone(&host.open_dir),
            data_directory: directory.to_owned(),
            default_directories: default_directories(&host.settings).map_err(failed)?,
        }))
    }

    async fn check(&self, scope: &Scope) -> Result<(), StartError> {
        let dir = (self.open_dir)(Path::new(&self.data_directory))
            .map_err(|error| StartError::caused_by("open ingester.wal.dir", error))?;
        let record = record::read(&dir).await.map_err(|error| {
            let file = format!("{}/{}", self.data_directory, record::NAME);
            StartError::new(format!("read {file}: {error}; delete it if the store has not changed"))
        })?;
        let mut previous = self.previous(record.as_ref());
        if let Some(old) = &previous {
            // A process that still runs on this disk writes to the previous store.
            drop(dir.lock().map_err(|error| StartError::caused_by("lock ingester.wal.dir", error))?);
            self.target
                .held
                .hold(format!("the store has changed from {}: looking for its data", old.location));
            match tokio::time::timeout(START_WAIT, self.target.judge(old)).await {
                Ok(Ok(StoreDecision::Refuse(text))) => return Err(StartError::new(text)),
                Ok(Ok(StoreDecision::Accept)) => previous = None,
                Ok(Ok(StoreDecision::Upload(_)) | Err(_)) | Err(_) => {}
            }
        }
        if previous.is_none() {
            self.target.held.release();
        }
        let target = self.target.clone();
        let inner = scope.clone();
        scope.spawn("store-check", async move {
            let work = async {
                if let Some(previous) = previous {
                    settle(&target, &previous).await;
                }
                remember(&target, &dir, record).await;
            };
            inner.until_cancelled(Box::pin(work)).await;
        });
        Ok(())
    }

    /// `None` if the store has not changed.
    fn previous(&self, record: Option<&Record>) -> Option<Previous> {
        let Target { location: current, abandoned, open_local, .. } = &self.target;
        if let Some(Record { mark, location }) = record {
            return (location != current).then(|| Previous { location: location.clone(), mark: Some(*mark) });
        }
        for directory in &self.default_directories {
            // Opening writes to the directory.
            if overlaps(directory, current) || overlaps(directory, abandoned) {
                continue;
            }
            match open_local(directory) {
                Ok(Some(_)) => return Some(Previous { location: directory.clone(), mark: None }),
                Ok(None) => {}
                Err(error) => warn!(directory, error, "cannot open a local store, so its data is not used"),
            }
        }
        None
    }
}

/// Whether `location` is the directory, or a directory above or below it.
fn overlaps(directory: &str, location: &str) -> bool {
    is_directory(location)
        && (Path::new(location).starts_with(directory) || Path::new(directory).starts_with(location))
}

impl Module for StoreCheck {
    fn name(&self) -> &'static str {
        "store-check"
    }

    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(self.check(scope))
    }

    fn unready(&self) -> Option<String> {
        self.target.held.hold_reason().map(|reason| format!("Store not ready: {reason}"))
    }
}

/// Releases the store as soon as it has the data of the previous one.
async fn settle(target: &Target, previous: &Previous) {
    let throttle = Throttle::new(1, LOG_EVERY);
    loop {
        let result = match target.judge(previous).await {
            Ok(StoreDecision::Accept) => Ok(()),
            Ok(StoreDecision::Upload(local)) => {
                target.held.release_registry();
                target.upload(&local, &previous.location).await
            }
            Ok(StoreDecision::Refuse(text)) => Err(text),
            Err(error) => Err(format!(
                "the store has changed from {}, and its data is not found yet: {error}",
                previous.location
            )),
        };
        let Err(reason) = result else { return target.held.release() };
        if throttle.admit(target.env.clock.monotonic()).is_some() {
            error!("{reason}");
        }
        target.held.hold(reason);
        target.env.sleep(RETRY_EVERY).await;
    }
}

/// Marks the store, then records it on the disk. After a crash in between, the next start comes to the same decision.
async fn remember(target: &Target, dir: &Arc<dyn Dir>, record: Option<Record>) {
    let kept = record.filter(|record| record.location == target.location);
    let is_recorded = kept.is_some();
    let record =
        kept.unwrap_or_else(|| Record { mark: target.env.new_fact_id(), location: target.location.clone() });
    let throttle = Throttle::new(1, LOG_EVERY);
    loop {
        let attempt = async {
            if is_directory(&target.location) {
                // It is in use again, so the bucket falls behind.
                for mark in [Mark::UploadBegun, Mark::Uploaded] {
                    mark.remove(&target.store).await.map_err(|error| error.to_string())?;
                }
            }
            // At every start, because the store may be restored from a backup that is older than the mark.
            Mark::Data(record.mark).put(&target.store).await.map_err(|error| error.to_string())?;
            if !is_recorded {
                record::write(dir, &record).await.map_err(|error| error.to_string())?;
            }
            Ok::<(), String>(())
        };
        let Err(error) = attempt.await else { return };
        if throttle.admit(target.env.clock.monotonic()).is_some() {
            warn!(error, "cannot note which store is in use yet");
        }
        target.env.sleep(RETRY_EVERY).await;
    }
}

/// The directory that the settings name beside a bucket, and the one below `common.path_prefix`.
fn default_directories(settings: &SharedSettings) -> Result<Vec<String>, OpenError> {
    let SharedSettings { common, storage, .. } = settings;
    let mut stores = Vec::new();
    if common.path_prefix.is_empty() || names_directory(settings) {
        stores.push(Backend::without_bucket(&common.storage, storage)?);
    }
    if !common.path_prefix.is_empty() {
        let root = Path::new(&common.path_prefix).join("chunks");
        stores.push(Backend::of_directory(
            &root.join(storage.object_prefix.trim_matches('/')).to_string_lossy(),
        ));
        stores.push(Backend::of_directory(&root.to_string_lossy()));
    }
    stores.iter().filter_map(|store| store.location().transpose()).collect()
}

fn names_directory(SharedSettings { common, storage, .. }: &SharedSettings) -> bool {
    let directories = [
        &storage.filesystem.directory,
        &storage.object_store.filesystem.dir,
        &common.storage.filesystem.chunks_directory,
        &common.storage.object_store.filesystem.dir,
    ];
    directories.iter().any(|directory| !directory.is_empty())
}

fn open_local(env: &Env, directory: &str) -> Result<Option<Store>, String> {
    if !Backend::has_used(Path::new(directory)) {
        return Ok(None);
    }
    let metrics = Registry::default();
    let backing =
        Backend::of_directory(directory).open(&|_| None, &metrics).map_err(|error| with_causes(&error))?;
    Ok(Some(Store::new(backing, StoreOptions::default(), env.clone(), &metrics)))
}

#[cfg(test)]
mod tests;
