//! Parameters of range and instant queries.

use larch_proto::Direction;
use larch_routes::Count;
use larch_routes::queries::LINES;
use larch_types::{Span, Timestamp};

use super::values::{seconds_or_duration, timestamp, whole};
use super::{Form, ParamError};

/// Default of `since`.
const DEFAULT_SINCE: Span = Span::from_hours(1);
/// Maximum number of points per series.
const MAX_POINTS: i64 = 11_000;
/// Number of points in a range query without `step`.
const DEFAULT_POINTS: i64 = 250;

/// The time range of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    pub start: Timestamp,
    pub end: Timestamp,
}

/// Parameters of `query_range`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RangeRequest {
    pub query: String,
    pub bounds: Bounds,
    pub limit: u32,
    pub direction: Direction,
    /// Above zero.
    pub step: Span,
    /// Not negative.
    pub interval: Span,
}

/// Parameters of `query`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstantRequest {
    pub query: String,
    pub time: Timestamp,
    pub limit: u32,
    /// Only checked: instant queries have no direction.
    pub direction: Direction,
}

impl Form {
    /// Reads a number within its declared range.
    pub fn count(&self, name: &'static str, count: Count) -> Result<u32, ParamError> {
        let number = number_or(self.get(name), count.default.into())
            .ok()
            .and_then(|number| u32::try_from(number).ok());
        number
            .filter(|number| (count.min..=count.max).contains(number))
            .ok_or(ParamError::NotInRange(name, count))
    }

    /// Reads a time that has no default.
    pub fn time(&self, name: &'static str) -> Result<Option<Timestamp>, ParamError> {
        match self.get(name) {
            "" => Ok(None),
            text => timestamp(text).map(Some).map_err(|error| ParamError::Time(name, error)),
        }
    }
}

impl Bounds {
    /// Reads `start`, `end` and `since`.
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        let since = match form.get("since") {
            "" => DEFAULT_SINCE,
            text => Span::parse_prometheus(text).map_err(ParamError::Since)?,
        };
        let end = timestamp_or(form.get("end"), now).map_err(ParamError::End)?;
        // If the end is in the future, the default start is still relative to the current time.
        let start = timestamp_or(form.get("start"), end.min(now).minus(since)).map_err(ParamError::Start)?;
        Ok(Self { start, end })
    }

    pub fn length(self) -> Span {
        self.end.since(self.start)
    }

    /// Refuses an end before the start.
    pub fn check(self) -> Result<Self, ParamError> {
        if self.end < self.start { Err(ParamError::EndBeforeStart) } else { Ok(self) }
    }
}

impl RangeRequest {
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        let bounds = Bounds::read(form, now)?.check()?;
        let limit = limit(form.get("limit"))?;
        let direction = direction(form.get("direction"))?;
        let step = step(form, bounds)?;
        let interval = match form.get("interval") {
            "" => Span::ZERO,
            text => seconds_or_duration(text)?,
        };
        if interval.is_negative() {
            return Err(ParamError::NegativeInterval);
        }
        Ok(Self { query: form.get("query").to_owned(), bounds, limit, direction, step, interval })
    }
}

impl InstantRequest {
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        let limit = limit(form.get("limit"))?;
        let time = timestamp_or(form.get("time"), now)?;
        let direction = direction(form.get("direction"))?;
        Ok(Self { query: form.get("query").to_owned(), time, limit, direction })
    }
}

pub(crate) fn timestamp_or(text: &str, default: Timestamp) -> Result<Timestamp, super::InvalidNumber> {
    if text.is_empty() { Ok(default) } else { timestamp(text) }
}

/// Parses the number of rows of a log query.
pub(crate) fn limit(text: &str) -> Result<u32, ParamError> {
    let limit = number_or(text, LINES.default.into())?;
    if limit <= 0 {
        return Err(ParamError::LimitNotPositive);
    }
    u32::try_from(limit).map_err(|_| ParamError::LimitOutOfRange(limit))
}

pub(crate) fn number_or(text: &str, default: i64) -> Result<i64, ParamError> {
    if text.is_empty() { Ok(default) } else { Ok(whole("Atoi", text)?) }
}

pub(super) fn direction(text: &str) -> Result<Direction, ParamError> {
    match text.to_ascii_lowercase().as_str() {
        "" | "backward" => Ok(Direction::Backward),
        "forward" => Ok(Direction::Forward),
        _ => Err(ParamError::Direction(text.to_owned())),
    }
}

/// Reads the step, and checks that a series does not have too many points.
pub(super) fn step(form: &Form, bounds: Bounds) -> Result<Span, ParamError> {
    let step = match form.get("step") {
        "" => {
            let seconds = bounds.length().nanos() / Span::from_secs(1).nanos();
            Span::from_secs((seconds / DEFAULT_POINTS).max(1))
        }
        text => seconds_or_duration(text)?,
    };
    if step <= Span::ZERO {
        return Err(ParamError::StepNotPositive);
    }
    if bounds.length().nanos() / step.nanos() > MAX_POINTS {
        return Err(ParamError::TooManyPoints);
    }
    Ok(step)
}

#[cfg(test)]
mod tests;
