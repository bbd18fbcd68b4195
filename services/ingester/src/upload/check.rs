//! Checks that the object store still has the segments that this node names, and uploads lost ones again.
//!
//! A bucket that is restored from a backup lacks the newest segments. Checking all of them all the time would cost too
//! many requests. So the node takes samples, and checks all only at its start, after an outage, and when one is lost. It
//! also checks each segment before it removes the file.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use larch_store::{Catalog, FactKind, FactName, Key, NewSegment};
use larch_telemetry::Registry;
use tracing::{error, warn};

use super::Uploader;
use super::attempt::{fact_id, put_object};
use super::cleanup::{Entry, forget};
use super::error::UploadError;

/// The samples take up to four small requests, which cost a cent a day on S3.
const CHECK_EVERY: Duration = Duration::from_secs(15);

/// Runs for ever.
pub(crate) async fn check_uploads(uploader: Arc<Uploader>) {
    let (env, list) = (&uploader.shared.env, &uploader.handed_over);
    let keep = uploader.settings.keep_handed_over;
    let (mut checks_all, mut newest) = (true, None);
    loop {
        let due = list.due(env.clock.monotonic(), keep);
        // Older than any loss since the last round, and unlikely to be in a backup.
        let previous = std::mem::replace(&mut newest, list.newest());
        let samples = previous.into_iter().chain(list.sample(&env.random));
        let chosen = if checks_all { list.all() } else { samples.chain(due.iter().cloned()).collect() };
        match check_all(&uploader, chosen).await {
            Ok(has_found_loss) => {
                forget(&uploader, due).await;
                checks_all = has_found_loss && !checks_all;
                if checks_all {
                    continue;
                }
            }
            Err(problem) => {
                warn!(error = %problem.text(), "cannot check the uploaded segments; their files stay");
                checks_all = true;
            }
        }
        env.sleep(CHECK_EVERY.min(keep)).await;
    }
}

/// Returns whether a segment was lost.
async fn check_all(uploader: &Uploader, entries: Vec<Entry>) -> Result<bool, UploadError> {
    if entries.is_empty() {
        return Ok(false);
    }
    // The catalog of the process remembers merges that the store may have lost too.
    let catalog = Catalog::new(uploader.store.clone(), uploader.shared.env.clone(), &Registry::default());
    let calls = entries.into_iter().map(|entry| check(uploader, &catalog, entry));
    let mut results = stream::iter(calls.collect::<Vec<_>>()).buffer_unordered(uploader.settings.parallel);
    let mut has_found_loss = false;
    while let Some(result) = results.next().await {
        has_found_loss |= result?;
    }
    Ok(has_found_loss)
}

/// Returns whether the segment was lost.
async fn check(uploader: &Uploader, catalog: &Catalog, named: Entry) -> Result<bool, UploadError> {
    let (tenant, entry) = (&named.tenant.id, &named.segment.entry);
    let add = Key::fact(tenant, entry.partition, FactName { kind: FactKind::Add, id: fact_id(entry.id) });
    let object = Key::segment(tenant, entry.partition, entry.id);
    if named.segment.is_lost()
        || exists(uploader, &add).await? && (entry.embedded.is_some() || exists(uploader, &object).await?)
    {
        return Ok(false);
    }
    let view = catalog.view(tenant, entry.partition, CHECK_EVERY).await.map_err(UploadError::Find)?;
    if view.is_removed(entry.id) {
        return Ok(false);
    }
    match upload_again(uploader, &named).await {
        Ok(()) => {
            uploader.metrics.repeated_uploads.inc();
            warn!(%tenant, segment = %entry.id, "the object store has lost a segment; it was uploaded again");
        }
        Err(problem @ (UploadError::File(_) | UploadError::Rewrite(_))) => {
            if named.segment.is_file_removed() {
                named.segment.set_lost();
            }
            error!(
                %tenant, segment = %entry.id, first = %entry.first, last = %entry.last, rows = entry.rows,
                error = %problem.text(), "the object store has lost a segment, and its file cannot be read: queries lack its rows"
            );
        }
        Err(problem) => return Err(problem),
    }
    Ok(true)
}

async fn exists(uploader: &Uploader, key: &Key) -> Result<bool, UploadError> {
    match uploader.store.head(key).await {
        Ok(_) => Ok(true),
        Err(error) if error.is_missing() => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The segment keeps its id, because backups and the reports of other nodes name it too.
async fn upload_again(uploader: &Uploader, Entry { tenant, segment }: &Entry) -> Result<(), UploadError> {
    // The reference keeps the file on the disk.
    let (file, id) = (Arc::clone(&segment.file), segment.entry.id);
    let upload = async {
        let open = uploader.shared.files.open(&file).await.map_err(UploadError::File)?;
        let NewSegment { carried, .. } = put_object(uploader, &tenant.id, &file, &open, id).await?;
        let new = NewSegment { entry: segment.entry.clone(), carried };
        uploader.catalog.add_again(&tenant.id, fact_id(id), new).await.map_err(UploadError::Add)
    };
    tokio::time::timeout(uploader.settings.timeout, upload).await.map_err(|_| UploadError::Timeout)?
}
