//! Files with the log records of rows that are set aside.
//!
//! The first record has position 0 and contains the id of the node. The others are copies of the tenant's pushes with
//! their positions. Positions are only valid in the log of that node.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use larch_proto::WalPosition;
use larch_runtime::Env;
use larch_types::{NodeId, TenantId};
use larch_wal::{CopyError, CopyWriter, Dir, FileName, LogFile, Position, read_copy, read_records};

use crate::record::tenant_of_push;
use crate::segment_file::name;
use crate::tenants::rows::SetAsideFile;

/// Parameters of a copy.
pub(super) struct CopyRequest {
    pub(super) env: Env,
    pub(super) node: NodeId,
    pub(super) tenant: TenantId,
    pub(super) log_files: Vec<LogFile>,
    pub(super) range: RangeInclusive<Position>,
    pub(super) max_bytes: u64,
}

/// A finished copy.
pub(super) struct CopiedPushes {
    pub(super) file: SetAsideFile,
    pub(super) pushes: u64,
}

/// A file of an earlier process.
pub(crate) struct RecoveredSetAsideFile {
    pub(crate) file: SetAsideFile,
    pub(crate) tenant: TenantId,
    /// `None` if this record is damaged.
    pub(crate) node: Option<NodeId>,
    pub(crate) records: Vec<(WalPosition, Bytes)>,
    pub(crate) corruptions: u64,
}

impl CopyRequest {
    /// Writes a durable file. After an error, none is left. Blocks.
    pub(super) fn run(self, dir: &dyn Dir) -> Result<CopiedPushes, CopyError> {
        let id = self.env.new_segment_id();
        let unfinished = name::unfinished_set_aside(id, &self.tenant);
        let finished = name::set_aside(id, &self.tenant);
        let copied = self.write(dir, &unfinished, &finished);
        if copied.is_err() {
            // If this fails too, the next start removes them.
            drop(dir.remove(&unfinished));
            drop(dir.remove(&finished));
        }
        copied
    }

    fn write(
        &self,
        dir: &dyn Dir,
        unfinished: &FileName,
        finished: &FileName,
    ) -> Result<CopiedPushes, CopyError> {
        let mut copy =
            CopyWriter::create(dir, unfinished, Position::START, self.max_bytes, &self.env.random)?;
        copy.push(Position::START, &self.node.as_u128().to_le_bytes())?;
        let mut pushes = 0;
        read_records(dir, &self.log_files, &self.range, |position, record| {
            if tenant_of_push(record) != Some(self.tenant.as_str().as_bytes()) {
                return Ok(());
            }
            pushes += 1;
            copy.push(position, record)
        })?;
        let bytes = copy.finish()?;
        dir.rename(unfinished, finished).map_err(CopyError::Write)?;
        dir.sync().map_err(CopyError::Write)?;
        Ok(CopiedPushes { file: SetAsideFile { name: finished.clone(), bytes, is_damaged: false }, pushes })
    }
}

/// Reads a file. Returns `None` if the name is not one of a set-aside file. Blocks.
pub(crate) fn read(dir: &dyn Dir, name: &FileName) -> io::Result<Option<RecoveredSetAsideFile>> {
    let Some(parsed) = name::parse_set_aside(name).filter(|parsed| parsed.is_finished) else {
        return Ok(None);
    };
    let Some(tenant) = parsed.tenant else { return Ok(None) };
    let mut node = None;
    let mut records = Vec::new();
    let found = read_copy(dir, name, |position, record| match <[u8; 16]>::try_from(&record[..]) {
        Ok(id) if position == Position::START => node = Some(NodeId::from_u128(u128::from_le_bytes(id))),
        _ => records.push((WalPosition(position.0), record)),
    })?;
    let bytes = dir.open(name)?.size()?;
    let is_damaged = found.corruptions > 0 || node.is_none();
    let file = SetAsideFile { name: name.clone(), bytes, is_damaged };
    Ok(Some(RecoveredSetAsideFile { file, tenant, node, records, corruptions: found.corruptions }))
}

/// Removes the file if an earlier process has not finished it. Its records are still in the log. Blocks.
pub(crate) fn remove_unfinished(dir: &dyn Dir, name: &FileName) -> io::Result<()> {
    match name::parse_set_aside(name) {
        Some(parsed) if !parsed.is_finished => dir.remove(name),
        _ => Ok(()),
    }
}

/// Removes files whose rows are in segment files. Damaged files are only renamed. Blocks.
pub(crate) fn remove(dir: &dyn Dir, files: &[Arc<SetAsideFile>]) -> io::Result<()> {
    for file in files {
        let removed = if file.is_damaged {
            dir.rename(&file.name, &name::damaged(&file.name))
        } else {
            dir.remove(&file.name)
        };
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            removed => removed?,
        }
    }
    dir.sync()
}
