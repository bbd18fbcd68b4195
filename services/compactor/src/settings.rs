//! Settings of the compactor.

use larch_ring::RingSettings;
use larch_rpc::BackoffSettings;
use larch_settings::ONE_RING;
use larch_types::{ByteSize, InvalidSetting, OldKey, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// The block `compactor`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CompactorSettings {
    /// Accepted for Loki's configuration files. Merges run in memory and write no temporary files.
    pub working_directory: String,
    /// How often segments are merged and retention is applied.
    pub compaction_interval: Span,
    /// How often retention is applied; 0 means with every merge.
    pub apply_retention_interval: Span,
    /// Applies the retention periods in `limits_config`. Without it, rows are kept forever.
    pub retention_enabled: bool,
    /// Maximum number of parallel deletions.
    pub retention_delete_worker_count: u32,
    /// Timeout for applying retention to one day of a tenant; 0 means none.
    pub retention_table_timeout: Span,
    /// Delays between retention attempts.
    pub retention_backoff_config: BackoffSettings,
    /// Maximum number of delete requests per run.
    pub delete_batch_size: u32,
    /// How long a delete request can be cancelled.
    pub delete_request_cancel_period: Span,
    /// Largest `max_interval` that delete requests may name.
    pub delete_max_interval: Span,
    /// Number of days that are merged in parallel.
    pub max_compaction_parallelism: u32,
    /// Number of parallel uploads per merge.
    pub upload_parallelism: u32,
    /// Ring that assigns tenants to compactors.
    pub compactor_ring: RingSettings,
    /// Maximum number of days per run, newest first; 0 means all.
    pub tables_to_compact: u32,
    /// Number of newest days that are not merged.
    pub skip_latest_n_tables: u32,
    /// How often unreferenced objects are deleted.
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
            working_directory: "/var/loki/compactor".to_owned(),
            compaction_interval: Span::from_mins(10),
            apply_retention_interval: Span::ZERO,
            retention_enabled: false,
            retention_delete_worker_count: 150,
            retention_table_timeout: Span::ZERO,
            retention_backoff_config: BackoffSettings::default(),
            delete_batch_size: 70,
            delete_request_cancel_period: Span::from_hours(24),
            delete_max_interval: Span::from_hours(24),
            max_compaction_parallelism: 1,
            upload_parallelism: 10,
            compactor_ring: RingSettings::default(),
            tables_to_compact: 0,
            skip_latest_n_tables: 0,
            sweep_interval: Span::from_hours(1),
            max_stored_bytes: ByteSize::default(),
            // Verifies a terabyte in six days, with at most eight requests per second.
            verify_rate: ByteSize::bytes(2 << 20),
            // The inputs of a merge stay for a day, and can repair its output until then.
            verify_interval: Span::from_hours(12),
        }
    }
}

const BESIDE: &str = "delete requests are stored next to the data";
const RINGS: &str = "rings always use memberlist";
const SHARED: &str = "compactors share the work through their ring";
const STORE: &str = "schema_config names the store";

const ONE_MERGE: &str = "segments are merged one after the other";
const WITH_MERGES: &str = "retention is applied with every compaction";
const EACH_DAY: &str = "every day is merged when that is worthwhile";

/// Settings that are accepted but have no effect, with the reason.
pub(crate) const IDLE: [(&str, &str); 10] = [
    ("apply_retention_interval", WITH_MERGES),
    ("retention_table_timeout", WITH_MERGES),
    ("retention_backoff_config", WITH_MERGES),
    ("delete_batch_size", "all delete requests are applied together"),
    ("max_compaction_parallelism", ONE_MERGE),
    ("upload_parallelism", ONE_MERGE),
    ("tables_to_compact", EACH_DAY),
    ("skip_latest_n_tables", EACH_DAY),
    ("working_directory", "merges run in memory and write no temporary files"),
    ("compactor_ring", ONE_RING),
];

impl Section for CompactorSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::moved("deletion_mode", "limits_config.deletion_mode"),
        OldKey::meaningless("shared_store", STORE),
        OldKey::meaningless("shared_store_key_prefix", STORE),
        OldKey::meaningless("delete_request_store", BESIDE),
        OldKey::meaningless("delete_request_store_key_prefix", BESIDE),
        OldKey::meaningless("delete_request_store_db_type", BESIDE),
        OldKey::meaningless("backup_delete_request_store_db_type", BESIDE),
        OldKey::meaningless("deletion_marker_object_store_prefix", BESIDE),
        OldKey::meaningless("retention_delete_delay", "a replaced segment is kept for 24 hours"),
        OldKey::meaningless("horizontal_scaling_mode", SHARED),
        OldKey::meaningless("worker_config", SHARED),
        OldKey::meaningless("jobs_config", SHARED),
        OldKey::meaningless("compactor_ring.replication_factor", "each tenant has one compactor"),
        OldKey::meaningless("compactor_ring.kvstore.prefix", RINGS),
        OldKey::meaningless("compactor_ring.kvstore.consul", RINGS),
        OldKey::meaningless("compactor_ring.kvstore.etcd", RINGS),
        OldKey::meaningless("compactor_ring.kvstore.multi", RINGS),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(!self.working_directory.is_empty(), "working_directory", "is missing")?;
        ensure(self.compaction_interval > Span::ZERO, "compaction_interval", "must be above 0")?;
        ensure(self.sweep_interval > Span::ZERO, "sweep_interval", "must be above 0")?;
        ensure(self.verify_interval > Span::ZERO, "verify_interval", "must be above 0")?;
        for (key, span) in [
            ("apply_retention_interval", self.apply_retention_interval),
            ("retention_table_timeout", self.retention_table_timeout),
            ("delete_request_cancel_period", self.delete_request_cancel_period),
            ("delete_max_interval", self.delete_max_interval),
        ] {
            ensure(!span.is_negative(), key, "must not be negative")?;
        }
        let remainder = self.apply_retention_interval.nanos() % self.compaction_interval.nanos();
        ensure(remainder == 0, "apply_retention_interval", "must be 0 or a multiple of compaction_interval")?;
        for (key, number) in [
            ("retention_delete_worker_count", self.retention_delete_worker_count),
            ("delete_batch_size", self.delete_batch_size),
            ("max_compaction_parallelism", self.max_compaction_parallelism),
            ("upload_parallelism", self.upload_parallelism),
        ] {
            ensure(number > 0, key, "must be above 0")?;
        }
        self.retention_backoff_config.check_at("retention_backoff_config.")?;
        self.compactor_ring.check_at("compactor_ring.")
    }
}

#[cfg(test)]
mod tests;
