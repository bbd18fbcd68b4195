//! Settings of the compactor.

use larch_types::{ByteSize, InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// The block `compactor`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CompactorSettings {
    /// How often segments are merged and retention is applied.
    pub compaction_interval: Span,
    /// Maximum number of parallel merges; at most one for each core.
    pub max_compaction_parallelism: u32,
    /// Memory that parallel merges share; a merge that needs more runs alone.
    pub max_merge_memory: ByteSize,
    /// Applies the retention periods in `limits_config`. Without it, rows are kept forever.
    pub retention_enabled: bool,
    /// Maximum number of parallel deletions.
    pub retention_delete_worker_count: u32,
    /// How long a delete request can be cancelled; the default is 1d unless `target` is `all`.
    pub delete_request_cancel_period: Span,
    /// Largest `max_interval` that delete requests may name.
    pub delete_max_interval: Span,
    /// How often unreferenced objects are deleted, and day indexes are updated.
    pub sweep_interval: Span,
    /// Maximum size of all segments in a local directory; the oldest days are removed first. 0 means no limit.
    pub max_stored_bytes: ByteSize,
    /// Bytes per second that are read to verify stored objects; 0 turns verification off.
    pub verify_rate: ByteSize,
    /// Least time between the starts of two verifications of all objects.
    pub verify_interval: Span,
}

impl Default for CompactorSettings {
    fn default() -> Self {
        Self {
            compaction_interval: Span::from_mins(10),
            // Loki's default is 1. Four merges of nine segments with 7 MiB fit into the memory.
            max_compaction_parallelism: 4,
            max_merge_memory: ByteSize::gib(1),
            retention_enabled: false,
            retention_delete_worker_count: 150,
            delete_request_cancel_period: Span::from_hours(24),
            delete_max_interval: Span::from_hours(24),
            sweep_interval: Span::from_hours(1),
            max_stored_bytes: ByteSize::default(),
            // Verifies a terabyte in six days, with at most eight requests per second.
            verify_rate: ByteSize::bytes(2 << 20),
            // The inputs of a merge stay for a day, and can repair its output until then.
            verify_interval: Span::from_hours(12),
        }
    }
}

impl Section for CompactorSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.compaction_interval > Span::ZERO, "compaction_interval", "must be above 0")?;
        ensure(self.max_compaction_parallelism > 0, "max_compaction_parallelism", "must be above 0")?;
        ensure(self.max_merge_memory > ByteSize::default(), "max_merge_memory", "must be above 0")?;
        ensure(self.sweep_interval > Span::ZERO, "sweep_interval", "must be above 0")?;
        ensure(self.verify_interval > Span::ZERO, "verify_interval", "must be above 0")?;
        for (key, span) in [
            ("delete_request_cancel_period", self.delete_request_cancel_period),
            ("delete_max_interval", self.delete_max_interval),
        ] {
            ensure(!span.is_negative(), key, "must not be negative")?;
        }
        ensure(self.retention_delete_worker_count > 0, "retention_delete_worker_count", "must be above 0")
    }
}

#[cfg(test)]
mod tests;
