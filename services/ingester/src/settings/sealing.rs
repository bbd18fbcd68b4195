//! Settings of sealing.

use larch_types::{ByteSize, InvalidSetting, ensure};
use serde::{Deserialize, Serialize};

/// Sealing compresses rows while they wait for their flush.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SealingSettings {
    /// Least amount of a tenant's rows that is sealed. Rows of many streams need this much for every 256 streams.
    pub min_size: ByteSize,
    /// Share of one core that sealing may use, from 0 to 1; 0 turns it off.
    pub cpu_share: f64,
}

impl Default for SealingSettings {
    fn default() -> Self {
        // A JSON query takes about 2 ms for this much of plain rows.
        Self { min_size: ByteSize::kib(256), cpu_share: 0.5 }
    }
}

impl SealingSettings {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure((0.0..=1.0).contains(&self.cpu_share), &format!("{at}cpu_share"), "must be between 0 and 1")
    }
}
