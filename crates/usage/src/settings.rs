//! The block `usage`.

use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct UsageSettings {
    /// How long the usage of a day is kept after its end, with the texts of its costliest queries; 0 means forever.
    pub retention: Span,
    /// Keeps the texts of the costliest queries. Turn it off if they can have personal data: delete requests do not reach them.
    pub keep_queries: bool,
}

impl Default for UsageSettings {
    fn default() -> Self {
        // A month can be compared with the same month of the year before.
        Self { retention: Span::from_days(400), keep_queries: true }
    }
}

impl Section for UsageSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(!self.retention.is_negative(), "retention", "must not be negative")
    }
}
