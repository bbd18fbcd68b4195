//! Times as people write and read them. They are local unless they name a zone.

use clap::Args;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{ToSpan, Zoned};
use larch_client::TimeRange;
use larch_types::{Span, Timestamp};

use crate::failure::Failure;
use crate::process::now;

const DEFAULT_SINCE: Span = Span::from_hours(1);

const FORMS: &str = "write a time as 09:30, 2026-11-30, '2026-11-30 09:30', 2026-11-30T09:30:00Z, today, yesterday, \
                     '2h ago', or in seconds or nanoseconds since 1970";

#[derive(Debug, Clone, Copy, Default, Args)]
#[command(next_help_heading = "Time range")]
pub(crate) struct RangeArgs {
    /// Length of the range, such as 15m, 1h or 7d [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with = "from")]
    pub(crate) since: Option<Span>,
    /// Start of the range, such as 09:30, 2026-11-30 or 2026-11-30T09:30:00Z. Local unless it names a zone
    #[arg(long, alias = "start", value_name = "TIME", value_parser = parse_time)]
    pub(crate) from: Option<Timestamp>,
    /// End of the range, which is not part of it [default: now]
    #[arg(long, alias = "end", value_name = "TIME", value_parser = parse_time)]
    pub(crate) to: Option<Timestamp>,
}

/// `start` is inclusive and `end` exclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Range {
    pub(crate) start: Timestamp,
    pub(crate) end: Timestamp,
}

impl RangeArgs {
    pub(crate) fn resolve(&self) -> Result<Range, Failure> {
        let end = self.to.unwrap_or_else(now);
        let start = self.from.unwrap_or_else(|| end.minus(self.since.unwrap_or(DEFAULT_SINCE)));
        let range = Range { start: start.max(Timestamp::EPOCH), end };
        if range.is_empty() {
            let [start, end] = [start, end].map(format_time);
            return Err(Failure::Usage(format!(
                "the range is empty: it starts at {start} and ends at {end}"
            )));
        }
        Ok(range)
    }

    /// For commands whose range has no start unless the user gives one.
    pub(crate) fn without_default(&self) -> Result<TimeRange, Failure> {
        if self.since.is_some() || self.from.is_some() {
            return Ok(self.resolve()?.parameters());
        }
        Ok(TimeRange { start: None, end: self.to.map(format_utc) })
    }
}

impl Range {
    pub(crate) fn is_empty(self) -> bool {
        self.start >= self.end
    }

    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.start < other.end && other.start < self.end
    }

    pub(crate) fn length(self) -> Span {
        self.end.since(self.start)
    }

    /// The form that the client sends.
    pub(crate) fn parameters(self) -> TimeRange {
        TimeRange::new(format_utc(self.start), format_utc(self.end))
    }
}

/// `from 2026-11-30 09:30:00 to 2026-11-30 10:30:00`, in the local zone.
impl std::fmt::Display for Range {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [start, end] = [self.start, self.end].map(|time| to_zoned(time).strftime("%Y-%m-%d %H:%M:%S"));
        write!(f, "from {start} to {end}")
    }
}

/// `90s`, `1h30m`, `1.5h`, `7d`. It is positive.
pub(crate) fn parse_duration(text: &str) -> Result<Span, String> {
    let span = Span::parse_prometheus(text).or_else(|_| Span::parse_go(text)).ok();
    span.filter(|span| span.nanos() > 0)
        .ok_or_else(|| "write a positive duration, such as 30s, 15m, 1h30m or 7d".to_owned())
}

pub(crate) fn parse_time(text: &str) -> Result<Timestamp, String> {
    parse_time_at(text.trim(), &to_zoned(now())).ok_or_else(|| FORMS.to_owned())
}

/// `2026-11-30 09:30:00.250`, in the local zone.
pub(crate) fn format_time(time: Timestamp) -> String {
    to_zoned(time).strftime("%Y-%m-%d %H:%M:%S%.3f").to_string()
}

