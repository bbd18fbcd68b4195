//! Frees old log files by copying their few remaining rows to the end of the log.
//!
//! A flush writes a segment file, three log records and an object, even for a single row. A copy only repeats the log
//! records, unchanged. The old record is needed until the tenant knows the position of its copy, so a crash leaves one
//! of them or both, and a replay reads both as one row.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use larch_proto::WalPosition;
use larch_store::EMBED_BELOW_BYTES;
use larch_wal::{CopyError, Dir, LogFile, Position, read_records};
use tokio::sync::MutexGuard;
use tracing::{error, info};

use super::Flusher;
use super::file_records::RECORDS_AT_ONCE;
use crate::record::tenant_of_push;
use crate::segment_file::SegmentFiles;
use crate::shared::capacity::MAX_LOG_FILES;
use crate::shared::log::{IngesterLog, LogError};
use crate::tenants::Tenant;
use crate::tenants::rows::RowStats;

/// A tenant with fewer raw bytes in memory is small. Its segment, of about a tenth of the size, would have no object of
/// its own. A larger one is worth a flush.
const SMALL_BYTES: usize = 10 * EMBED_BELOW_BYTES as usize;

/// At most a quarter of an old file is copied, the smallest remainders first; tenants with more are flushed. This way
/// the log always gets shorter, and at most a quarter of its records are copies.
const MAX_COPIED_SHARE: u64 = 4;

/// Why an old log file stays.
#[derive(Debug, thiserror::Error)]
enum CopyForwardError {
    #[error("read an old log file")]
    Read(#[from] CopyError),
    #[error("log rows again")]
    Log(#[from] LogError),
    #[error("the process is stopping")]
    Stopped,
}

/// The rows of one tenant whose only copy on disk is in an old log file.
struct Remainder<'t> {
    tenant: &'t Arc<Tenant>,
    /// Keeps the tenant from being flushed meanwhile.
    _lock: MutexGuard<'t, ()>,
    /// Earlier records are in segment files or were copied before.
    from: WalPosition,
}

/// Where the records of one tenant belong.
#[derive(Clone, Copy)]
struct CopyTarget {
    /// Index of the tenant's remainder.
    index: usize,
    from: WalPosition,
}

/// By the tenant's name.
type WantedRecords = HashMap<Vec<u8>, CopyTarget>;

/// A record that is to be copied.
struct Record {
    /// Index of the remainder that it belongs to.
    index: usize,
    bytes: Bytes,
}

pub(super) const fn is_small(stats: &RowStats) -> bool {
    stats.frozen == 0 && stats.raw_bytes < SMALL_BYTES
}

/// Copies the rows of small tenants out of the old log files. Returns the tenants that must be flushed instead: those
/// that have too many rows to copy, and all of them if an old file cannot be read.
///
/// # Cancel safety
/// Old records are needed until their copies are known. Records that were copied already are copied again.
pub(super) async fn free_log_files(flusher: &Flusher, mut tenants: Vec<Arc<Tenant>>) -> Vec<Arc<Tenant>> {
    let files = flusher.shared.log.files();
    let old = files.len().saturating_sub(MAX_LOG_FILES);
    let mut to_flush = Vec::new();
    for file in &files[..old] {
        match free_log_file(flusher, &tenants, *file).await {
            Ok(too_large) => {
                let names: HashSet<_> = too_large.iter().map(|tenant| &tenant.id).collect();
                tenants.retain(|tenant| !names.contains(&tenant.id));
                to_flush.extend(too_large);
            }
            Err(problem) => {
                let source = std::error::Error::source(&problem).map(ToString::to_string);
                error!(first = file.first.0, error = %problem, source, "an old log file cannot be freed");
                // A log that takes no copies takes no flush records either. The next check tries again.
                if !matches!(problem, CopyForwardError::Log(_)) {
                    to_flush.append(&mut tenants);
                }
                break;
            }
        }
    }
    to_flush
}

/// Returns the tenants that have too many rows in the file.
async fn free_log_file(
    flusher: &Flusher,
    tenants: &[Arc<Tenant>],
    file: LogFile,
) -> Result<Vec<Arc<Tenant>>, CopyForwardError> {
    let end = WalPosition(file.end.0);
    let remainders = find_remainders(tenants, end);
    if remainders.is_empty() {
        return Ok(Vec::new());
    }
    let files = &flusher.shared.files;
    let mut wanted = WantedRecords::new();
    for (index, remainder) in remainders.iter().enumerate() {
        let name = remainder.tenant.id.as_str().as_bytes().to_vec();
        wanted.insert(name, CopyTarget { index, from: remainder.from });
    }
    let sizes = measure(files, file, wanted.clone(), remainders.len()).await?;
    let chosen = smallest(&sizes, file.bytes / MAX_COPIED_SHARE);
    wanted.retain(|_, wanted| chosen.contains(&wanted.index));
    let records = read_all(files, file, wanted).await?;
    copy(&flusher.shared.log, &remainders, &records).await?;
    let mut too_large = Vec::new();
    for (index, remainder) in remainders.iter().enumerate() {
        match chosen.contains(&index) {
            true => remainder.tenant.rows.release_log_before(end),
            false => too_large.push(Arc::clone(remainder.tenant)),
        }
    }
    let bytes = records.iter().map(|record| record.bytes.len() as u64).sum();
    flusher.metrics.copied_bytes.add(bytes);
    info!(
        first = file.first.0,
        tenants = chosen.len(),
        records = records.len(),
        bytes,
        flushed = too_large.len(),
        "rows of an old log file copied to the end of the log"
    );
    Ok(too_large)
}

/// Small tenants that have rows before `end`, locked against flushes.
fn find_remainders(tenants: &[Arc<Tenant>], end: WalPosition) -> Vec<Remainder<'_>> {
    let mut remainders = Vec::new();
    for tenant in tenants {
        // If the tenant is being flushed, its rows leave the file anyway.
        let Ok(lock) = tenant.flushes.lock.try_lock() else { continue };
        let stats = tenant.rows.stats();
        if let Some(from) = stats.oldest_unflushed.filter(|oldest| *oldest < end && is_small(&stats)) {
            remainders.push(Remainder { tenant, _lock: lock, from });
        }
    }
    remainders
}

