//! The block `access.audit`.

use larch_types::{ByteSize, InvalidSetting, Span, TenantId, ensure};
use serde::{Deserialize, Serialize};

use super::address::{InvalidNetwork, Network};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditSettings {
    /// Where records wait for their upload to the object store. Processes can share it. Empty means `audit` below
    /// `common.path_prefix` or `./larch-data`, and a temporary directory if that cannot be written.
    pub directory: String,
    /// Disk space of a process for records that are not uploaded yet. Reads are no longer recorded at three quarters of
    /// it. Changes are refused at seven eighths, and the rest is for admins.
    pub max_disk_size: ByteSize,
    /// Compactors delete records from the object store after this time. 0 keeps them forever.
    pub retention: Span,
    /// A tenant that also gets the records, for queries and alerts. Only a grant that names it can read it.
    pub tenant: String,
    /// Addresses or networks, such as `10.0.0.0/8`, whose header `X-Forwarded-For` is believed.
    pub trusted_proxies: Vec<String>,
}

impl Default for AuditSettings {
    fn default() -> Self {
        Self {
            directory: String::new(),
            max_disk_size: ByteSize::mib(256),
            retention: Span::from_days(90),
            tenant: String::new(),
            trusted_proxies: Vec::new(),
        }
    }
}

impl AuditSettings {
    pub(crate) fn check(&self) -> Result<(), InvalidSetting> {
        ensure(
            self.max_disk_size.as_u64() >= ByteSize::mib(1).as_u64(),
            "audit.max_disk_size",
            "must be 1MiB or more",
        )?;
        let is_long = self.retention.nanos() >= Span::from_days(1).nanos();
        ensure(self.retention.is_zero() || is_long, "audit.retention", "must be 0, or a day or more")?;
        self.parsed_tenant()?;
        self.parsed_proxies().map(drop)
    }

    pub(super) fn parsed_tenant(&self) -> Result<Option<TenantId>, InvalidSetting> {
        if self.tenant.is_empty() {
            return Ok(None);
        }
        let invalid = |reason: String| InvalidSetting { key: "audit.tenant".to_owned(), reason };
        match self.tenant.parse::<TenantId>() {
            Ok(tenant) if tenant.as_str() == self.tenant && self.tenant != "*" => Ok(Some(tenant)),
            Ok(_) => Err(invalid("must be the name of one tenant".to_owned())),
            Err(error) => Err(invalid(error.to_string())),
        }
    }

    pub(super) fn parsed_proxies(&self) -> Result<Vec<Network>, InvalidSetting> {
        let invalid = |error: InvalidNetwork| InvalidSetting {
            key: "audit.trusted_proxies".to_owned(),
            reason: error.to_string(),
        };
        self.trusted_proxies.iter().map(|text| text.parse().map_err(invalid)).collect()
    }
}
