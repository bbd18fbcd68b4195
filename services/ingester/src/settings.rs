//! The configuration blocks `ingester` and `pattern_ingester`.

mod lifecycler;
mod patterns;
mod sealing;
mod wal;

use larch_limits::IdleKey;
use larch_types::{InvalidSetting, OldKey, Section, Span, ensure};
use serde::{Deserialize, Serialize};

pub use lifecycler::{LifecyclerRingSettings, LifecyclerSettings};
pub use patterns::{
    AggregationSettings, PatternIngesterSettings, PatternPersistenceSettings, PushAuthSettings, TeeSettings,
};
pub use sealing::SealingSettings;
pub use wal::{WalSettings, WalSync};

/// The block `ingester`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IngesterSettings {
    /// How the ingester joins the ring and leaves it.
    pub lifecycler: LifecyclerSettings,
    /// Number of uploads at the same time.
    pub concurrent_flushes: u32,
    /// How often the ingester checks for rows to flush.
    pub flush_check_period: Span,
    /// Waits between attempts to upload a segment.
    pub flush_op_backoff: FlushBackoffSettings,
    /// Timeout of one attempt to upload a segment.
    pub flush_op_timeout: Span,
    /// How long queries get the name of a segment after its upload. Views of the catalog are up to 5 minutes old, and
    /// some stores list new objects 20 minutes late.
    pub keep_handed_over: Span,
    /// Age at which rows are flushed into a segment.
    pub max_chunk_age: Span,
    /// An ingester that no other has reached for this time is lost. The others upload its rows and forget it.
    pub takeover_after: Span,
    /// Removes ingesters from the ring that have been silent for the heartbeat timeout.
    pub autoforget_unhealthy: bool,
    /// Maximum number of refused rows of a stream that an error text lists; 0 lists all.
    pub max_returned_stream_errors: u32,
    /// Maximum number of dropped rows that a live tail lists.
    pub max_dropped_streams: u32,
    /// Directory of the marker for a flush at the next shutdown; empty means `common.path_prefix`.
    pub shutdown_marker_path: String,
    /// How often ownership of streams is checked after a change of the ring.
    pub owned_streams_check_interval: Span,
    /// Compression of rows in memory.
    pub sealing: SealingSettings,
    /// The write-ahead log.
    pub wal: WalSettings,
}

/// Waits between attempts to upload a segment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FlushBackoffSettings {
    /// First wait.
    pub min_period: Span,
    /// Longest wait.
    pub max_period: Span,
    /// Number of attempts before the waits start again at `min_period`.
    pub max_retries: u32,
}

impl Default for IngesterSettings {
    fn default() -> Self {
        Self {
            lifecycler: LifecyclerSettings::default(),
            concurrent_flushes: 32,
            flush_check_period: Span::from_secs(30),
            flush_op_backoff: FlushBackoffSettings::default(),
            flush_op_timeout: Span::from_mins(10),
            keep_handed_over: Span::from_mins(30),
            max_chunk_age: Span::from_hours(2),
            takeover_after: Span::from_mins(10),
            autoforget_unhealthy: false,
            max_returned_stream_errors: 10,
            max_dropped_streams: 10,
            shutdown_marker_path: String::new(),
            owned_streams_check_interval: Span::from_secs(30),
            sealing: SealingSettings::default(),
            wal: WalSettings::default(),
        }
    }
}

impl Default for FlushBackoffSettings {
    fn default() -> Self {
        Self { min_period: Span::from_secs(10), max_period: Span::from_mins(1), max_retries: 10 }
    }
}

const CHUNKS: &str = "rows are flushed by size, age and memory, not stream by stream";
const JOINING: &str = "a member is active once all live members know of it";
const RINGS: &str = "the members of a ring are shared through memberlist";
const TOKENS: &str = "every ingester has 128 tokens, which follow from its id";
const TRANSFER: &str = "ingesters never hand rows to one another";