/// Indexes of the smallest sizes that together are at most `max`.
fn smallest(sizes: &[u64], max: u64) -> HashSet<usize> {
    let mut indexes: Vec<usize> = (0..sizes.len()).collect();
    indexes.sort_by_key(|index| sizes[*index]);
    let mut remaining = max;
    let mut chosen = HashSet::new();
    for index in indexes {
        let Some(less) = remaining.checked_sub(sizes[index]) else { break };
        remaining = less;
        chosen.insert(index);
    }
    chosen
}

/// Bytes of each remainder in the file.
async fn measure(
    files: &SegmentFiles,
    file: LogFile,
    wanted: WantedRecords,
    count: usize,
) -> Result<Vec<u64>, CopyForwardError> {
    let measure = move |dir: &dyn Dir| {
        let mut sizes = vec![0; count];
        read(dir, file, &wanted, |index, record| sizes[index] += record.len() as u64)?;
        Ok(sizes)
    };
    files.run(measure).await.map_err(|_| CopyForwardError::Stopped)?
}

/// Reads the wanted records: at most a quarter of the file.
async fn read_all(
    files: &SegmentFiles,
    file: LogFile,
    wanted: WantedRecords,
) -> Result<Vec<Record>, CopyForwardError> {
    let read_all = move |dir: &dyn Dir| {
        let mut records = Vec::new();
        read(dir, file, &wanted, |index, record| {
            records.push(Record { index, bytes: Bytes::copy_from_slice(record) });
        })?;
        Ok(records)
    };
    files.run(read_all).await.map_err(|_| CopyForwardError::Stopped)?
}

/// Visits the wanted records of the file. Blocks.
fn read(
    dir: &dyn Dir,
    file: LogFile,
    wanted: &WantedRecords,
    mut visit: impl FnMut(usize, &[u8]),
) -> Result<(), CopyError> {
    if wanted.is_empty() {
        return Ok(());
    }
    read_records(dir, &[file], &(file.first..=file.end), |position, record| {
        let found = tenant_of_push(record).and_then(|name| wanted.get(name));
        if let Some(CopyTarget { index, from }) = found
            && Position(from.0) <= position
        {
            visit(*index, record);
        }
        Ok(())
    })
}

async fn copy(
    log: &IngesterLog,
    remainders: &[Remainder<'_>],
    records: &[Record],
) -> Result<(), CopyForwardError> {
    for records in records.chunks(RECORDS_AT_ONCE) {
        let mut pending = Vec::with_capacity(records.len());
        for record in records {
            pending.push((record.index, log.submit(record.bytes.clone())?));
        }
        for (index, record) in pending {
            remainders[index].tenant.rows.note_copied_push(record.written().await?);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn takes_the_smallest_that_fit_together() {
        let check = |sizes: &[u64], max: u64, chosen: &[usize]| {
            assert_eq!(smallest(sizes, max), chosen.iter().copied().collect(), "{sizes:?} {max}");
        };
        check(&[], 10, &[]);
        check(&[5, 0, 11, 4], 10, &[0, 1, 3]);
        check(&[5, 0, 11, 4], 8, &[1, 3]);
        check(&[5, 0, 11, 4], 0, &[1]);
        check(&[u64::MAX, u64::MAX], u64::MAX, &[0]);
    }
}
