//! The parameters of a recorded request that matter for its evaluation.

use larch_logql::{Direction, LogParams, Steps};
use larch_types::{Span, Timestamp};
use serde_json::Value;

use super::text;

/// The limit of points per series of a range query.
const MAX_POINTS: i64 = 11_000;

pub(crate) struct Request {
    pub(crate) query: String,
    pub(crate) logs: LogParams,
    pub(crate) steps: Steps,
    /// Whether rows are grouped by the labels of their stream only, and show the other labels.
    pub(crate) is_categorized: bool,
    /// `encodingFlags` of the answer.
    pub(crate) flags: Option<String>,
}

impl Request {
    /// Returns `None` if a parameter is invalid: the HTTP layer refuses such requests.
    pub(crate) fn of(case: &Value) -> Option<Self> {
        let param = |name: &str| case["params"].get(name).and_then(Value::as_str);
        let query = param("query")?.to_owned();
        let limit: i64 = param("limit").unwrap_or("100").parse().ok()?;
        let limit = usize::try_from(limit).ok().filter(|limit| *limit > 0)?;
        let direction = match param("direction") {
            None | Some("backward") => Direction::Backward,
            Some("forward") => Direction::Forward,
            Some(_) => return None,
        };
        let flags = param("_header:X-Loki-Response-Encoding-Flags").map(str::to_owned);
        let is_categorized =
            flags.as_deref().is_some_and(|flags| flags.split(',').any(|f| f == "categorize-labels"));
        if text(case, "path") == "/loki/api/v1/query" {
            let time = timestamp(param("time")?)?;
            let start = time.minus(Span::from_hours(1));
            let direction = Direction::Backward;
            let logs = LogParams { start, end: time, direction, limit, interval: Span::ZERO, now: time };
            return Some(Self { query, logs, steps: Steps::at(time), is_categorized, flags });
        }
        let start = timestamp(param("start")?)?;
        let end = timestamp(param("end")?)?;
        let default = Span::from_secs((end.since(start).nanos() / 250_000_000_000).max(1));
        let step = param("step").map_or(Some(default), span)?;
        if step.nanos() <= 0 || end.since(start).nanos() / step.nanos() > MAX_POINTS {
            return None;
        }
        let interval = param("interval").map_or(Some(Span::ZERO), span)?;
        let logs = LogParams { start, end, direction, limit, interval, now: end };
        let steps = Steps::range(start, end, step)?.aligned();
        Some(Self { query, logs, steps, is_categorized, flags })
    }
}

/// Seconds with a fraction, nanoseconds (more than ten digits) or RFC 3339.
fn timestamp(text: &str) -> Option<Timestamp> {
    if let Some((seconds, fraction)) = text.split_once('.')
        && let (Ok(seconds), Ok(_)) = (seconds.parse::<i64>(), fraction.parse::<u64>())
    {
        let nanos = format!("{fraction:0<9}").parse::<i64>().ok()?;
        return Some(Timestamp::from_nanos(seconds * 1_000_000_000 + nanos));
    }
    match text.parse::<i64>() {
        Ok(number) if text.len() <= 10 => Some(Timestamp::from_secs(number)),
        Ok(number) => Some(Timestamp::from_nanos(number)),
        Err(_) => text.parse().ok(),
    }
}

/// Seconds or a duration.
fn span(text: &str) -> Option<Span> {
    match text.parse::<f64>() {
        Ok(seconds) => Some(Span::from_nanos((seconds * 1e9) as i64)),
        Err(_) => Span::parse_prometheus(text).ok(),
    }
}
