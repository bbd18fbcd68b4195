//! Flushes that a client or a shutdown asks for.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use larch_logql::QueryBudget;
use larch_proto::{AccessPolicy, FlushRequest, FlushResponse, Selection};
use larch_rpc::CallError;
use larch_runtime::Scope;
use larch_store::StreamSelection;
use larch_types::{ByteSize, ErrorKind, Timestamp};
use tokio::sync::oneshot;

use super::Flusher;
use super::metrics::FlushReason;
use super::tenant::flush_tenant;
use crate::segment_file::SegmentFile;
use crate::selection::compile_selection;
use crate::tenants::Tenant;
use crate::tenants::rows::RowLocation;

/// How often [`flush_everything`] looks for rows that are still in memory.
const REPEAT_EVERY: Duration = Duration::from_secs(1);

/// Flushes what a client has asked for, in a task of its own: the flush goes on if the client goes away.
///
/// # Cancel safety
/// A caller that goes away only loses the answer.
pub(crate) async fn flush_on_demand(
    flusher: &Arc<Flusher>,
    scope: &Scope,
    request: FlushRequest,
) -> Result<FlushResponse, CallError> {
    let (sender, answer) = oneshot::channel();
    let flusher = Arc::clone(flusher);
    let inner = scope.clone();
    scope.spawn("ingester-flush", async move {
        if let Some(flushed) = inner.until_cancelled(flush(&flusher, &request)).await {
            // The client may be gone.
            drop(sender.send(flushed));
        }
    });
    answer.await.map_err(|_| CallError::new(ErrorKind::Unavailable, "Ingester is shutting down"))?
}

/// Flushes the tenants that have matching streams in memory. All rows of such a tenant are flushed.
///
/// A failure does not keep other tenants from being flushed; the first one is returned in the end. With
/// `wait_for_upload`, the answer comes when all files of the tenants are uploaded, or with the first upload that fails.
async fn flush(flusher: &Flusher, request: &FlushRequest) -> Result<FlushResponse, CallError> {
    let tenants = match &request.tenant {
        None => flusher.shared.tenants.all(),
        Some(tenant) => flusher.shared.tenants.find(tenant).into_iter().collect(),
    };
    let selection = match request.any_of.as_slice() {
        [] => None,
        any_of => Some(compile_selection(&Selection {
            any_of: any_of.to_vec(),
            policy: AccessPolicy::Unrestricted,
            start: Timestamp::MIN,
            end: Timestamp::MAX,
            shard: None,
        })?),
    };
    let mut segments = 0;
    let mut files = Vec::new();
    let mut failure = None;
    for tenant in tenants {
        if selection.as_ref().is_none_or(|selection| has_streams_in_memory(&tenant, selection)) {
            match flush_tenant(flusher, &tenant, FlushReason::Forced).await {
                Ok(count) => segments += count as u64,
                Err(problem) => failure = failure.or(Some(problem)),
            }
        }
        files.extend(tenant.rows.files());
    }
    flusher.release_log();
    if let Some(problem) = failure {
        return Err(CallError::new(ErrorKind::Internal, problem.to_string()));
    }
    if request.wait_for_upload {
        flusher.uploader.retry_now();
        wait_for_uploads(flusher, files).await?;
    }
    Ok(FlushResponse { segments })
}

fn has_streams_in_memory(tenant: &Tenant, selection: &StreamSelection) -> bool {
    let unlimited = QueryBudget::new(ByteSize::bytes(u64::MAX));
    for location in tenant.rows.view().locations {
        let RowLocation::Memory(source) = location else { continue };
        // Rows in memory are always readable. If they were not, the flush would report it.
        if selection.streams(&source, &unlimited).map_or(true, |streams| !streams.is_empty()) {
            return true;
        }
    }
    false
}

async fn wait_for_uploads(flusher: &Flusher, files: Vec<Arc<SegmentFile>>) -> Result<(), CallError> {
    let mut tries = flusher.uploader.tries();
    let mut waiting: Vec<_> = files.into_iter().map(|file| (file.upload.failures().count, file)).collect();
    loop {
        tries.mark_unchanged();
        waiting.retain(|(_, file)| !file.upload.is_finished());
        for (failures_before, file) in &waiting {
            let failures = file.upload.failures();
            if let Some(failure) = failures.last
                && failures.count > *failures_before
            {
                return Err(failure);
            }
        }
        if waiting.is_empty() {
            return Ok(());
        }
        // Never fails: the uploader has the sender, and it is borrowed here.
        drop(tries.changed().await);
    }
}

/// Flushes and uploads all data, and retries until nothing is left. The caller refuses new pushes and sets a time limit.
///
/// # Cancel safety
/// Finished flushes and uploads stay finished.
pub(crate) async fn flush_everything(flusher: &Flusher) {
    let mut tries = flusher.uploader.tries();
    flush_all_tenants(flusher, true).await;
    flusher.uploader.retry_now();
    loop {
        let mut repeat = pin!(flusher.shared.env.sleep(REPEAT_EVERY));
        loop {
            tries.mark_unchanged();
            if flusher.backlog().is_empty() {
                return;
            }
            if let Either::Right(_) = select(pin!(tries.changed()), &mut repeat).await {
                break;
            }
        }
        // Some flushes may have failed, and some pushes were still on their way through the log.
        flush_all_tenants(flusher, false).await;
    }
}

/// `ignores_backoff` also flushes tenants whose last flush has failed a moment ago.
async fn flush_all_tenants(flusher: &Flusher, ignores_backoff: bool) {
    for tenant in flusher.shared.tenants.all() {
        if ignores_backoff || tenant.flushes.may_try(flusher.shared.env.clock.monotonic()) {
            // A failure is logged there, and the rows stay in the log.
            drop(flush_tenant(flusher, &tenant, FlushReason::Forced).await);
        }
    }
    flusher.release_log();
}
