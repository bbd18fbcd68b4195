//! Per-tenant limits: defaults, overrides and token buckets.
//!
//! This crate reads no file and no clock. Callers pass settings and time.

mod bucket;
mod overrides;
mod published;
mod retention;
mod settings;

pub use bucket::TokenBucket;
pub use overrides::Overrides;
pub use published::{PUBLISHED_LIMITS, shown_url};
pub use retention::{InvalidRetention, Retention};
pub use settings::{
    AlertmanagerClientSettings, AlertmanagerSettings, AttributeAction, AttributesSettings,
    AuthorizationSettings, BasicAuthSettings, BlockedQuery, BlockedUntil, DeletionMode, DeniedAction,
    GenericFields, IDLE_LIMITS, IDLE_REMOTE_WRITE, IDLE_SWITCHES, IdleKey, LabelRules, LimitsSettings,
    OperationalSettings, OtlpLimits, PolicyLimits, PriorityStream, QueryKind, QueueSettings, RateStrategy,
    RelabelAction, RelabelSettings, RemoteWriteSettings, RemoteWriteTls, ResourceAttributes,
    RuntimeConfigSettings, ShardStreamsSettings, ShardingStrategy, SseType, StreamRetention,
};
