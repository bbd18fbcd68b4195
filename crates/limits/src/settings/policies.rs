//! Policies: groups of a tenant's streams with separate limits.

use std::fmt;
use std::str::FromStr;

use larch_types::{ByteSize, InvalidTimestamp, Timestamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::ShardStreamsSettings;

/// Selects the streams of a policy. If several policies match, the highest priority wins.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PriorityStream {
    /// Stream selector, such as `{app="shop"}`.
    pub selector: String,
    /// The highest priority wins if several policies match.
    pub priority: i64,
}

/// Limits for the streams of a policy. `0` keeps the tenant's limit.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyLimits {
    /// Ingestion rate of the policy in MB per second; 0 keeps the tenant's limit.
    pub ingestion_rate_mb: f64,
    /// Burst of the policy in MB; 0 keeps the tenant's limit.
    pub ingestion_burst_size_mb: f64,
    /// Maximum number of streams of the policy per ingester; 0 keeps the tenant's limit.
    pub max_streams_per_user: u32,
    /// Maximum number of streams of the policy on all ingesters; 0 keeps the tenant's limit.
    pub max_global_streams_per_user: u32,
    /// Ingestion rate per stream, in bytes per second; 0 keeps the tenant's limit.
    pub per_stream_rate_limit: ByteSize,
    /// Burst per stream; 0 keeps the tenant's limit.
    pub per_stream_rate_limit_burst: ByteSize,
    /// Sharding of the policy's streams; without this block, the tenant's applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard_streams: Option<ShardStreamsSettings>,
}

/// The rate limit of one write shard of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamRate {
    /// Bytes a second; 0 means no limit.
    pub rate: u64,
    pub burst: u64,
}

/// End of a block, in RFC 3339; `0` means not blocked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BlockedUntil(Option<Timestamp>);

impl BlockedUntil {
    pub const fn new(until: Timestamp) -> Self {
        Self(Some(until))
    }

    /// The end of the block, or `None` if it has passed.
    pub fn at(self, now: Timestamp) -> Option<Timestamp> {
        self.0.filter(|until| now < *until)
    }
}

impl FromStr for BlockedUntil {
    type Err = InvalidTimestamp;

    fn from_str(text: &str) -> Result<Self, InvalidTimestamp> {
        if text.is_empty() || text == "0" {
            return Ok(Self(None));
        }
        text.parse().map(Self::new)
    }
}

impl fmt::Display for BlockedUntil {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(until) => until.fmt(f),
            None => f.write_str("0"),
        }
    }
}

impl Serialize for BlockedUntil {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for BlockedUntil {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
