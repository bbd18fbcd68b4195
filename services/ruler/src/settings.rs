//! Settings of the ruler: `ruler` and `ruler_storage`.

mod evaluation;
mod remote_write;
mod storage;

use std::collections::BTreeMap;

use larch_limits::{AlertmanagerClientSettings, RelabelSettings};
use larch_rpc::GrpcClientSettings;
use larch_types::{ByteSize, InvalidSetting, NamedFile, Section, Span, ensure};
use serde::{Deserialize, Serialize};

pub use evaluation::{EvaluationMode, EvaluationSettings, QueryFrontendSettings};
pub use remote_write::{RemoteWriteClients, WalSettings};
pub use storage::{RuleStoreKind, RuleStoreSettings, RulerBackend, RulerStorageSettings};

/// The block `ruler`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RulerSettings {
    /// URL of Grafana for links in alerts.
    pub external_url: String,
    /// Grafana data source for links in alerts.
    pub datasource_uid: String,
    /// Labels added to every alert.
    pub external_labels: BTreeMap<String, String>,
    /// gRPC client for other rulers.
    pub ruler_client: GrpcClientSettings,
    /// Evaluation interval of groups without their own.
    pub evaluation_interval: Span,
    /// How often rules are reloaded.
    pub poll_interval: Span,
    /// Rule storage in the old format.
    pub storage: RuleStoreSettings,
    /// Local directory in which the ruler notes which groups were running during a crash.
    pub rule_path: String,
    /// URLs of Alertmanagers. Each of them receives every alert.
    pub alertmanager_url: Vec<String>,
    /// Resolves host names in the URLs as DNS SRV records.
    pub enable_alertmanager_discovery: bool,
    /// How often DNS names are resolved again.
    pub alertmanager_refresh_interval: Span,
    /// Must be true, because Alertmanager no longer has API version 1.
    pub enable_alertmanager_v2: bool,
    /// Relabelling rules for alerts.
    pub alert_relabel_configs: Vec<RelabelSettings>,
    /// Maximum number of queued alerts per tenant. The oldest ones are dropped first.
    pub notification_queue_capacity: u32,
    /// Timeout for sending alerts.
    pub notification_timeout: Span,
    /// HTTP client for Alertmanagers.
    pub alertmanager_client: AlertmanagerClientSettings,
    /// Maximum outage after which pending alerts keep their start time.
    pub for_outage_tolerance: Span,
    /// Delay before an alert is sent again.
    pub resend_delay: Span,
    /// Distributes groups among rulers, which is the default in a cluster. Otherwise every ruler evaluates every group.
    pub enable_sharding: bool,
    /// Number of rulers that evaluate a tenant's groups.
    pub sharding_strategy: ShardingStrategy,
    /// Enables the rules API.
    pub enable_api: bool,
    /// Tenants whose rules are evaluated; empty means all.
    pub enabled_tenants: Vec<String>,
    /// Tenants whose rules are not evaluated.
    pub disabled_tenants: Vec<String>,
    /// Logs the duration of rule queries.
    pub query_stats_enabled: bool,
    /// Removes the `rule_group` label from metrics.
    pub disable_rule_group_label: bool,
    /// Write-ahead log of samples for remote write.
    pub wal: WalSettings,
    /// For each tenant, other tenants whose logs its rules may read (`source_tenants` of a rule group).
    pub source_tenants: BTreeMap<String, Vec<String>>,
    /// Stores each change of an alert as a log line of its tenant, in streams with
    /// `service_name="alert-history"`.
    pub alert_history: bool,
    /// Maximum memory for the rules and alerts of all tenants. A tenant gets at most as much as remains free.
    pub max_memory: ByteSize,
    /// Maximum memory for the rules and alerts of one tenant.
    pub max_memory_per_tenant: ByteSize,
    /// Maximum size of the text of a tenant's rule groups.
    pub max_rules_size_per_tenant: ByteSize,
    /// Shortest `interval` of a rule group.
    pub min_evaluation_interval: Span,
    /// Targets for the results of recording rules.
    pub remote_write: RemoteWriteClients,
    /// Where the queries of rules are evaluated.
    pub evaluation: EvaluationSettings,
}

