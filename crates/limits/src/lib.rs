//! Per-tenant limits: defaults, overrides and token buckets.
//!
//! This crate reads no file and no clock. Callers pass settings and time.
//!
//! ```
//! use std::time::Duration;
//!
//! use larch_limits::{LimitsSettings, OperationalSettings, Overrides, TokenBucket};
//! use larch_types::{ByteSize, Monotonic, TenantId};
//!
//! let tenant: TenantId = "acme".parse()?;
//! let mut overrides = Overrides::none(LimitsSettings::default(), OperationalSettings::default());
//! let own = LimitsSettings { per_stream_rate_limit: ByteSize::kib(1), ..LimitsSettings::default() };
//! overrides.set_limits(tenant.clone(), own);
//!
//! let at = |seconds| Monotonic::from_start(Duration::from_secs(seconds));
//! let rate = overrides.limits(&tenant).per_stream_rate_limit.as_u64();
//! let mut bucket = TokenBucket::new(rate as f64, rate, at(0));
//! assert!(bucket.allow(at(0), 1000));
//! assert!(!bucket.allow(at(0), 1000));
//! assert!(bucket.allow(at(1), 1000));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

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
    AuthorizationSettings, BasicAuthSettings, BlockedQuery, BlockedUntil, BuiltInPattern, DeletionMode,
    DeniedAction, GenericFields, IngestAction, IngestRule, InvalidRuleSelector, LabelRules, LimitsSettings,
    MAX_INGEST_RULES, OperationalSettings, OtlpLimits, PolicyLimits, PriorityStream, QueryKind,
    QueueSettings, RateStrategy, RelabelAction, RelabelSettings, RemoteWriteSettings, RemoteWriteTls,
    ResourceAttributes, RuntimeConfigSettings, ShardStreamsSettings, SseType, StreamRate, StreamRetention,
};
