//! Refuses for good the pushes that no rate limit could ever admit.
//!
//! Loki answers 429 to a push above the burst, and its clients keep their batches small. The clients of the other
//! protocols would repeat such a push forever. So it may overdraw the tenant's bucket, within the bounds here.

use larch_limits::LimitsSettings;
use larch_proto::AppendStream;

/// The rate must earn the excess within this time, because the tenant's other pushes wait that long.
const MAX_DEBT_SECONDS: f64 = 60.0;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Oversize {
    #[error(
        "the request has {bytes} bytes of lines, and at most {max} are allowed at once: send smaller batches, or raise \
         the limit ingestion_burst_size_mb"
    )]
    Push { bytes: u64, max: u64 },
    #[error(
        "the request has {bytes} bytes of lines for the stream {labels}, and at most {max} are allowed at once: send smaller \
         batches, or raise the limit per_stream_rate_limit_burst"
    )]
    Stream { labels: String, bytes: u64, max: u64 },
}

/// A rate of 0 is an operator's block, which clients should wait out.
pub(crate) fn check_push(bytes: u64, rate: f64, burst: u64) -> Result<(), Oversize> {
    let max = burst.saturating_add((rate * MAX_DEBT_SECONDS) as u64);
    if rate > 0.0 && bytes > max { Err(Oversize::Push { bytes, max }) } else { Ok(()) }
}

/// Applies the burst that the ingesters have for a stream. `shards` returns its current number of write shards.
pub(crate) fn check_stream(
    limits: &LimitsSettings,
    stream: &AppendStream,
    bytes: u64,
    shards: impl FnOnce() -> u32,
) -> Result<(), Oversize> {
    let limit = limits.stream_rate(&stream.policy);
    if limit.rate == 0 || bytes <= limit.burst {
        return Ok(());
    }
    let max = limit.burst.saturating_mul(shards().into());
    if bytes > max { Err(Oversize::Stream { labels: stream.labels.clone(), bytes, max }) } else { Ok(()) }
}
