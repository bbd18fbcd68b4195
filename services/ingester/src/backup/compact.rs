//! Frees files of the backup log. Their remaining records move to the end of the log.

use std::sync::Arc;

use futures_util::future::try_join_all;
use larch_rpc::CallError;
use larch_wal::{LogFile, Position};

use super::{BackupLog, RECORDS_AT_ONCE};
use crate::record::encode_backup;

/// A smaller log is not worth the work.
const SMALL_BYTES: u64 = 1 << 20;

impl BackupLog {
    /// The position after the last record.
    pub(crate) fn end(&self) -> Position {
        self.log.files().last().map_or(Position::START, |file| file.end)
    }

    /// Frees the oldest files while more than half of the log is settled, and all files with records before `expired`.
    pub(crate) async fn compact(self: &Arc<Self>, expired: Position) -> Result<(), CallError> {
        let mut released = self.released.lock().await;
        let expired = expired.max(self.damaged_before.unwrap_or_default());
        let mut files = self.log.files();
        files.retain(|file| file.end > *released);
        let newest = self.log.files().last().map(|file| file.first);
        let mut used: u64 = files.iter().map(|file| file.bytes).sum();
        let allowed = 2 * self.unsettled_bytes() + if self.is_full() { 0 } else { SMALL_BYTES };
        for file in files {
            if used <= allowed && file.first >= expired {
                break;
            }
            if Some(file.first) == newest {
                // The next call frees it.
                self.log.rotate();
                break;
            }
            // The moved records must be durable before their old file can go.
            let moved = self.move_records(file).await?;
            *released = file.end;
            self.log.release(file.end);
            used -= file.bytes;
            // The estimate of unsettled bytes may be too low. Going on could move the whole log in every call.
            if moved > file.bytes / 2 {
                break;
            }
        }
        Ok(())
    }

    /// Returns the number of bytes that it has moved.
    async fn move_records(self: &Arc<Self>, file: LogFile) -> Result<u64, CallError> {
        let mut moved = 0;
        for records in self.read_file(file, |_| true).await?.chunks(RECORDS_AT_ONCE) {
            let mut writes = Vec::with_capacity(records.len());
            for record in records {
                let bytes = encode_backup(record);
                moved += bytes.len() as u64;
                writes.push(self.write(bytes, None));
            }
            try_join_all(writes).await?;
        }
        Ok(moved)
    }
}