/// Keys of `ingester` that are accepted without effect.
pub(crate) const IDLE: [IdleKey; 10] = [
    ("autoforget_unhealthy", "lost ingesters are always forgotten after takeover_after"),
    ("lifecycler.num_tokens", TOKENS),
    (
        "lifecycler.unregister_on_shutdown",
        "an ingester leaves the ring only after /ingester/prepare_shutdown",
    ),
    ("lifecycler.readiness_check_ring_health", "an ingester is ready whatever the state of the others"),
    ("lifecycler.ring.excluded_zones", "queries need all ingesters that may hold rows"),
    ("owned_streams_check_interval", "streams are counted with every push"),
    ("lifecycler.final_sleep", "the HTTP port is the last that closes"),
    ("lifecycler.tokens_file_path", TOKENS),
    ("lifecycler.ring.kvstore", "memberlist.join_members decides whether there is a cluster"),
    ("lifecycler.heartbeat_period", "heartbeats are sent every memberlist.gossip_interval"),
];

/// The same for `pattern_ingester`.
pub(crate) const IDLE_OF_PATTERNS: [IdleKey; 3] = [
    ("metric_aggregation", "no metrics are aggregated while rows come in"),
    ("pattern_persistence", "patterns are kept in memory only"),
    ("volume_threshold", "all patterns are kept, even those with few rows"),
];

impl Section for IngesterSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::meaningless("chunk_idle_period", CHUNKS),
        OldKey::meaningless("chunk_block_size", CHUNKS),
        OldKey::meaningless("chunk_target_size", CHUNKS),
        OldKey::meaningless("chunk_encoding", "segments choose a codec for each column"),
        OldKey::meaningless("chunk_retain_period", "keep_handed_over says how long"),
        OldKey::meaningless("sync_period", CHUNKS),
        OldKey::meaningless("sync_min_utilization", CHUNKS),
        OldKey::meaningless("query_store_max_look_back_period", "ingesters do not read the store"),
        OldKey::meaningless("index_shards", "there is no separate index"),
        OldKey::meaningless("delegate_stream_limits_enabled", "ingesters count streams themselves"),
        OldKey::meaningless("max_transfer_retries", TRANSFER),
        OldKey::meaningless("kafka_ingestion", "there is no Kafka between distributors and ingesters"),
        OldKey::meaningless("lifecycler.join_after", TRANSFER),
        OldKey::meaningless("lifecycler.observe_period", JOINING),
        OldKey::meaningless("lifecycler.ring.kvstore.prefix", RINGS),
        OldKey::meaningless("lifecycler.ring.kvstore.consul", RINGS),
        OldKey::meaningless("lifecycler.ring.kvstore.etcd", RINGS),
        OldKey::meaningless("lifecycler.ring.kvstore.multi", RINGS),
        OldKey::meaningless(
            "wal.checkpoint_duration",
            "log files are deleted once all their rows are flushed",
        ),
        OldKey::meaningless("wal.recover", "the write-ahead log is always replayed"),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        self.lifecycler.check_at("lifecycler.")?;
        ensure(self.concurrent_flushes > 0, "concurrent_flushes", "must be above 0")?;
        for (key, span) in [
            ("flush_check_period", self.flush_check_period),
            ("flush_op_timeout", self.flush_op_timeout),
            ("flush_op_backoff.min_period", self.flush_op_backoff.min_period),
            ("keep_handed_over", self.keep_handed_over),
            ("max_chunk_age", self.max_chunk_age),
            ("takeover_after", self.takeover_after),
            ("owned_streams_check_interval", self.owned_streams_check_interval),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        ensure(
            self.flush_op_backoff.max_period >= self.flush_op_backoff.min_period,
            "flush_op_backoff.max_period",
            "must not be below min_period",
        )?;
        self.sealing.check_at("sealing.")?;
        self.wal.check_at("wal.")
    }
}

#[cfg(test)]
mod tests;
