//! Restores rows that an earlier process has set aside. The log may not have them any more.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;

use larch_proto::WalPosition;
use larch_runtime::StartError;
use larch_types::NodeId;
use larch_wal::Dir;
use tracing::{error, info};

use super::file_records::FileRecords;
use super::{Replay, ReplayResult};
use crate::flush::set_aside_file::{RecoveredSetAsideFile, read, remove, remove_unfinished};
use crate::record::{self, Content};
use crate::tenants::rows::FLUSH_BYTES;

/// Applies all set-aside files. Returns the positions of their pushes, which the replay of the log skips.
pub(super) fn apply_files(
    replay: &Replay,
    dir: &dyn Dir,
    node: NodeId,
    file_records: &FileRecords,
    result: &mut ReplayResult,
) -> Result<HashSet<WalPosition>, StartError> {
    let mut positions = HashSet::new();
    for name in dir.list().map_err(failed)? {
        remove_unfinished(dir, &name).map_err(failed)?;
        let Some(found) = read(dir, &name).map_err(failed)? else { continue };
        if found.file.is_damaged {
            replay.metrics.unreadable_records.add(found.corruptions.max(1));
            error!(
                tenant = %found.tenant, file = %name, damaged = found.corruptions,
                "a file of set-aside rows is damaged; its readable rows are restored"
            );
        }
        let has_own_positions = found.node == Some(node);
        if has_own_positions {
            positions.extend(found.records.iter().map(|(position, _)| *position));
        }
        apply_file(replay, dir, found, has_own_positions, file_records, result)?;
    }
    Ok(positions)
}

/// `has_own_positions` tells whether the positions in the file are those of this node's log.
fn apply_file(
    replay: &Replay,
    dir: &dyn Dir,
    found: RecoveredSetAsideFile,
    has_own_positions: bool,
    file_records: &FileRecords,
    result: &mut ReplayResult,
) -> Result<(), StartError> {
    let RecoveredSetAsideFile { file, tenant: id, records, .. } = found;
    let file = Arc::new(file);
    let flushed_upto = file_records.flushed_upto(&id);
    let mut rows = 0;
    for (position, bytes) in records {
        if has_own_positions && position <= flushed_upto {
            continue;
        }
        let Ok(record) = record::decode(bytes) else {
            replay.metrics.unreadable_records.inc();
            error!(tenant = %id, file = %file.name, position = position.0, "a set-aside record cannot be decoded and is skipped");
            continue;
        };
        let Content::Push(push, origin) = record.content else { continue };
        rows += push.streams.iter().map(|stream| stream.entries.len()).sum::<usize>();
        let position = if has_own_positions { position } else { flushed_upto };
        replay.apply_push(&result.tenants, &id, position, push, &origin);
        let tenant = result.tenants.find_or_create(&id);
        if tenant.rows.stats().raw_bytes >= FLUSH_BYTES {
            tenant.rows.freeze_set_aside(&file);
        }
    }
    if rows == 0 {
        // The process died after it had flushed the rows and before it had removed the file.
        return remove(dir, &[file]).map_err(failed);
    }
    info!(tenant = %id, file = %file.name, rows, "set-aside rows restored");
    let tenant = result.tenants.find_or_create(&id);
    tenant.rows.freeze_set_aside(&file);
    tenant.flushes.restore_blocked();
    result.tenants.update_memory(&tenant);
    result.set_aside_bytes += file.bytes;
    Ok(())
}

fn failed(error: io::Error) -> StartError {
    StartError::caused_by("read the files of set-aside rows in ingester.wal.dir", error)
}
