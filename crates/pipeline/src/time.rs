//! Formats of timestamps.

use larch_template::TimeParser;
use larch_types::{Span, Timestamp};

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// A date this far ahead is from last year: all of December is, when it is read in January.
const FAR_AHEAD: Span = Span::from_days(300);

/// A date this far behind is from next year, in which it is at most a month ahead.
const FAR_BEHIND: Span = Span::from_days(335);

const NAMED_LAYOUTS: [(&str, &str); 8] = [
    ("ANSIC", "Mon Jan _2 15:04:05 2006"),
    ("UnixDate", "Mon Jan _2 15:04:05 MST 2006"),
    ("RubyDate", "Mon Jan 02 15:04:05 -0700 2006"),
    ("RFC822", "02 Jan 06 15:04 MST"),
    ("RFC822Z", "02 Jan 06 15:04 -0700"),
    ("RFC850", "Monday, 02-Jan-06 15:04:05 MST"),
    ("RFC1123", "Mon, 02 Jan 2006 15:04:05 MST"),
    ("RFC1123Z", "Mon, 02 Jan 2006 15:04:05 -0700"),
];

#[derive(Debug)]
pub(crate) enum TimeFormat {
    Rfc3339,
    /// A count of units since 1970, with the nanoseconds of a unit.
    Unix(i64),
    Layout(String),
    /// A layout that had no year. It now starts with one.
    Yearless(String),
}

impl TimeFormat {
    /// `None` if the text is neither a name nor a layout.
    pub(crate) fn new(format: &str) -> Option<Self> {
        if let Some((_, layout)) = NAMED_LAYOUTS.iter().find(|(name, _)| *name == format) {
            return Some(Self::Layout((*layout).to_owned()));
        }
        Some(match format {
            "RFC3339" | "RFC3339Nano" => Self::Rfc3339,
            "Unix" => Self::Unix(NANOS_PER_SECOND),
            "UnixMs" => Self::Unix(1_000_000),
            "UnixUs" => Self::Unix(1_000),
            "UnixNs" => Self::Unix(1),
            _ if format.contains("06") => Self::Layout(format.to_owned()),
            _ if format.contains("04") || format.contains("Jan") => Self::Yearless(format!("2006 {format}")),
            _ => return None,
        })
    }

    pub(crate) fn parse(&self, text: &[u8], parser: &TimeParser, now: Timestamp) -> Option<Timestamp> {
        match self {
            Self::Rfc3339 => parse_rfc3339(text),
            Self::Unix(unit) => parse_unix(text, *unit),
            Self::Layout(layout) => parser.parse(layout.as_bytes(), text).map(Timestamp::from_nanos),
            Self::Yearless(layout) => {
                let in_year = |year: i16| {
                    let dated = [format!("{year} ").as_bytes(), text].concat();
                    parser.parse(layout.as_bytes(), &dated).map(Timestamp::from_nanos)
                };
                // Distances decide, because the log's zone and UTC do not start a year together.
                let year = year_of(now)?;
                let parsed = in_year(year)?;
                if parsed > now.plus(FAR_AHEAD) {
                    in_year(year - 1)
                } else if parsed < now.minus(FAR_BEHIND) {
                    in_year(year + 1)
                } else {
                    Some(parsed)
                }
            }
        }
    }
}

fn year_of(time: Timestamp) -> Option<i16> {
    let time = jiff::Timestamp::from_nanosecond(time.nanos().into()).ok()?;
    Some(jiff::tz::Offset::UTC.to_datetime(time).year())
}

/// Parses `2026-03-04T05:06:07.5+01:00`. Every line of a container has such a time, so this avoids the general parser.
pub(crate) fn parse_rfc3339(text: &[u8]) -> Option<Timestamp> {
    let (head, mut rest) = text.split_first_chunk::<19>()?;
    if [head[4], head[7], head[10], head[13], head[16]] != *b"--T::" {
        return None;
    }
    let two = |at: usize| number(&head[at..at + 2]);
    let date = jiff::civil::Date::new(number(&head[..4])? as i16, two(5)? as i8, two(8)? as i8).ok()?;
    let hour = two(11)?;
    let minute = two(14)?;
    let second = two(17)?;
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let mut nanos = 0;
    if let [b'.' | b',', tail @ ..] = rest {
        let (digits, zone) = tail.split_at(tail.iter().take_while(|byte| byte.is_ascii_digit()).count());
        nanos = fraction(digits, NANOS_PER_SECOND)?;
        rest = zone;
    }
    let offset_minutes = match rest {
        b"Z" => 0,
        [b'+', _, _, b':', _, _] => number(&rest[1..3])? * 60 + number(&rest[4..])?,
        [b'-', _, _, b':', _, _] => -(number(&rest[1..3])? * 60 + number(&rest[4..])?),
        _ => return None,
    };
    let midnight = date.duration_since(jiff::civil::date(1970, 1, 1)).as_secs();
    let seconds = midnight + (hour * 60 + minute - offset_minutes) * 60 + second;
    seconds.checked_mul(NANOS_PER_SECOND)?.checked_add(nanos).map(Timestamp::from_nanos)
}

/// Parses `1772600767.5` without the rounding of a float, and `1.7726e9` with it.
fn parse_unix(text: &[u8], unit: i64) -> Option<Timestamp> {
    if text.iter().any(|byte| matches!(byte, b'e' | b'E')) {
        let count: f64 = str::from_utf8(text).ok()?.parse().ok()?;
        return parse_unix(count.to_string().as_bytes(), unit);
    }
    let (whole, nanos) = match memchr::memchr(b'.', text) {
        Some(point) => (&text[..point], fraction(&text[point + 1..], unit)?),
        None => (text, 0),
    };
    number(whole)?.checked_mul(unit)?.checked_add(nanos).map(Timestamp::from_nanos)
}

/// The nanoseconds that the digits after a point stand for.
fn fraction(digits: &[u8], unit: i64) -> Option<i64> {
    let digits = &digits[..digits.len().min(9)];
    Some(number(digits)? * 10_i64.pow(9 - digits.len() as u32) * unit / NANOS_PER_SECOND)
}

fn number(digits: &[u8]) -> Option<i64> {
    let mut value: i64 = 0;
    for digit in digits {
        if !digit.is_ascii_digit() {
            return None;
        }
        value = value.checked_mul(10)?.checked_add(i64::from(digit - b'0'))?;
    }
    (!digits.is_empty()).then_some(value)
}
