//! Flushes one tenant.

use std::sync::Arc;

use tracing::{error, info};

use super::Flusher;
use super::metrics::{FlushReason, FlushResult};
use super::segment_writer::{FileOwner, FlushError, write_files};
use super::set_aside::{remove_obsolete, set_aside};
use crate::record::{FlushRecord, encode_flush};
use crate::shared::Shared;
use crate::tenants::Tenant;
use crate::tenants::rows::FrozenRows;

/// Flushes all rows that the tenant has in memory now. Returns the number of segment files.
pub(super) async fn flush_tenant(
    flusher: &Flusher,
    tenant: &Arc<Tenant>,
    reason: FlushReason,
) -> Result<usize, FlushError> {
    let _lock = tenant.flushes.lock.lock().await;
    tenant.rows.freeze();
    let mut count = 0;
    while let Some(frozen) = tenant.rows.oldest_frozen() {
        match flush_rows(flusher, tenant, frozen, reason).await {
            Ok(files) => count += files,
            Err(problem) => {
                let failures = tenant.flushes.add_failure(flusher.shared.env.clock.monotonic());
                flusher.note_failure();
                let source = std::error::Error::source(&problem).map(ToString::to_string);
                error!(tenant = %tenant.id, failures, error = %problem, source, "flush failed");
                flusher.metrics.failures.inc();
                flusher.metrics.checkpoints.failed.inc();
                if tenant.flushes.is_blocked() {
                    set_aside(flusher, tenant).await;
                }
                return Err(problem);
            }
        }
        tenant.flushes.reset_failures();
    }
    remove_obsolete(flusher, tenant).await;
    Ok(count)
}

async fn flush_rows(
    flusher: &Flusher,
    tenant: &Arc<Tenant>,
    frozen: Arc<FrozenRows>,
    reason: FlushReason,
) -> Result<usize, FlushError> {
    let Shared { env, node, log, files: segment_files, .. } = &*flusher.shared;
    let started = env.clock.monotonic();
    flusher.metrics.checkpoints.started.inc();
    let rows = frozen.rows.usage();
    let upto = frozen.upto;
    let files = match frozen.written() {
        // An earlier flush wrote the files and could not confirm their record. The record may be in the log, so the
        // files must stay.
        Some(files) => files.clone(),
        None => {
            let env = env.clone();
            let node = node.log_id;
            let metrics = flusher.metrics.clone();
            let tenant = tenant.id.clone();
            let frozen_rows = Arc::clone(&frozen);
            let write = segment_files.run(move |dir| {
                let owner = FileOwner { tenant: &tenant, node };
                write_files(dir, &owner, &frozen_rows.rows, &env, &metrics)
            });
            frozen.set_written(write.await??).clone()
        }
    };
    // Frees the rows as soon as the tenant drops them.
    drop(frozen);
    // The files are synced before the record that lists them, and the record is durable before the rows leave memory
    // and the log. In any other order, a crash in between would leave no copy.
    let submit = |record: &FlushRecord| log.submit(encode_flush(&tenant.id, record));
    let logged = tenant.rows.with_flush_record(Some(upto), &files, submit)?.written().await?;
    tenant.rows.finish_flush(files.clone(), Some(logged));
    flusher.uploader.enqueue(tenant, &files);
    flusher.shared.tenants.update_memory(tenant);
    tenant.flushes.done.notify_waiters();
    let took = env.clock.monotonic().since(started);
    flusher.metrics.count_flush(&FlushResult { reason, rows, files: &files, took }, env.clock.now());
    let bytes: u64 = files.iter().map(|file| file.bytes).sum();
    info!(
        tenant = %tenant.id,
        rows = rows.rows,
        raw_bytes = rows.raw_bytes,
        files = files.len(),
        bytes,
        duration = ?took,
        "rows flushed"
    );
    Ok(files.len())
}