/// Number of rulers that evaluate a tenant's groups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShardingStrategy {
    /// All rulers.
    #[default]
    Default,
    /// As many as `ruler_tenant_shard_size` allows for the tenant.
    ShuffleSharding,
}

impl Default for RulerSettings {
    fn default() -> Self {
        Self {
            external_url: String::new(),
            datasource_uid: String::new(),
            external_labels: BTreeMap::new(),
            ruler_client: GrpcClientSettings::default(),
            evaluation_interval: Span::from_mins(1),
            poll_interval: Span::from_mins(1),
            storage: RuleStoreSettings::default(),
            rule_path: "/rules".to_owned(),
            alertmanager_url: Vec::new(),
            enable_alertmanager_discovery: false,
            alertmanager_refresh_interval: Span::from_mins(1),
            enable_alertmanager_v2: true,
            alert_relabel_configs: Vec::new(),
            notification_queue_capacity: 10_000,
            notification_timeout: Span::from_secs(10),
            alertmanager_client: AlertmanagerClientSettings::default(),
            for_outage_tolerance: Span::from_hours(1),
            resend_delay: Span::from_mins(1),
            enable_sharding: false,
            sharding_strategy: ShardingStrategy::default(),
            enable_api: true,
            enabled_tenants: Vec::new(),
            disabled_tenants: Vec::new(),
            query_stats_enabled: false,
            disable_rule_group_label: false,
            wal: WalSettings::default(),
            source_tenants: BTreeMap::new(),
            alert_history: false,
            max_memory: ByteSize::gib(1),
            max_memory_per_tenant: ByteSize::mib(128),
            max_rules_size_per_tenant: ByteSize::mib(8),
            min_evaluation_interval: Span::from_secs(1),
            remote_write: RemoteWriteClients::default(),
            evaluation: EvaluationSettings::default(),
        }
    }
}

impl Section for RulerSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        self.check_notifications()?;
        for (key, span) in [
            ("evaluation_interval", self.evaluation_interval),
            ("min_evaluation_interval", self.min_evaluation_interval),
            ("poll_interval", self.poll_interval),
            ("resend_delay", self.resend_delay),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        ensure(!self.for_outage_tolerance.is_negative(), "for_outage_tolerance", "must not be negative")?;
        for (key, size) in [
            ("max_memory", self.max_memory),
            ("max_memory_per_tenant", self.max_memory_per_tenant),
            ("max_rules_size_per_tenant", self.max_rules_size_per_tenant),
        ] {
            ensure(size.as_u64() > 0, key, "must be above 0")?;
        }
        self.ruler_client.check_at("ruler_client.")?;
        self.storage.check_at("storage.")?;
        self.wal.check_at("wal.")?;
        self.remote_write.check_at("remote_write.")?;
        self.evaluation.check_at("evaluation.")
    }

    fn files(&self) -> Vec<NamedFile> {
        let mut files = self.ruler_client.files_at("ruler_client.");
        files.extend(self.alertmanager_client.files_at("alertmanager_client."));
        files.extend(self.remote_write.files_at("remote_write."));
        files.extend(self.evaluation.files_at("evaluation."));
        files
    }
}

impl RulerSettings {
    fn check_notifications(&self) -> Result<(), InvalidSetting> {
        check_url("external_url", &self.external_url)?;
        for url in &self.alertmanager_url {
            check_url("alertmanager_url", url)?;
        }
        ensure(
            self.enable_alertmanager_v2,
            "enable_alertmanager_v2",
            "must be true: Alertmanager no longer supports API version 1",
        )?;
        ensure(self.notification_queue_capacity > 0, "notification_queue_capacity", "must be above 0")?;
        for (key, span) in [
            ("alertmanager_refresh_interval", self.alertmanager_refresh_interval),
            ("notification_timeout", self.notification_timeout),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        self.alertmanager_client.check_at("alertmanager_client.")
    }
}

fn check_url(key: &str, url: &str) -> Result<(), InvalidSetting> {
    let is_url = url.starts_with("http://") || url.starts_with("https://");
    ensure(url.is_empty() || is_url, key, "must start with http:// or https://")
}

#[cfg(test)]
mod tests;
