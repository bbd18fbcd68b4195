//! Keeps the replay within its memory limit: flushes the largest tenants into segment files.

use larch_types::NodeId;
use larch_wal::Dir;
use tracing::{info, warn};

use super::Replay;
use crate::flush::{FileOwner, FlushError, write_files};
use crate::tenants::{Tenant, Tenants};

/// Shares of the limit at which flushes start and stop. The wide gap makes large files.
const START_SHARE: f64 = 0.75;
const STOP_SHARE: f64 = 0.25;

pub(super) struct Spill<'a> {
    dir: &'a dyn Dir,
    node: NodeId,
    max_bytes: usize,
    /// Rows in memory at which the next flushes start.
    start_at: usize,
}

impl<'a> Spill<'a> {
    pub(super) fn new(dir: &'a dyn Dir, node: NodeId, max_bytes: usize) -> Self {
        Self { dir, node, max_bytes, start_at: share(max_bytes, START_SHARE) }
    }

    /// The log does not list the new files yet. If the process dies before it does, the rows are still in the log, and
    /// the next start removes the files.
    pub(super) fn flush_excess(&mut self, replay: &Replay, tenants: &Tenants) {
        if tenants.row_bytes() <= self.start_at {
            return;
        }
        replay.metrics.flushing.set(1);
        let mut by_size = tenants.all();
        by_size.sort_by_key(|tenant| std::cmp::Reverse(tenant.rows.stats().memory_bytes));
        let mut has_failed = false;
        for tenant in by_size {
            if tenants.row_bytes() <= share(self.max_bytes, STOP_SHARE) {
                break;
            }
            if let Err(problem) = self.flush(replay, &tenant) {
                replay.flush_metrics.checkpoints.failed.inc();
                let source = std::error::Error::source(&problem).map(ToString::to_string);
                warn!(tenant = %tenant.id, error = %problem, source, "flush during the replay failed; the rows stay in memory");
                has_failed = true;
            }
            tenants.update_memory(&tenant);
        }
        if has_failed {
            // The replay must go on. The next try comes when there are more rows.
            self.start_at = tenants.row_bytes() + self.max_bytes / 8;
        }
        replay.metrics.flushing.set(0);
    }

    fn flush(&self, replay: &Replay, tenant: &Tenant) -> Result<(), FlushError> {
        let clock = &replay.env.clock;
        let metrics = &replay.flush_metrics;
        let owner = FileOwner { tenant: &tenant.id, node: self.node };
        tenant.rows.freeze();
        while let Some(frozen) = tenant.rows.oldest_frozen() {
            let started = clock.monotonic();
            metrics.checkpoints.started.inc();
            let files = write_files(self.dir, &owner, &frozen.rows, &replay.env, metrics)?;
            let bytes = files.iter().map(|file| file.bytes).sum();
            metrics.checkpoints.count(bytes, clock.monotonic().since(started));
            metrics.flushes.inc();
            let rows = frozen.rows.usage().rows;
            info!(tenant = %tenant.id, rows, files = files.len(), "rows flushed during the replay");
            tenant.rows.finish_flush(files, None);
        }
        Ok(())
    }
}

fn share(bytes: usize, share: f64) -> usize {
    (bytes as f64 * share) as usize
}
