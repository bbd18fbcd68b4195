//! The block `usage`.

use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct UsageSettings {
    /// How long the usage of a day is kept after its end, with the texts of its costliest queries; 0 means forever.
    pub retention: Span,
}

impl Default for UsageSettings {
    fn default() -> Self {
        // A month can be compared with the same month of the year before.
        Self { retention: Span::from_days(400) }
    }
}

impl Section for UsageSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(!self.retention.is_negative(), "retention", "must not be negative")
    }
}
