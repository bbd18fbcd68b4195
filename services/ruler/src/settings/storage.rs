//! Rule storage settings, in the old (`ruler.storage`) and the new format (`ruler_storage`).

use larch_store::LocalSettings;
use larch_types::{InvalidSetting, Section, ensure};
use serde::{Deserialize, Serialize};

/// The old format, `ruler.storage`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuleStoreSettings {
    /// `local` reads rules from `local.directory`; other stores mean that of the logs, and empty leaves it to `ruler_storage`.
    #[serde(rename = "type")]
    pub kind: RuleStoreKind,
    /// Read-only directory with files `<directory>/<tenant>/<file>`.
    pub local: LocalSettings,
}

/// Stores of the old format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RuleStoreKind {
    #[default]
    #[serde(rename = "")]
    Unset,
    Local,
    S3,
    Gcs,
    Azure,
}

/// The new format, the `ruler_storage` block.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RulerStorageSettings {
    /// `local` reads rules from `local.directory`; every other value keeps them in the object store of the logs.
    pub backend: RulerBackend,
    /// Read-only directory with files `<directory>/<tenant>/<file>`.
    pub local: LocalSettings,
}

/// Stores of the new format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RulerBackend {
    #[default]
    Filesystem,
    Local,
    S3,
    Gcs,
    Azure,
}

impl RuleStoreSettings {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        let local = self.kind == RuleStoreKind::Local;
        ensure(!local || !self.local.directory.is_empty(), &format!("{at}local.directory"), "is missing")
    }
}

impl Section for RulerStorageSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let local = self.backend == RulerBackend::Local;
        ensure(!local || !self.local.directory.is_empty(), "local.directory", "is missing")
    }
}
