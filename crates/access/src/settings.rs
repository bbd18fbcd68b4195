//! The block `access`.

use larch_types::{InvalidSetting, NamedFile, Section, ensure};
use serde::{Deserialize, Serialize};

use crate::audit::AuditSettings;
use crate::oidc::OidcSettings;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessSettings {
    /// The access file, which `larchctl access init` writes. It turns access control on, and is reloaded when it changes.
    pub file: String,
    /// Whether callers on other machines may stop the process, forget members and set the log level while access control
    /// is off.
    pub allow_remote_operations: bool,
    /// Single sign-on with OpenID Connect.
    pub oidc: OidcSettings,
    /// The audit log.
    pub audit: AuditSettings,
}

impl AccessSettings {
    pub fn is_enabled(&self) -> bool {
        !self.file.is_empty()
    }
}

impl Section for AccessSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let needs_file = "has no effect without access.file; `larchctl access init access.yaml` writes one";
        ensure(self.is_enabled() || self.oidc == OidcSettings::default(), "oidc", needs_file)?;
        ensure(self.is_enabled() || self.audit == AuditSettings::default(), "audit", needs_file)?;
        ensure(
            !self.is_enabled() || !self.allow_remote_operations,
            "allow_remote_operations",
            "has no effect with access.file, because operations then need the role admin; remove it",
        )?;
        self.oidc.check()?;
        self.audit.check()
    }

    fn files(&self) -> Vec<NamedFile> {
        let mut files = Vec::new();
        for (key, path) in [("file", &self.file), ("oidc.ca_file", &self.oidc.ca_file)] {
            if !path.is_empty() {
                files.push(NamedFile { key: key.to_owned(), path: path.into() });
            }
        }
        files
    }
}
