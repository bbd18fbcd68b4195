//! Checks a single row.

use larch_limits::LimitsSettings;
use larch_types::{Labels, Timestamp};

use super::CheckContext;
use super::problems::Problem;
use crate::pushed::{PushedEntry, PushedTime};

/// Loki's own protocols keep its message.
const CURE_FOR_AGE: &str = "; send a current time, or accept older lines with the setting \
                            `limits_config.reject_old_samples: false` and query the time that they have";

/// Allowed range of timestamps.
#[derive(Debug, Clone, Copy)]
pub(super) struct TimeBounds {
    oldest: PushedTime,
    newest: PushedTime,
    /// Older rows are beyond their retention.
    expiry: Option<PushedTime>,
    /// The end of the message for a row that is too old.
    cure: &'static str,
}

impl TimeBounds {
    /// Backfilled rows can have any age, and imported rows any age within their retention.
    pub(super) fn new(against: &CheckContext<'_>, labels: &Labels) -> Self {
        let CheckContext { compiled, head, retention, now, .. } = against;
        let limits = &compiled.limits;
        let expiry = retention.and_then(|retention| retention.expiry(labels, *now)).map(PushedTime::from);
        let oldest = if limits.reject_old_samples && head.backfill.is_none() && !head.is_import() {
            now.minus(limits.reject_old_samples_max_age)
        } else {
            Timestamp::MIN
        };
        let cure = if head.reports_records() { CURE_FOR_AGE } else { "" };
        Self { oldest: oldest.into(), newest: now.plus(limits.creation_grace_period).into(), expiry, cure }
    }
}

/// Returns the timestamp of a row or the first problem. `stream` contains its labels as text.
pub(super) fn check_entry<'s>(
    stream: &'s str,
    entry: &PushedEntry,
    times: TimeBounds,
    limits: &LimitsSettings,
) -> Result<Timestamp, Problem<'s>> {
    let time = entry.time;
    if time < times.oldest {
        return Err(Problem::TooOld { stream, time, oldest: times.oldest, cure: times.cure });
    }
    if let Some(oldest) = times.expiry.filter(|expiry| time < *expiry) {
        return Err(Problem::Expired { stream, oldest });
    }
    // Times that do not fit a `Timestamp` are out of range, and the lower bound was just checked.
    let Some(timestamp) = time.timestamp().filter(|_| time <= times.newest) else {
        return Err(Problem::TooNew { stream, time });
    };
    let length = entry.line.len();
    let limit = limits.max_line_size;
    if limit.as_u64() > 0 && length as u64 > limit.as_u64() {
        return Err(Problem::LineTooLong { stream, length, limit });
    }
    check_metadata(stream, entry, limits)?;
    Ok(timestamp)
}

fn check_metadata<'s>(
    stream: &'s str,
    entry: &PushedEntry,
    limits: &LimitsSettings,
) -> Result<(), Problem<'s>> {
    if entry.metadata.is_empty() {
        return Ok(());
    }
    if !limits.allow_structured_metadata {
        return Err(Problem::MetadataDisallowed { stream });
    }
    let size = entry.metadata_bytes();
    let limit = limits.max_structured_metadata_size;
    if limit.as_u64() > 0 && size > limit.as_u64() {
        return Err(Problem::MetadataTooLarge { stream, size, limit });
    }
    let count = entry.metadata.len();
    let limit = limits.max_structured_metadata_entries_count;
    if limit > 0 && count > limit as usize {
        return Err(Problem::MetadataTooMany { stream, count, limit });
    }
    Ok(())
}
