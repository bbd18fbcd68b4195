//! Times of records: as they are written, at their arrival, and for records that are equal.

use jiff::civil;
use jiff::tz::Offset;
use larch_types::Timestamp;
use parking_lot::Mutex;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::object::{text_of, unquoted};
use crate::pushed::{PushedEntry, PushedTime};

/// Digits of a number of nanoseconds between the years 2001 and 2262.
const NANO_DIGITS: usize = 19;
/// Length of `2026-03-04T05:06`. A date alone is not the time of a record.
const MIN_LOCAL_BYTES: usize = 16;

/// Reads a JSON value: RFC 3339, also with a space or without an offset, or a number since 1970.
pub(super) fn read_time(value: &str, offset: Option<Offset>) -> Option<PushedTime> {
    if unquoted(value).is_none() {
        return read_number(value);
    }
    // .NET escapes the plus of an offset.
    let text = text_of(value);
    if text.as_bytes().get(4) != Some(&b'-') {
        return read_number(&text);
    }
    let time = text.parse::<jiff::Timestamp>().ok().or_else(|| {
        let local = text.parse::<civil::DateTime>().ok().filter(|_| text.len() >= MIN_LOCAL_BYTES)?;
        offset.unwrap_or(Offset::UTC).to_timestamp(local).ok()
    })?;
    PushedTime::new(time.as_second(), time.subsec_nanosecond()).ok()
}

/// The number of digits tells the unit: seconds, milliseconds, microseconds or nanoseconds. Other numbers are more
/// likely durations.
fn read_number(text: &str) -> Option<PushedTime> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = whole.bytes().chain(fraction.bytes());
    if ![10, 13, 16, NANO_DIGITS].contains(&whole.len()) || !digits.clone().all(|byte| byte.is_ascii_digit())
    {
        return None;
    }
    let padded = digits.chain(std::iter::repeat(b'0')).take(NANO_DIGITS);
    Some(PushedTime::from_unsigned_nanos(padded.fold(0, |nanos, digit| nanos * 10 + u64::from(digit - b'0'))))
}

/// Gives each record without a time a nanosecond of its own, so that equal lines of concurrent requests stay distinct.
#[derive(Debug, Default)]
pub(crate) struct ArrivalTimes {
    /// The first unused nanosecond.
    next: Mutex<i64>,
}

/// A clock that steps back further than this is believed. Otherwise, rows would be refused as too new.
const MAX_AHEAD_NANOS: i64 = 1_000_000_000;

impl ArrivalTimes {
    /// Returns the first of `count` nanoseconds.
    pub(super) fn reserve(&self, now: Timestamp, count: u32) -> i64 {
        let (mut next, now) = (self.next.lock(), now.nanos());
        let first = if (0..MAX_AHEAD_NANOS).contains(&next.saturating_sub(now)) { *next } else { now };
        *next = first.saturating_add(count.into());
        first
    }
}

/// Moves each repetition of a record one nanosecond behind the previous one. These clients have coarse clocks, and
/// equal rows are one row. The result depends only on the request, so its retry gives the same rows.
pub(super) fn separate_repetitions(entries: &mut [PushedEntry]) {
    if entries.is_sorted_by(|one, next| one.time < next.time) {
        return;
    }
    let mut order: Vec<(u64, PushedTime, usize)> =
        entries.iter().enumerate().map(|(place, entry)| (content_hash(entry), entry.time, place)).collect();
    order.sort_unstable();
    for same in order.chunk_by(|one, other| one.0 == other.0) {
        for pair in same.windows(2) {
            let (before, place) = (entries[pair[0].2].time, pair[1].2);
            if let Some(before) = before.timestamp().filter(|_| entries[place].time <= before) {
                entries[place].time = PushedTime::from_nanos(before.nanos().saturating_add(1));
            }
        }
    }
}

/// A collision only moves a record by a nanosecond. As for rows, the order of metadata does not count.
fn content_hash(entry: &PushedEntry) -> u64 {
    let pairs = entry.metadata.iter().map(|pair| xxh3_64_with_seed(&pair.value, xxh3_64(&pair.name)));
    pairs.fold(xxh3_64(&entry.line), u64::wrapping_add)
}
