//! Retention of a tenant's streams, compiled from its limits.

use larch_logql::{LabelMatcher, parse_any_selector};
use larch_types::{Labels, Matcher, Span, Timestamp};

use crate::LimitsSettings;

/// How long the rows of each stream are kept.
#[derive(Debug)]
pub struct Retention {
    /// Zero keeps rows forever, here and below.
    default: Span,
    /// By priority, highest first, then by period, shortest first.
    streams: Vec<StreamPeriod>,
}

#[derive(Debug)]
struct StreamPeriod {
    priority: i64,
    period: Span,
    matchers: Vec<(Matcher, LabelMatcher)>,
}

/// A selector in `retention_stream` is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the selector {selector} in retention_stream is invalid: {problem}")]
pub struct InvalidRetention {
    selector: String,
    problem: String,
}

impl Retention {
    /// Fails if a selector is invalid. Ignoring it could delete rows that it should keep.
    pub fn new(limits: &LimitsSettings) -> Result<Self, InvalidRetention> {
        let mut streams = Vec::with_capacity(limits.retention_stream.len());
        for stream in &limits.retention_stream {
            let invalid = |problem| InvalidRetention { selector: stream.selector.clone(), problem };
            let mut matchers = Vec::new();
            for matcher in parse_any_selector(&stream.selector).map_err(|error| invalid(error.to_string()))? {
                let compiled = LabelMatcher::new(&matcher).map_err(|error| invalid(error.to_string()))?;
                matchers.push((matcher, compiled));
            }
            streams.push(StreamPeriod { priority: stream.priority, period: stream.period, matchers });
        }
        streams.sort_by_key(|stream| (std::cmp::Reverse(stream.priority), stream.period));
        Ok(Self { default: limits.retention_period, streams })
    }

    /// Whether any row can expire.
    pub fn expires(&self) -> bool {
        self.shortest().is_some()
    }

    /// The shortest period of any stream. `None` if all rows are kept forever.
    pub fn shortest(&self) -> Option<Span> {
        self.periods().filter(|period| !period.is_zero()).min()
    }

    /// The longest period of any stream. `None` if some streams may be kept forever.
    pub fn longest(&self) -> Option<Span> {
        let keeps_forever = self.periods().any(Span::is_zero);
        if keeps_forever { None } else { self.periods().max() }
    }

    /// Rows of the stream before this time have expired. `None` if they are kept forever.
    pub fn expiry(&self, labels: &Labels, now: Timestamp) -> Option<Timestamp> {
        let matches = |(_, matcher): &(Matcher, LabelMatcher)| {
            matcher.matches(labels.get(matcher.name()).unwrap_or_default().as_bytes())
        };
        let own = self.streams.iter().find(|stream| stream.matchers.iter().all(matches));
        let period = own.map_or(self.default, |stream| stream.period);
        (!period.is_zero()).then(|| now.minus(period))
    }

    /// Selectors that together match all streams whose rows of this time have expired. An empty one matches every stream.
    pub fn expired_selectors(&self, time: Timestamp, now: Timestamp) -> Vec<&[(Matcher, LabelMatcher)]> {
        let has_expired = |period: Span| !period.is_zero() && time < now.minus(period);
        if has_expired(self.default) {
            return vec![&[]];
        }
        let expired = self.streams.iter().filter(|stream| has_expired(stream.period));
        expired.map(|stream| stream.matchers.as_slice()).collect()
    }

    /// Whether all streams have the same period, so that labels do not matter.
    pub fn is_uniform(&self) -> bool {
        self.streams.iter().all(|stream| stream.period == self.default)
    }

    /// The periods that occur. Zero keeps rows forever.
    pub fn periods(&self) -> impl Iterator<Item = Span> {
        std::iter::once(self.default).chain(self.streams.iter().map(|stream| stream.period))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StreamRetention;

    fn stream(selector: &str, priority: i64, days: i64) -> StreamRetention {
        StreamRetention { selector: selector.to_owned(), priority, period: Span::from_days(days) }
    }

    fn retention(days: i64, streams: Vec<StreamRetention>) -> Result<Retention, InvalidRetention> {
        let retention_period = Span::from_days(days);
        Retention::new(&LimitsSettings { retention_period, retention_stream: streams, ..Default::default() })
    }

    #[test]
    fn the_highest_priority_wins_then_the_shortest_period() {
        let streams = vec![
            stream(r#"{app="a"}"#, 1, 9),
            stream(r#"{app="a", env="x"}"#, 2, 20),
            stream(r#"{app=~"a|b"}"#, 1, 5),
            stream(r#"{app="audit"}"#, 0, 0),
        ];
        let retention = retention(7, streams).unwrap();
        let now = Timestamp::from_secs(100 * 86_400);
        for (labels, days) in [
            (r#"{app="a"}"#, Some(5)),
            (r#"{app="a", env="x"}"#, Some(20)),
            (r#"{app="b", env="x"}"#, Some(5)),
            (r#"{app="audit"}"#, None),
            (r#"{env="x"}"#, Some(7)),
        ] {
            let expiry = retention.expiry(&labels.parse().unwrap(), now);
            assert_eq!(expiry, days.map(|days| now.minus(Span::from_days(days))), "{labels}");
        }
        assert_eq!((retention.shortest(), retention.longest()), (Some(Span::from_days(5)), None));
    }

    #[test]
    fn knows_the_range_of_periods() {
        let bounds = |retention: Result<Retention, InvalidRetention>| {
            let retention = retention.unwrap();
            (retention.shortest(), retention.longest(), retention.is_uniform())
        };
        let days = |days| Some(Span::from_days(days));
        assert_eq!(bounds(retention(0, Vec::new())), (None, None, true));
        assert_eq!(bounds(retention(7, Vec::new())), (days(7), days(7), true));
        assert_eq!(bounds(retention(7, vec![stream(r#"{a="b"}"#, 1, 9)])), (days(7), days(9), false));
        assert_eq!(bounds(retention(0, vec![stream(r#"{a="b"}"#, 1, 9)])), (days(9), None, false));
    }

    #[test]
    fn an_invalid_selector_expires_nothing() {
        let error = retention(7, vec![stream("{a=~\"(\"}", 1, 9)]).unwrap_err();
        assert!(error.to_string().starts_with("the selector {a=~\"(\"} in retention_stream is invalid"));
    }
}
