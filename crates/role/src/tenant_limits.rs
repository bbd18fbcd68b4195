//! The limits that apply to each tenant now.

use std::sync::Arc;

use arc_swap::ArcSwap;
use larch_limits::{InvalidRetention, LimitsSettings, OperationalSettings, Overrides, Retention};
use larch_telemetry::{Registry, Spec};
use larch_types::TenantId;

/// The current limits of all tenants. All clones share them and see changes at once.
#[derive(Debug, Clone)]
pub struct TenantLimits {
    overrides: Arc<ArcSwap<Overrides>>,
    /// `compactor.retention_enabled`. Without it, rows never expire.
    retention_enabled: bool,
}

impl TenantLimits {
    /// Starts without overrides.
    pub fn new(limits: LimitsSettings, operational: OperationalSettings) -> Self {
        let overrides = Arc::new(ArcSwap::from_pointee(Overrides::none(limits, operational)));
        Self { overrides, retention_enabled: false }
    }

    #[must_use]
    pub fn with_retention(self, retention_enabled: bool) -> Self {
        Self { retention_enabled, ..self }
    }

    pub fn is_retention_enabled(&self) -> bool {
        self.retention_enabled
    }

    /// The retention of a tenant's streams. `None` if its rows never expire. Invalid settings expire nothing.
    pub fn retention(&self, tenant: &TenantId) -> Result<Option<Retention>, InvalidRetention> {
        if !self.retention_enabled {
            return Ok(None);
        }
        Ok(Some(Retention::new(&self.limits(tenant))?).filter(Retention::expires))
    }

    pub fn limits(&self, tenant: &TenantId) -> Arc<LimitsSettings> {
        Arc::clone(self.overrides.load().limits(tenant))
    }

    pub fn operational(&self, tenant: &TenantId) -> Arc<OperationalSettings> {
        Arc::clone(self.overrides.load().operational(tenant))
    }

    /// The limits of tenants without overrides.
    pub fn default_limits(&self) -> Arc<LimitsSettings> {
        Arc::clone(self.overrides.load().default_limits())
    }

    /// Replaces the overrides of all tenants.
    pub fn set(&self, overrides: Overrides) {
        self.overrides.store(Arc::new(overrides));
    }

    /// Registers metrics for the default limits and for the limits of tenants that differ.
    pub fn register(&self, metrics: &Registry) {
        let all = self.clone();
        metrics.gauge_fn(DEFAULTS, move || {
            let limits = all.default_limits();
            limits.numbers().into_iter().map(|(name, value)| ([name], value)).collect()
        });
        let single = self.clone();
        metrics.gauge_fn(OVERRIDES, move || {
            let mut samples = Vec::new();
            for (tenant, numbers) in single.overrides.load().differing_numbers() {
                for (name, value) in numbers {
                    samples.push(([name, tenant.to_string()], value));
                }
            }
            samples
        });
    }
}

const DEFAULTS: Spec<1> = Spec {
    name: "loki_overrides_defaults",
    help: "Limits of tenants without overrides. Durations are in nanoseconds.",
    labels: ["limit_name"],
};
const OVERRIDES: Spec<2> = Spec {
    name: "loki_overrides",
    help: "Limits of tenants that differ from the defaults. Durations are in nanoseconds.",
    labels: ["limit_name", "user"],
};
