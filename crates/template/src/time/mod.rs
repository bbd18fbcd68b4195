//! Times with a time zone, and Go's layouts for formatting and parsing them.

mod civil;
mod format;
mod layout;
mod parse;
mod zone;

pub(crate) use civil::{month_name, weekday_name};
pub(crate) use parse::parse_time;
pub(crate) use zone::Zone;

use civil::CivilTime;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// Go's zero time, 0001-01-01 00:00:00 UTC. It is the result if parsing fails.
const ZERO_SECONDS: i64 = -62_135_596_800;

#[derive(Debug, Clone)]
pub(crate) struct Time {
    /// Seconds since 1970-01-01 UTC.
    pub(crate) seconds: i64,
    /// Below 1,000,000,000.
    pub(crate) nanos: u32,
    pub(crate) zone: Zone,
}

/// Parses times with Go's layouts.
#[derive(Debug, Clone)]
pub struct TimeParser(Zone);

impl TimeParser {
    /// The zone applies to texts that name none. The empty name is UTC. `None` if the zone is unknown.
    pub fn in_zone(name: &str) -> Option<Self> {
        Zone::named(name.as_bytes()).map(Self)
    }

    /// Returns nanoseconds since 1970, or `None` if the text does not fit or the time is outside 1678 to 2262.
    pub fn parse(&self, layout: &[u8], text: &[u8]) -> Option<i64> {
        let time = parse_time(layout, text, &self.0)?;
        time.seconds.checked_mul(NANOS_PER_SECOND)?.checked_add(i64::from(time.nanos))
    }
}

impl Time {
    pub(crate) fn zero() -> Self {
        Self { seconds: ZERO_SECONDS, nanos: 0, zone: Zone::Utc }
    }

    pub(crate) fn from_seconds(seconds: i64) -> Self {
        Self { seconds, nanos: 0, zone: Zone::Utc }
    }

    pub(crate) fn from_nanos(nanos: i64) -> Self {
        Self::from_units(nanos, NANOS_PER_SECOND)
    }

    /// Converts a number of units since 1970. `per_second` is the number of units per second and must divide
    /// a billion.
    pub(crate) fn from_units(count: i64, per_second: i64) -> Self {
        let nanos = count.rem_euclid(per_second) * (NANOS_PER_SECOND / per_second);
        Self { seconds: count.div_euclid(per_second), nanos: nanos as u32, zone: Zone::Utc }
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.seconds == ZERO_SECONDS && self.nanos == 0
    }

    pub(crate) fn instant(&self) -> (i64, u32) {
        (self.seconds, self.nanos)
    }

    /// Overflows before 1678 and after 2262, as in Go.
    pub(crate) fn unix_nanos(&self) -> i64 {
        self.seconds.wrapping_mul(NANOS_PER_SECOND).wrapping_add(i64::from(self.nanos))
    }

    pub(crate) fn unix_millis(&self) -> i64 {
        self.seconds.wrapping_mul(1000).wrapping_add(i64::from(self.nanos / 1_000_000))
    }

    pub(crate) fn unix_micros(&self) -> i64 {
        self.seconds.wrapping_mul(1_000_000).wrapping_add(i64::from(self.nanos / 1000))
    }

    pub(crate) fn in_zone(&self, zone: Zone) -> Self {
        Self { zone, ..self.clone() }
    }

    pub(crate) fn civil(&self) -> CivilTime {
        CivilTime::from_seconds(self.seconds.saturating_add(i64::from(self.zone.offset_at(self.seconds))))
    }

    /// Formats the time like Go's `%#v`.
    pub(crate) fn go_syntax(&self) -> String {
        let c = self.civil();
        let zone = match &self.zone {
            Zone::Utc => "time.UTC".to_owned(),
            other => format!("time.Location({:?})", other.name_at(self.seconds)),
        };
        let month = month_name(c.month);
        let nanos = self.nanos;
        format!(
            "time.Date({}, time.{month}, {}, {}, {}, {}, {nanos}, {zone})",
            c.year, c.day, c.hour, c.minute, c.second
        )
    }

    /// Formats the time in Go's default format.
    pub(crate) fn text(&self) -> Vec<u8> {
        self.format(b"2006-01-02 15:04:05.999999999 -0700 MST")
    }
}
