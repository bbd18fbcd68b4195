//! The configuration block `ingester`.

mod sealing;
mod wal;

use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

pub use sealing::SealingSettings;
pub use wal::{WalSettings, WalSync};

/// The block `ingester`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IngesterSettings {
    /// How the ingester becomes ready.
    pub lifecycler: LifecyclerSettings,
    /// Number of uploads at the same time.
    pub concurrent_flushes: u32,
    /// How often the ingester checks for rows to flush.
    pub flush_check_period: Span,
    /// Waits between retries to upload a segment.
    pub flush_op_backoff: FlushBackoffSettings,
    /// Timeout of one try to upload a segment.
    pub flush_op_timeout: Span,
    /// How long queries get the name of a segment after its upload. Views of the catalog are up to 5 minutes old, and
    /// some stores list new objects 20 minutes late.
    pub keep_handed_over: Span,
    /// Age at which rows are flushed into a segment.
    pub max_chunk_age: Span,
    /// An ingester that no other has reached for this time is lost. The others upload its rows and forget it.
    pub takeover_after: Span,
    /// Maximum number of refused rows of a stream that an error text lists; 0 lists all.
    pub max_returned_stream_errors: u32,
    /// Maximum number of dropped rows that a live tail lists.
    pub max_dropped_streams: u32,
    /// Directory of the marker for a flush at the next shutdown; empty means `common.path_prefix`.
    pub shutdown_marker_path: String,
    /// Compression of rows in memory.
    pub sealing: SealingSettings,
    /// The write-ahead log.
    pub wal: WalSettings,
}

/// The block `ingester.lifecycler`. Its keys that describe the ring are read as those of `common.ring`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LifecyclerSettings {
    /// How long `/ready` still answers 503 after the ingester has become ready.
    // Loki's default is 15 s. Nothing here needs the wait, and it slows down every start.
    pub min_ready_duration: Span,
}

/// Waits between retries to upload a segment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FlushBackoffSettings {
    /// First wait.
    pub min_period: Span,
    /// Longest wait.
    pub max_period: Span,
    /// Number of tries before the waits start again at `min_period`.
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
            max_returned_stream_errors: 10,
            max_dropped_streams: 10,
            shutdown_marker_path: String::new(),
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

impl Section for IngesterSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let min_ready = self.lifecycler.min_ready_duration;
        ensure(!min_ready.is_negative(), "lifecycler.min_ready_duration", "must not be negative")?;
        ensure(self.concurrent_flushes > 0, "concurrent_flushes", "must be above 0")?;
        for (key, span) in [
            ("flush_check_period", self.flush_check_period),
            ("flush_op_timeout", self.flush_op_timeout),
            ("flush_op_backoff.min_period", self.flush_op_backoff.min_period),
            ("keep_handed_over", self.keep_handed_over),
            ("max_chunk_age", self.max_chunk_age),
            ("takeover_after", self.takeover_after),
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
