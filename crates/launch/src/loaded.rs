//! The result of loading the settings.

use larch_access::AccessSettings;
use larch_config::{Effective, Environment, Node, Problem};
use larch_role::TenantLimits;
use larch_settings::SharedSettings;
use larch_usage::UsageSettings;

use crate::targets::RoleSelection;

/// The result of `load`.
pub(crate) struct LoadedSettings {
    pub(crate) shared: SharedSettings,
    pub(crate) access: AccessSettings,
    pub(crate) usage: UsageSettings,
    /// The roles to run, or why the target is invalid.
    pub(crate) roles: Result<RoleSelection, String>,
    pub(crate) effective: Effective,
    /// `limits_config` as written. Overrides of tenants are merged into it.
    pub(crate) limits_node: Node,
    /// `operational_config` as written, for the same purpose.
    pub(crate) operational_node: Node,
    /// Cloud stores read their credentials from it.
    pub(crate) environment: Environment,
    pub(crate) warnings: Vec<Problem>,
    /// `compactor.retention_enabled`, which all roles need.
    pub(crate) retention_enabled: bool,
    /// Whether `-demo` is set.
    pub(crate) is_demo: bool,
    /// The value of `-config.file`.
    pub(crate) config_file: Option<String>,
}

impl LoadedSettings {
    /// The limits of all tenants, until the overrides are read.
    pub(crate) fn tenant_limits(&self) -> TenantLimits {
        let limits = TenantLimits::new(self.shared.limits.clone(), self.shared.operational.clone());
        limits.with_retention(self.retention_enabled)
    }
}
