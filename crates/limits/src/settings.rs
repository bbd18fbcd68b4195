//! The blocks `limits_config`, `runtime_config` and `operational_config`.

mod alertmanager;
mod check;
mod discovery;
mod ingest_rules;
mod labels;
mod limits;
mod operational;
mod otlp;
mod policies;
mod queries;
mod remote_write;
mod retention;
mod runtime_config;
mod sharding;

pub use alertmanager::{AlertmanagerClientSettings, AlertmanagerSettings};
pub use discovery::GenericFields;
pub use ingest_rules::{BuiltInPattern, IngestAction, IngestRule, InvalidRuleSelector, MAX_INGEST_RULES};
pub use labels::{DeniedAction, LabelRules};
pub use larch_relabel::{RelabelAction, RelabelSettings};
pub use limits::{LimitsSettings, RateStrategy, SseType};
pub use operational::OperationalSettings;
pub use otlp::{AttributeAction, AttributesSettings, OtlpLimits, ResourceAttributes};
pub use policies::{BlockedUntil, PolicyLimits, PriorityStream, StreamRate};
pub use queries::{BlockedQuery, QueryKind};
pub use remote_write::{
    AuthorizationSettings, BasicAuthSettings, QueueSettings, RemoteWriteSettings, RemoteWriteTls,
};
pub use retention::{DeletionMode, StreamRetention};
pub use runtime_config::RuntimeConfigSettings;
pub use sharding::ShardStreamsSettings;

#[cfg(test)]
mod tests;