/// `2026-11-30T08:30:00.250000000Z`. Such texts sort by time.
pub(crate) fn format_utc(time: Timestamp) -> String {
    format!("{:.9}", to_instant(time))
}

fn parse_time_at(text: &str, now: &Zoned) -> Option<Timestamp> {
    if let Some(ago) = text.strip_suffix("ago") {
        return Some(from_zoned(now)?.minus(parse_duration(ago.trim()).ok()?));
    }
    // Shorter numbers are more likely a year or a date.
    if text.len() >= 9 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        let nanos_per_unit = match text.len() {
            ..=10 => 1_000_000_000,
            11..=13 => 1_000_000,
            14..=16 => 1_000,
            _ => 1,
        };
        return Some(Timestamp::from_nanos(text.parse::<i64>().ok()?.checked_mul(nanos_per_unit)?));
    }
    let zoned = match text {
        "now" => now.clone(),
        "today" => now.start_of_day().ok()?,
        "yesterday" => now.checked_sub(1.day()).ok()?.start_of_day().ok()?,
        _ => parse_calendar(text, now)?,
    };
    from_zoned(&zoned)
}

fn parse_calendar(text: &str, now: &Zoned) -> Option<Zoned> {
    let text = match text.find(':') {
        Some(1) => format!("{}T0{text}", now.date()),
        Some(2) => format!("{}T{text}", now.date()),
        _ => text.to_owned(),
    };
    if let Ok(zoned) = text.parse::<Zoned>() {
        return Some(zoned);
    }
    if let Ok(instant) = text.parse::<jiff::Timestamp>() {
        return Some(instant.to_zoned(TimeZone::UTC));
    }
    // The parser of local times would ignore a zone that it does not know.
    if text.contains('[') {
        return None;
    }
    let local = text
        .parse::<DateTime>()
        .or_else(|_| text.parse::<jiff::civil::Date>().map(|date| date.to_datetime(Time::MIN)));
    local.ok()?.to_zoned(now.time_zone().clone()).ok()
}

fn from_zoned(time: &Zoned) -> Option<Timestamp> {
    Some(Timestamp::from_nanos(time.timestamp().as_nanosecond().try_into().ok()?))
}

fn to_zoned(time: Timestamp) -> Zoned {
    to_instant(time).to_zoned(TimeZone::system())
}

/// The range of `jiff` contains ours.
fn to_instant(time: Timestamp) -> jiff::Timestamp {
    jiff::Timestamp::from_nanosecond(time.nanos().into()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_unless_they_name_a_zone() {
        let now: Zoned = "2026-11-30T12:00:00+01:00[Europe/Berlin]".parse().unwrap();
        for (text, want) in [
            ("09:30", "2026-11-30T08:30:00"),
            ("9:30:15", "2026-11-30T08:30:15"),
            ("09:30Z", "2026-11-30T09:30:00"),
            ("2026-07-01", "2026-06-30T22:00:00"),
            ("2026-11-29 23:15", "2026-11-29T22:15:00"),
            ("2026-11-29T23:15:00-05:00", "2026-11-30T04:15:00"),
            ("2026-11-29T23:15[Asia/Tokyo]", "2026-11-29T14:15:00"),
            ("yesterday", "2026-11-28T23:00:00"),
            ("90m ago", "2026-11-30T09:30:00"),
            ("1790812800", "2026-10-01T00:00:00"),
            ("1790812800000", "2026-10-01T00:00:00"),
            ("1790812800000000000", "2026-10-01T00:00:00"),
        ] {
            assert_eq!(
                parse_time_at(text, &now).map(format_utc),
                Some(format!("{want}.000000000Z")),
                "{text}"
            );
        }
        for text in ["", "25:00", "2026", "2026-13-01", "9999-01-01", "1h", "2026-11-29T23:15[Mars/Olympus]"]
        {
            assert_eq!(parse_time_at(text, &now), None, "{text}");
        }
    }
}
