//! `schema_config`: the object storage in use, by period. Entries also contain the type and version
//! of Loki's index. Larch ignores them, because it has a single format with its own version.

use larch_types::{InvalidSetting, Section, Timestamp, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SchemaSettings {
    /// Periods, sorted by their first day.
    pub configs: Vec<PeriodSettings>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PeriodSettings {
    /// First day, as `2024-01-31`.
    pub from: String,
    /// Storage of this period: a type such as `s3` or `filesystem`, or the name of an additional
    /// store.
    pub object_store: String,
}

impl PeriodSettings {
    /// The start of the first day.
    pub fn start(&self) -> Option<Timestamp> {
        format!("{}T00:00:00Z", self.from).parse().ok()
    }
}

impl Section for SchemaSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let mut last = None;
        for (index, period) in self.configs.iter().enumerate() {
            let key = |name: &str| format!("configs.{index}.{name}");
            let start = period.start();
            ensure(start.is_some(), &key("from"), "must be a day such as 2024-01-31")?;
            ensure(start > last, &key("from"), "must be after the one before")?;
            ensure(!period.object_store.is_empty(), &key("object_store"), "is missing")?;
            last = start;
        }
        Ok(())
    }
}
