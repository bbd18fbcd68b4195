//! The block `pattern_ingester`. Patterns are mined inside the ingester.

use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PatternIngesterSettings {
    /// Turns on the mining of patterns.
    pub enabled: bool,
    /// Maximum number of patterns for each stream and level.
    pub max_clusters: u32,
    /// Mining of a stream pauses if more than this share of its new patterns evict old ones, from 0 to 1.
    pub max_eviction_ratio: f64,
    /// How long counts of patterns are kept.
    pub retain_for: Span,
    /// Time that one block of counts covers.
    pub max_chunk_age: Span,
    /// Time that one count covers.
    pub pattern_sample_interval: Span,
    /// Longer lines, in bytes, are not mined.
    pub max_allowed_line_length: u32,
    /// The queue of lines before the miners. Pushes never wait for it.
    pub tee_config: TeeSettings,
}

/// The queue of lines before the miners.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TeeSettings {
    /// Maximum number of lines in a batch.
    pub batch_size: u32,
    /// How long a batch waits for more lines.
    pub batch_flush_interval: Span,
    /// Maximum number of waiting batches. Lines beyond it are not mined.
    pub flush_queue_size: u32,
    /// Number of miners.
    pub flush_worker_count: u32,
}

impl Default for PatternIngesterSettings {
    fn default() -> Self {
        Self {
            enabled: false,
            max_clusters: 300,
            max_eviction_ratio: 0.25,
            retain_for: Span::from_hours(3),
            max_chunk_age: Span::from_hours(1),
            pattern_sample_interval: Span::from_secs(10),
            max_allowed_line_length: 3000,
            tee_config: TeeSettings::default(),
        }
    }
}

impl Default for TeeSettings {
    fn default() -> Self {
        Self {
            batch_size: 5000,
            batch_flush_interval: Span::from_secs(1),
            flush_queue_size: 1000,
            flush_worker_count: 100,
        }
    }
}

impl Section for PatternIngesterSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.max_clusters > 0, "max_clusters", "must be above 0")?;
        ensure(
            (0.0..=1.0).contains(&self.max_eviction_ratio),
            "max_eviction_ratio",
            "must be between 0 and 1",
        )?;
        for (key, span) in [
            ("retain_for", self.retain_for),
            ("max_chunk_age", self.max_chunk_age),
            ("pattern_sample_interval", self.pattern_sample_interval),
            ("tee_config.batch_flush_interval", self.tee_config.batch_flush_interval),
        ] {
            ensure(span > Span::ZERO, key, "must be above 0")?;
        }
        ensure(
            self.max_chunk_age >= self.pattern_sample_interval,
            "max_chunk_age",
            "must not be below pattern_sample_interval",
        )?;
        for (key, number) in [
            ("tee_config.batch_size", self.tee_config.batch_size),
            ("tee_config.flush_queue_size", self.tee_config.flush_queue_size),
            ("tee_config.flush_worker_count", self.tee_config.flush_worker_count),
        ] {
            ensure(number > 0, key, "must be above 0")?;
        }
        Ok(())
    }
}
