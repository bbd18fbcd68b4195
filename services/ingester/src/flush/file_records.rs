//! Repeats the log records about segment files, so that old log files can be deleted.

use std::sync::Arc;

use tracing::error;

use super::Flusher;
use super::set_aside::remove_obsolete;
use crate::record::{HandOverRecord, UploadStartRecord, encode_flush, encode_hand_over, encode_upload_start};
use crate::segment_file::SegmentFile;
use crate::segment_file::handed_over::HandedOverSegment;
use crate::shared::Shared;
use crate::shared::log::{IngesterLog, LogError};
use crate::tenants::Tenant;

/// Records that are submitted before their results are awaited: a tenth of the log's queue.
pub(super) const RECORDS_AT_ONCE: usize = 1000;

/// A smaller log is not worth a new file and new records.
const SMALL_LOG_BYTES: u64 = 1 << 20;

/// Number of log files that may stay after the next flushes. If no rows are left in the log afterwards, only the newest
/// file stays. It is closed first if it contains pushes, so that it can be deleted too.
pub(super) fn files_to_keep(flusher: &Flusher, flushes_all: bool) -> usize {
    let Shared { log, tenants, capacity, .. } = &*flusher.shared;
    let has_no_rows = || tenants.all().iter().all(|tenant| tenant.rows.stats().rows == 0);
    if log.used_bytes() < SMALL_LOG_BYTES || !(flushes_all || has_no_rows()) {
        return capacity.max_log_files();
    }
    if log.files().last().is_some_and(|newest| newest.first.0 <= log.applied().0) {
        log.rotate();
    }
    1
}

/// Repeats the records of each tenant that are in an older log file than the `max_files` newest ones, and writes those that
/// a start has not written yet.
pub(crate) async fn repeat_file_records(flusher: &Flusher, max_files: usize) {
    let log = &flusher.shared.log;
    let files = log.files();
    let keep_from = files.len().checked_sub(max_files).map_or(1, |first| files[first].first.0);
    for tenant in flusher.shared.tenants.all() {
        if tenant.rows.oldest_file_record().is_none_or(|oldest| oldest.0 >= keep_from) {
            continue;
        }
        if let Err(problem) = write_file_records(log, &tenant).await {
            error!(tenant = %tenant.id, error = %problem, "cannot log the names of segment files again");
            return;
        }
        remove_obsolete(flusher, &tenant).await;
    }
}

async fn write_file_records(log: &IngesterLog, tenant: &Tenant) -> Result<(), LogError> {
    let _lock = tenant.flushes.lock.lock().await;
    let submit = |record: &_| log.submit(encode_flush(&tenant.id, record));
    let logged = tenant.rows.with_flush_record(None, &[], submit)?.written().await?;
    tenant.rows.set_files_logged(logged);
    let uploading: Vec<_> =
        tenant.rows.files().into_iter().filter(|file| file.upload.start().is_some()).collect();
    for files in uploading.chunks(RECORDS_AT_ONCE) {
        write_upload_starts(log, tenant, files).await?;
    }
    for segments in tenant.rows.handed_over().chunks(RECORDS_AT_ONCE) {
        write_hand_overs(log, tenant, segments).await?;
    }
    Ok(())
}

async fn write_upload_starts(
    log: &IngesterLog,
    tenant: &Tenant,
    files: &[Arc<SegmentFile>],
) -> Result<(), LogError> {
    let mut pending = Vec::with_capacity(files.len());
    for file in files {
        let Some(start) = file.upload.start() else { continue };
        let record = UploadStartRecord { file: file.id(), segment: start.segment };
        pending.push((file, start, log.submit(encode_upload_start(&tenant.id, record))?));
    }
    for (file, start, record) in pending {
        file.upload.move_start_record(start.segment, record.written().await?);
    }
    Ok(())
}

async fn write_hand_overs(
    log: &IngesterLog,
    tenant: &Tenant,
    segments: &[Arc<HandedOverSegment>],
) -> Result<(), LogError> {
    let mut pending = Vec::with_capacity(segments.len());
    for segment in segments {
        let record = HandOverRecord { file: segment.file_id(), entry: segment.entry.clone() };
        pending.push((segment, log.submit(encode_hand_over(&tenant.id, &record))?));
    }
    for (segment, record) in pending {
        segment.move_record(record.written().await?);
    }
    Ok(())
}
