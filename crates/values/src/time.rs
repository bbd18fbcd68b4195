//! Times in the spellings of ISO 8601 and RFC 3339.

use std::borrow::Cow;
use std::fmt;

use jiff::SignedDuration;
use jiff::civil::{self, DateTime};
use jiff::fmt::temporal::Pieces;

const DATE_BYTES: usize = "2026-03-04".len();
const MAX_BYTES: usize = "2026-03-04 05:06:07.123456789 +01:00 UTC".len();

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// Nanoseconds since 1970, in UTC. 64 bits would not reach `0001-01-01`, which Go logs for a time that is not set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub i128);

impl Time {
    /// Reads a date with an optional time and offset, such as `2026-03-04 05:06` or `2026-03-04T05:06:07.89+01:00`. Without an
    /// offset, it is in UTC.
    pub fn parse(text: &str) -> Option<Self> {
        let has_year = matches!(text.as_bytes(), [b'0'..=b'9', _, _, _, b'-' | b'/', b'0'..=b'9', _, _, ..]);
        if !has_year || text.len() > MAX_BYTES {
            return None;
        }
        Self::parse_padded(text).or_else(|| Self::parse_padded(&pad(text)))
    }

    fn parse_padded(text: &str) -> Option<Self> {
        let text = text.strip_suffix(" UTC").unwrap_or(text);
        let text = match text.rsplit_once(' ') {
            Some((time, offset)) if offset.starts_with(['+', '-']) => Cow::Owned([time, offset].concat()),
            _ => Cow::Borrowed(text),
        };
        // Tier 1 has no database of time zones.
        let pieces = Pieces::parse(&*text).ok().filter(|pieces| pieces.time_zone_annotation().is_none())?;
        let local = pieces.date().to_datetime(pieces.time().unwrap_or(civil::Time::midnight()));
        let offset = pieces.to_numeric_offset().map_or(0, |offset| offset.seconds());
        Some(Self((local.duration_since(EPOCH) - SignedDuration::from_secs(offset.into())).as_nanos()))
    }
}

impl fmt::Display for Time {
    /// As SQL writes it: `2026-03-04 05:06:07.89`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = i64::try_from(self.0.div_euclid(1_000_000_000)).unwrap_or(0);
        let since = SignedDuration::new(seconds, self.0.rem_euclid(1_000_000_000) as i32);
        let time = EPOCH.saturating_add(since);
        write!(f, "{} {}", time.date(), time.time())
    }
}

/// Whether the text is a date without a time.
pub fn is_date(text: &str) -> bool {
    text.len() <= DATE_BYTES && Time::parse(text).is_some()
}

/// `2026/3/1 6:00` becomes `2026-03-01 06:00`.
fn pad(text: &str) -> String {
    let (whole, fraction) = text.split_at(text.find(['.', ',']).unwrap_or(text.len()));
    let mut padded = String::new();
    for part in whole.split_inclusive(|character: char| !character.is_ascii_digit()) {
        if part.bytes().filter(u8::is_ascii_digit).count() == 1 {
            padded.push('0');
        }
        padded.push_str(part);
    }
    padded.replace('/', "-") + fraction
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_usual_spellings() {
        for (text, expected) in [
            ("2026-03-10", Some("2026-03-10 00:00:00")),
            ("2026-03-10T06:00", Some("2026-03-10 06:00:00")),
            ("2026-03-10 06:00:00,120", Some("2026-03-10 06:00:00.12")),
            ("2026-03-10T07:00:00.5+01:00", Some("2026-03-10 06:00:00.5")),
            ("2026-03-10 07:00:00 +0100", Some("2026-03-10 06:00:00")),
            ("2026-03-10 06:00:00 +0000 UTC", Some("2026-03-10 06:00:00")),
            ("0001-01-01T00:00:00.25Z", Some("0001-01-01 00:00:00.25")),
            ("2026/3/1 6:00:07.5", Some("2026-03-01 06:00:07.5")),
            ("2026-02-30", None),
            ("2026-03-10 started", None),
            ("2026-03-10T06:00[Asia/Tokyo]", None),
            ("20260310", None),
        ] {
            assert_eq!(Time::parse(text).map(|time| time.to_string()).as_deref(), expected, "{text}");
        }
    }
}
