//! Sharding of fast streams.

use larch_types::ByteSize;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ShardStreamsSettings {
    /// Shards streams that exceed `desired_rate`.
    pub enabled: bool,
    /// Logs every sharded stream.
    pub logging_enabled: bool,
    /// Target rate of one shard, in bytes per second.
    pub desired_rate: ByteSize,
}

impl Default for ShardStreamsSettings {
    fn default() -> Self {
        Self { enabled: true, logging_enabled: false, desired_rate: ByteSize::kib(1536) }
    }
}
