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
/// Length of `"2026-03-04T05:06:07.`
const SECOND_BYTES: usize = 21;
const FRACTION_DIGITS: usize = 9;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// Reads the times of one request. Neighbours usually differ only in their fraction, so the rest is parsed once.
pub(super) struct TimeReader {
    offset: Option<Offset>,
    /// The texts before and behind the fraction of an earlier time.
    second: String,
    zone: String,
    /// That time without its fraction, in seconds since 1970.
    seconds: i64,
}

impl TimeReader {
    pub(super) fn new(offset: Option<Offset>) -> Self {
        Self { offset, second: String::new(), zone: String::new(), seconds: 0 }
    }

    /// Like [`read_time`].
    pub(super) fn read(&mut self, value: &str) -> Option<PushedTime> {
        let Some((second, nanos, zone)) = split_at_fraction(value) else {
            return read_time(value, self.offset);
        };
        if second == self.second && zone == self.zone {
            return PushedTime::new(self.seconds, nanos).ok();
        }
        let time = read_time(value, self.offset)?;
        if let Some(timestamp) = time.timestamp()
            && timestamp.nanos() % NANOS_PER_SECOND == i64::from(nanos)
        {
            second.clone_into(&mut self.second);
            zone.clone_into(&mut self.zone);
            self.seconds = timestamp.nanos() / NANOS_PER_SECOND;
        }
        Some(time)
    }
}

/// Returns the fraction of a time in RFC 3339 as nanoseconds, between the texts around it.
fn split_at_fraction(value: &str) -> Option<(&str, i32, &str)> {
    let (second, rest) = value.split_at_checked(SECOND_BYTES)?;
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    if !matches!(second.as_bytes(), [.., b':', _, _, b':', _, _, b'.']) || digits > FRACTION_DIGITS {
        return None;
    }
    let fraction: i32 = rest[..digits].parse().ok()?;
    Some((second, fraction * 10_i32.pow((FRACTION_DIGITS - digits) as u32), &rest[digits..]))
}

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
        // The parser would ignore the name of a zone in brackets.
        let is_local = text.len() >= MIN_LOCAL_BYTES && !text.contains('[');
        let local = text.parse::<civil::DateTime>().ok().filter(|_| is_local)?;
        offset.unwrap_or(Offset::UTC).to_timestamp(local).ok()
    })?;
    PushedTime::new(time.as_second(), time.subsec_nanosecond()).ok()
}

/// The number of digits tells the unit: seconds, milliseconds, microseconds or nanoseconds. Other numbers are more
/// likely durations.
fn read_number(text: &str) -> Option<PushedTime> {
    // Java prints 1.7726007675E9.
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let length = whole.len() + usize::from(exponent.parse::<u8>().ok()?);
    let digits = whole.bytes().chain(fraction.bytes());
    if ![10, 13, 16, NANO_DIGITS].contains(&length)
        || whole.is_empty()
        || !digits.clone().all(|byte| byte.is_ascii_digit())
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
        let mut next = self.next.lock();
        let now = now.nanos();
        let first = if (0..MAX_AHEAD_NANOS).contains(&next.saturating_sub(now)) { *next } else { now };
        *next = first.saturating_add(count.into());
        first
    }
}

/// Moves each repetition of a record one nanosecond behind the previous one. These clients have coarse clocks, and
/// equal rows are one row. The result depends only on the request, so its retry gives the same rows.
pub(crate) fn separate_repetitions(entries: &mut [PushedEntry]) {
    if entries.is_sorted_by(|one, next| one.time < next.time) {
        return;
    }
    let mut order = Vec::new();
    if !entries.is_sorted_by_key(|entry| entry.time) {
        return separate_group(entries, &mut order);
    }
    // No record moves further than this, so only close neighbours must be compared.
    let reach = entries.len() as u64;
    let is_close = |one: &PushedEntry, next: &PushedEntry| {
        let times = one.time.timestamp().zip(next.time.timestamp());
        times.is_some_and(|(one, next)| one.nanos().abs_diff(next.nanos()) <= reach)
    };
    for group in entries.chunk_by_mut(is_close).filter(|group| group.len() > 1) {
        separate_group(group, &mut order);
    }
}

/// `order` only lends its memory.
fn separate_group(entries: &mut [PushedEntry], order: &mut Vec<(u64, PushedTime, usize)>) {
    order.clear();
    order.extend(entries.iter().enumerate().map(|(place, entry)| (content_hash(entry), entry.time, place)));
    order.sort_unstable();
    for same in order.chunk_by(|one, other| one.0 == other.0) {
        for pair in same.windows(2) {
            let before = entries[pair[0].2].time;
            let place = pair[1].2;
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
