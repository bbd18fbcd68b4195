//! Checks that the object store still has the segments that this node names, and uploads lost ones again.
//!
//! A bucket that is restored from an archive lacks the newest segments. Checking all of them all the time would cost
//! too many requests. So the node takes samples, and checks all only at its start, after an outage, and when one is
//! lost. It also checks each segment before it removes the file.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use larch_store::{Catalog, CatalogError, FactKind, FactName, Key, NewSegment};
use larch_telemetry::Registry;
use larch_types::SegmentId;
use tracing::{error, warn};

use super::Uploader;
use super::cleanup::{Entry, forget};
use super::error::UploadError;
use super::steps::{fact_id, put_object};

/// The samples take up to four small requests, which cost a cent a day on S3.
const CHECK_EVERY: Duration = Duration::from_secs(15);

/// Failed tries to upload a lost segment until it is given up: an hour. Until then, its file stays.
const MAX_FAILURES: u32 = 240;

/// Result of checking some segments.
#[derive(Default)]
struct Findings {
    has_new_loss: bool,
    /// Lost segments that could not be uploaded yet.
    failed: Vec<Entry>,
}

/// Runs for ever.
pub(crate) async fn check_uploads(uploader: Arc<Uploader>) {
    let env = &uploader.shared.env;
    let list = &uploader.handed_over;
    let keep = uploader.settings.keep_handed_over;
    let mut checks_all = true;
    let mut newest = None;
    let mut failed = Vec::new();
    loop {
        let mut due = list.due(env.clock.monotonic(), keep);
        // Older than any loss since the last round, and unlikely to be in an archive.
        let previous = std::mem::replace(&mut newest, list.newest());
        let samples = previous.into_iter().chain(list.sample(&env.random)).chain(std::mem::take(&mut failed));
        let chosen = if checks_all { list.all() } else { samples.chain(due.iter().cloned()).collect() };
        match check_all(&uploader, chosen).await {
            Ok(findings) => {
                failed = findings.failed;
                let kept: BTreeSet<SegmentId> = failed.iter().map(|entry| entry.segment.file_id()).collect();
                due.retain(|entry| !kept.contains(&entry.segment.file_id()));
                forget(&uploader, due).await;
                checks_all = findings.has_new_loss && !checks_all;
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

/// Fails only if the store does.
async fn check_all(uploader: &Uploader, mut entries: Vec<Entry>) -> Result<Findings, UploadError> {
    let mut findings = Findings::default();
    entries.retain(|entry| !entry.segment.is_lost());
    entries.sort_by_key(|entry| entry.segment.file_id());
    entries.dedup_by_key(|entry| entry.segment.file_id());
    if entries.is_empty() {
        return Ok(findings);
    }
    // The catalog of the process remembers merges that the store may have lost too.
    let catalog = &Catalog::new(uploader.store.clone(), uploader.shared.env.clone(), &Registry::default());
    let mut calls = Vec::with_capacity(entries.len());
    for named in entries {
        calls.push(async move { (check(uploader, catalog, &named).await, named) });
    }
    let mut results = stream::iter(calls).buffer_unordered(uploader.settings.parallel);
    while let Some((result, named)) = results.next().await {
        match result {
            Ok(was_lost) => findings.has_new_loss |= was_lost,
            // A deleted bucket looks empty, and refuses only the upload.
            Err(
                problem @ (UploadError::Put(_)
                | UploadError::Add(CatalogError::Store(_))
                | UploadError::Timeout),
            ) => {
                return Err(problem);
            }
            Err(problem) => {
                let failures = count_failure(&named, &problem);
                findings.has_new_loss |= failures == 1;
                findings.failed.push(named);
            }
        }
    }
    Ok(findings)
}

/// Returns whether the segment was lost and is uploaded again.
async fn check(uploader: &Uploader, catalog: &Catalog, named: &Entry) -> Result<bool, UploadError> {
    let tenant = &named.tenant.id;
    let entry = &named.segment.entry;
    let add = Key::fact(tenant, entry.partition, FactName { kind: FactKind::Add, id: fact_id(entry.id) });
    let object = Key::segment(tenant, entry.partition, entry.id);
    if exists(uploader, &add).await? && (entry.embedded.is_some() || exists(uploader, &object).await?) {
        return Ok(false);
    }
    // If the catalog cannot be read, an upload does no harm: a removed segment stays removed.
    if catalog.view(tenant, entry.partition, CHECK_EVERY).await.is_ok_and(|view| view.is_removed(entry.id)) {
        return Ok(false);
    }
    upload_again(uploader, named).await?;
    uploader.metrics.repeated_uploads.inc();
    warn!(%tenant, segment = %entry.id, "the object store has lost a segment; it was uploaded again");
    Ok(true)
}

/// Returns the number of failures so far.
fn count_failure(Entry { tenant, segment }: &Entry, problem: &UploadError) -> u32 {
    let failures = segment.add_failure();
    let entry = &segment.entry;
    let error = problem.text();
    if segment.is_file_removed() || failures >= MAX_FAILURES {
        segment.set_lost();
        error!(
            tenant = %tenant.id, segment = %entry.id, first = %entry.first, last = %entry.last, rows = entry.rows, error,
            "the object store has lost a segment that cannot be uploaded again: its rows are lost"
        );
    } else {
        warn!(tenant = %tenant.id, segment = %entry.id, error, "cannot upload a lost segment again yet");
    }
    failures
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
    let file = Arc::clone(&segment.file);
    let id = segment.entry.id;
    let upload = async {
        let open = uploader.shared.files.open(&file).await.map_err(UploadError::File)?;
        let NewSegment { embedded_bytes, .. } = put_object(uploader, &tenant.id, &file, &open, id).await?;
        let new = NewSegment { entry: segment.entry.clone(), embedded_bytes };
        uploader.catalog.add_again(&tenant.id, fact_id(id), new).await.map_err(UploadError::Add)
    };
    tokio::time::timeout(uploader.settings.timeout, upload).await.map_err(|_| UploadError::Timeout)?
}
