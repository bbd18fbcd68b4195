//! Deletes the days of the audit log that are older than its retention. Only compactors run it.
//!
//! A record announces the deletion and reaches the store first. So verification can tell retention from tampering,
//! whatever the setting is by then.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use larch_runtime::Env;
use larch_store::{AUDIT_CHECKPOINTS, Folder, ObjectError, Store, list};
use larch_types::{Day, Span, with_causes};
use tracing::warn;

use super::chain::{ChainId, Checkpoint, FOLDER, FileId};
use super::journal::{Journal, Rank};
use super::record::Record;
use super::upload::Uploader;

const SWEEP_EVERY: Duration = Duration::from_hours(1);
const PARALLEL_DELETES: usize = 8;
/// A checkpoint has about a hundred bytes.
const MAX_CHECKPOINT_BYTES: u64 = 4 << 10;

/// Sweeps until the future is dropped.
pub(super) async fn run(env: Env, journal: Arc<Journal>, uploader: Arc<Uploader>, retention: Span) {
    loop {
        env.sleep(env.random.jitter(SWEEP_EVERY, 0.1)).await;
        if let Err(error) = Box::pin(sweep(&env, &journal, &uploader, retention)).await {
            warn!(error, "cannot delete old records of the audit log");
        }
    }
}

async fn sweep(env: &Env, journal: &Journal, uploader: &Uploader, retention: Span) -> Result<(), String> {
    let store = &uploader.store;
    let now = env.clock.now();
    let keeps_from = now.minus(retention).day();
    let names = store.folders(&Folder::access(&[FOLDER])).await.map_err(|error| with_causes(&error))?;
    let mut days: Vec<Day> = names.iter().filter_map(|name| name.parse().ok()).collect();
    days.retain(|day| *day < keeps_from);
    if days.is_empty() {
        return Ok(());
    }
    let record = Record { keeps_from: Some(keeps_from.to_string()), ..Record::of_event("retention", now) };
    journal.add_synced(&record, Rank::Admin).await?;
    uploader.upload_all().await?;
    delete(store, days, keeps_from).await.map_err(|error| with_causes(&error))
}

async fn delete(store: &Store, days: Vec<Day>, keeps_from: Day) -> Result<(), ObjectError> {
    for object in list(store, &Folder::access(&[FOLDER, AUDIT_CHECKPOINTS])).await? {
        let Ok(chain) = object.name.parse::<ChainId>() else { continue };
        // The time of an object changes in a restore, so its content decides.
        let bytes = match store.get(&Checkpoint::key(chain), MAX_CHECKPOINT_BYTES).await {
            Err(error) if !error.failure().is_transient() => continue,
            bytes => bytes?,
        };
        let file = serde_json::from_slice::<Checkpoint>(&bytes)
            .ok()
            .and_then(|read| read.checkpoint.parse::<FileId>().ok());
        if file.is_some_and(|file| file.day < keeps_from) {
            store.delete(&Checkpoint::key(chain)).await?;
        }
    }
    for day in days {
        let objects = list(store, &Folder::access(&[FOLDER, &day.to_string()])).await?;
        let files: Vec<FileId> =
            objects.iter().filter_map(|object| format!("{day}/{}", object.name).parse().ok()).collect();
        let deletes = stream::iter(files).map(|file| async move { store.delete(&file.key()).await });
        deletes.buffer_unordered(PARALLEL_DELETES).try_collect::<()>().await?;
    }
    Ok(())
}
