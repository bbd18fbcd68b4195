//! Finds segments with expired rows.
//!
//! Streams with the same retention period are removed together, when the last row of the segment has expired for them. A
//! segment is therefore rewritten at most once per period. Readers hide expired rows immediately.

use larch_limits::Retention;
use larch_proto::SegmentEntry;
use larch_segment::{Corrupt, Segment};
use larch_types::Timestamp;

/// The part of a segment that can be removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExpiredPart {
    Nothing,
    SomeStreams,
    All,
}

/// Decides by the times of the segment. `None` if its streams must be read.
pub(crate) fn expired(entry: &SegmentEntry, retention: &Retention, now: Timestamp) -> Option<ExpiredPart> {
    if retention.longest().is_some_and(|longest| entry.last < now.minus(longest)) {
        return Some(ExpiredPart::All);
    }
    let may_expire = retention.shortest().is_some_and(|shortest| entry.last < now.minus(shortest));
    (!may_expire).then_some(ExpiredPart::Nothing)
}

pub(crate) fn expired_streams(
    segment: &Segment,
    retention: &Retention,
    now: Timestamp,
) -> Result<ExpiredPart, Corrupt> {
    let index = segment.index();
    let last = segment.totals().last_time;
    let mut has_expired = false;
    let mut has_others = false;
    for stream in 0..index.streams() {
        let expiry = retention.expiry(&index.labels(stream)?, now);
        let is_expired = expiry.is_some_and(|expiry| last < expiry);
        has_expired |= is_expired;
        has_others |= !is_expired;
    }
    Ok(match (has_expired, has_others) {
        (false, _) => ExpiredPart::Nothing,
        (true, true) => ExpiredPart::SomeStreams,
        (true, false) => ExpiredPart::All,
    })
}

/// The next time at which more streams of the segment expire.
pub(crate) fn next_expiry(entry: &SegmentEntry, retention: &Retention, now: Timestamp) -> Option<Timestamp> {
    let periods = retention.periods().filter(|period| !period.is_zero());
    // A row expires after its period, so the time itself is one nanosecond too early.
    periods.map(|period| entry.last.plus(period)).filter(|expiry| *expiry >= now).min()
}
