//! Limits in the request header `X-Loki-Query-Limits`. They can only tighten the tenant's limits.

use http::{HeaderMap, HeaderName};
use larch_types::{ByteSize, Span};
use serde::Deserialize;
use tracing::warn;

use super::ReadLimits;

const HEADER: HeaderName = HeaderName::from_static("x-loki-query-limits");

/// Limits that the header can set. Unknown fields are ignored.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RequestLimits {
    max_query_length: Span,
    max_query_interval: Span,
    max_query_lookback: Span,
    max_entries_limit_per_query: u32,
    max_query_time: Span,
    required_labels: Vec<String>,
    minimum_labels_number: u32,
    max_query_bytes_read: ByteSize,
}

impl RequestLimits {
    /// Like Loki, ignores an invalid header.
    pub(crate) fn read(headers: &HeaderMap) -> Option<Self> {
        let text = headers.get(HEADER)?;
        match serde_json::from_slice(text.as_bytes()) {
            Ok(limits) => Some(limits),
            Err(error) => {
                warn!(%error, "ignoring an invalid X-Loki-Query-Limits header");
                None
            }
        }
    }
}

impl ReadLimits {
    pub(crate) fn tighten(&mut self, own: &RequestLimits) {
        self.length = tighter(self.length, own.max_query_length);
        self.range = tighter(self.range, own.max_query_interval);
        self.lookback = tighter(self.lookback, own.max_query_lookback);
        self.entries = tighter(self.entries, own.max_entries_limit_per_query);
        self.timeout = tighter(self.timeout, own.max_query_time);
        self.query_bytes = tighter(self.query_bytes, own.max_query_bytes_read.as_u64());
        self.minimum_labels = self.minimum_labels.max(own.minimum_labels_number);
        for label in &own.required_labels {
            if !self.required_labels.contains(label) {
                self.required_labels.push(label.clone());
            }
        }
    }
}

/// Returns the smaller value above zero, or zero if there is none.
fn tighter<T: Copy + Ord + Default>(known: T, own: T) -> T {
    if own <= T::default() || (known > T::default() && known <= own) { known } else { own }
}

#[cfg(test)]
mod tests {
    use larch_limits::{LimitsSettings, OperationalSettings};
    use larch_role::TenantLimits;

    use super::*;

    fn read(text: &str) -> Option<RequestLimits> {
        let mut headers = HeaderMap::new();
        headers.insert(HEADER, text.parse().expect("a header"));
        RequestLimits::read(&headers)
    }

    #[test]
    fn only_stricter_limits_apply() {
        let settings = LimitsSettings {
            required_labels: vec!["app".to_owned()],
            minimum_labels_number: 3,
            ..LimitsSettings::default()
        };
        let limits = TenantLimits::new(settings, OperationalSettings::default());
        let mut limits = ReadLimits::of(&limits, &"a".parse().expect("a tenant"));
        let own = r#"{"maxQueryLength": "2d", "maxQueryInterval": "1h", "maxQueryLookback": "30d",
            "maxEntriesLimitPerQuery": 7000, "maxQueryTime": "10s", "requiredLabels": ["app", "env"],
            "minimumLabelsNumber": 2, "maxQueryBytesRead": "1GB", "tsdbShardingStrategy": "bounded"}"#;
        limits.tighten(&read(&own.replace('\n', " ")).expect("limits"));
        assert_eq!((limits.length, limits.range), (Span::from_hours(48), Span::from_hours(1)));
        assert_eq!((limits.lookback, limits.timeout), (Span::from_days(30), Span::from_secs(10)));
        assert_eq!((limits.entries, limits.minimum_labels), (5000, 3));
        assert_eq!(limits.query_bytes, 1 << 30);
        assert_eq!(limits.required_labels, ["app", "env"]);
    }

    #[test]
    fn ignores_invalid_headers() {
        for text in ["", "x", "7", r#"{"maxQueryLength": "long"}"#] {
            assert_eq!(read(text), None, "{text}");
        }
        assert_eq!(read("{}"), Some(RequestLimits::default()));
        assert_eq!(RequestLimits::read(&HeaderMap::new()), None);
    }
}
