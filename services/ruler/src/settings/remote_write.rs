//! Remote write settings for the results of recording rules.

use std::collections::BTreeMap;

use larch_limits::RemoteWriteSettings;
use larch_types::{InvalidSetting, NamedFile, Span, ensure};
use serde::{Deserialize, Serialize};

/// Targets for the results of recording rules. Without targets, the results are dropped.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RemoteWriteClients {
    /// Targets by name. Tenants can override them by these names.
    pub clients: BTreeMap<String, RemoteWriteSettings>,
    /// Enables remote write.
    pub enabled: bool,
    /// Sends the tenant in the `X-Scope-OrgID` header.
    pub add_org_id_header: bool,
}

/// Write-ahead log of samples for remote write.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WalSettings {
    /// Directory of the log, with a subdirectory per tenant.
    pub dir: String,
    /// Age at which unsent samples are removed.
    pub max_age: Span,
}

impl Default for RemoteWriteClients {
    fn default() -> Self {
        Self { clients: BTreeMap::new(), enabled: false, add_org_id_header: true }
    }
}

impl Default for WalSettings {
    fn default() -> Self {
        Self { dir: "ruler-wal".to_owned(), max_age: Span::from_hours(4) }
    }
}

impl RemoteWriteClients {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        for (name, client) in &self.clients {
            let at = format!("{at}clients.{name}.");
            ensure(!self.enabled || !client.url.is_empty(), &format!("{at}url"), "is missing")?;
            client.check_at(&at)?;
        }
        Ok(())
    }

    pub(super) fn files_at(&self, at: &str) -> Vec<NamedFile> {
        let mut files = Vec::new();
        for (name, client) in &self.clients {
            files.extend(client.files_at(&format!("{at}clients.{name}.")));
        }
        files
    }
}

impl WalSettings {
    pub(super) fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(!self.dir.is_empty(), &format!("{at}dir"), "is missing")?;
        ensure(self.max_age > Span::ZERO, &format!("{at}max_age"), "must be above 0")
    }
}
