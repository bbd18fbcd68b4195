//! Settings of the write-ahead log.

use larch_types::{ByteSize, InvalidSetting, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WalSettings {
    /// `false` means the same as `sync: never`. Pushes always go through the log.
    pub enabled: bool,
    /// Directory of the log, and of segment files that wait for their upload.
    pub dir: String,
    /// When the log is synced to disk.
    pub sync: WalSync,
    /// Time between syncs with `sync: interval`.
    pub sync_interval: Span,
    /// Flushes and uploads all rows when the process stops. On by default if neither `dir` nor `common.path_prefix` is set.
    pub flush_on_shutdown: bool,
    /// Memory for rows, during the replay and afterwards. Rows beyond it are flushed.
    pub replay_memory_ceiling: ByteSize,
    /// Maximum size of the log and its segment files; 0 means that only the disk limits them.
    pub disk_budget: ByteSize,
    /// Maximum size of the files with rows that cannot be flushed. It is not part of `disk_budget`.
    pub set_aside_budget: ByteSize,
    /// Pushes are refused when this share of the budget or of the disk is used, from 0 to 1; 0 means never.
    pub disk_full_threshold: f64,
}

/// When the log is synced to disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WalSync {
    /// Before a push is acknowledged. Acknowledged rows survive a power loss.
    #[default]
    Always,
    /// Every `sync_interval`. A power loss takes the rows since the last sync; a crash of the process takes none.
    Interval,
    /// When the operating system decides to.
    Never,
}

impl Default for WalSettings {
    fn default() -> Self {
        Self {
            enabled: true,
            dir: "wal".to_owned(),
            sync: WalSync::default(),
            sync_interval: Span::from_secs(1),
            flush_on_shutdown: false,
            replay_memory_ceiling: ByteSize::gib(4),
            disk_budget: ByteSize::bytes(0),
            // Enough for a few tenants. It is an eighth of the memory limit, because these rows stay in memory too.
            set_aside_budget: ByteSize::mib(512),
            // Loki's default is 0.9. Flushes need the rest of the disk for segment files.
            disk_full_threshold: 0.85,
        }
    }
}

impl WalSettings {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(!self.enabled || !self.dir.is_empty(), &format!("{at}dir"), "is missing")?;
        ensure(self.sync_interval > Span::ZERO, &format!("{at}sync_interval"), "must be above 0")?;
        let ceiling = self.replay_memory_ceiling.as_u64();
        ensure(ceiling > 0, &format!("{at}replay_memory_ceiling"), "must be above 0")?;
        ensure(
            (0.0..=1.0).contains(&self.disk_full_threshold),
            &format!("{at}disk_full_threshold"),
            "must be between 0 and 1",
        )
    }
}
