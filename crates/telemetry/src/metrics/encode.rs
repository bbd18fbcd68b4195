//! Encodes metrics in the text formats of Prometheus and OpenMetrics.
//!
//! The formats treat counters differently. In OpenMetrics, the name of a family has no `_total`, but those of
//! its samples must have it. Prometheus uses one name for both. Some of Loki's counters lack `_total`, and
//! their names must be the same in both formats, so OpenMetrics gets them with type `unknown`:
//!
//! ```text
//! Prometheus                              OpenMetrics
//! # TYPE loki_panic_total counter         # TYPE loki_panic counter
//! loki_panic_total 1                      loki_panic_total 1
//! # TYPE loki_blocked_queries counter     # TYPE loki_blocked_queries unknown
//! loki_blocked_queries 2                  loki_blocked_queries 2
//! ```

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, MetricEncoder, NoLabelSet, text,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry;

use super::accept::Format;
use super::spec::{MetricInfo, MetricKind};

/// Encodes all series of a metric.
pub(crate) trait Source: Any + Send + Sync {
    fn encode(&self, header: FamilyHeader<'_, '_>, names: SampleNames) -> fmt::Result;
}

/// Encodes a single series.
pub(crate) trait Series: Clone + Send + Sync + 'static {
    fn encode(&self, encoder: MetricEncoder<'_>, names: SampleNames) -> fmt::Result;
}

/// Whether samples have the name of their family, or that name with `_total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SampleNames {
    Same,
    WithTotal,
}

/// A metric in the registry: its name, help and kind, and the source of its series.
pub(crate) struct Entry {
    pub(crate) info: MetricInfo,
    pub(crate) source: Box<dyn Source>,
}

/// Writes the HELP and TYPE lines. Metrics without series skip them.
pub(crate) struct FamilyHeader<'a, 'b> {
    encoder: &'a mut DescriptorEncoder<'b>,
    name: &'a str,
    help: &'a str,
    metric_type: MetricType,
}

impl<'a> FamilyHeader<'a, '_> {
    pub(crate) fn begin(self) -> Result<MetricEncoder<'a>, fmt::Error> {
        self.encoder.encode_descriptor(self.name, self.help, None, self.metric_type)
    }
}

/// Encodes a complete scrape.
pub(crate) fn encode(entries: Vec<Arc<Entry>>, format: Format) -> String {
    let summaries = summary_names(&entries);
    let mut registry = registry::Registry::default();
    registry.register_collector(Box::new(Scrape { entries, format }));
    let mut text = String::new();
    let written = match format {
        Format::Prometheus => text::encode_registry(&mut text, &registry),
        Format::OpenMetrics => text::encode(&mut text, &registry),
    };
    debug_assert!(written.is_ok(), "writing to a string does not fail");
    let text = correct_summary_types(text, &summaries);
    match format {
        Format::Prometheus => with_short_bounds(&text),
        Format::OpenMetrics => text,
    }
}

struct Scrape {
    entries: Vec<Arc<Entry>>,
    format: Format,
}

impl fmt::Debug for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scrape").field("format", &self.format).finish_non_exhaustive()
    }
}

impl Collector for Scrape {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for entry in &self.entries {
            let info = &entry.info;
            let name = match self.format {
                Format::Prometheus => &info.name,
                Format::OpenMetrics => info.open_metrics_family(),
            };
            let names = if name == info.name { SampleNames::Same } else { SampleNames::WithTotal };
            let metric_type = match (info.kind, self.format, names) {
                (MetricKind::Gauge, ..) => MetricType::Gauge,
                // The encoder does not support summaries. `correct_summary_types` corrects their type.
                (MetricKind::Histogram | MetricKind::Summary, ..) => MetricType::Histogram,
                (MetricKind::Counter, Format::OpenMetrics, SampleNames::Same) => MetricType::Unknown,
                (MetricKind::Counter, ..) => MetricType::Counter,
            };
            let header = FamilyHeader { encoder: &mut encoder, name, help: info.help, metric_type };
            entry.source.encode(header, names)?;
        }
        Ok(())
    }
}

pub(crate) fn label_pairs<'a, const N: usize>(
    names: [&'static str; N],
    values: &'a [impl AsRef<str>; N],
) -> Vec<(&'static str, &'a str)> {
    let mut pairs = Vec::with_capacity(N);
    for (name, value) in names.into_iter().zip(values) {
        pairs.push((name, value.as_ref()));
    }
    pairs
}

/// The library appends `_total` to every counter sample. A sample that must keep the name of its family is
/// therefore written as a gauge; the TYPE line is not affected.
pub(crate) fn write_counter(
    mut encoder: MetricEncoder<'_>,
    names: SampleNames,
    value: impl EncodeCounterValue + EncodeGaugeValue,
) -> fmt::Result {
    match names {
        SampleNames::WithTotal => encoder.encode_counter::<NoLabelSet, _, f64>(&value, None),
        SampleNames::Same => encoder.encode_gauge(&value),
    }
}

/// Writes whole numbers without a fraction, `42` instead of `42.0`, like other exporters.
pub(crate) fn write_float_gauge(mut encoder: MetricEncoder<'_>, value: f64) -> fmt::Result {
    // All integers below 2^53 are exact in both types.
    const EXACT: f64 = 9_007_199_254_740_992.0;
    if value.fract() == 0.0 && value.abs() < EXACT {
        return encoder.encode_gauge(&(value as i64));
    }
    encoder.encode_gauge(&value)
}

fn summary_names(entries: &[Arc<Entry>]) -> Vec<String> {
    let summaries = entries.iter().filter(|entry| entry.info.kind == MetricKind::Summary);
    summaries.map(|entry| entry.info.name.clone()).collect()
}

/// Changes the TYPE lines of these metrics from `histogram` to `summary`. Replacing text is safe, because no
/// sample line starts with `# TYPE`.
fn correct_summary_types(mut text: String, names: &[String]) -> String {
    for name in names {
        text =
            text.replacen(&format!("\n# TYPE {name} histogram\n"), &format!("\n# TYPE {name} summary\n"), 1);
    }
    text
}

/// Shortens whole bucket bounds from `1.0` to `1`, as Loki writes them in Prometheus' format and recording
/// rules expect. The bound is always the first label, so the values of other labels are not affected.
fn with_short_bounds(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        match split_at_whole_bound(line) {
            Some((before, after)) => {
                out.push_str(before);
                out.push_str(after);
            }
            None => out.push_str(line),
        }
    }
    out
}

/// Splits a line around the `.0` of a whole bound: `a_bucket{le="1.0"} 5` gives `a_bucket{le="1` and `"} 5`.
fn split_at_whole_bound(line: &str) -> Option<(&str, &str)> {
    const OPENING: &str = "_bucket{le=\"";
    let brace = line.find('{')?;
    let bound = line.find(OPENING)? + OPENING.len();
    if line.starts_with('#') || bound != brace + "{le=\"".len() {
        return None;
    }
    let end = bound + line[bound..].find('"')?;
    let before = line[..end].strip_suffix(".0")?;
    Some((before, &line[end..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_bounds_are_shortened() {
        for (line, want) in [
            ("a_bucket{le=\"1.0\",x=\"2.0\"} 5\n", "a_bucket{le=\"1\",x=\"2.0\"} 5\n"),
            ("a_bucket{le=\"10.0\"} 5\n", "a_bucket{le=\"10\"} 5\n"),
            ("a_bucket{le=\"0.05\"} 5\n", "a_bucket{le=\"0.05\"} 5\n"),
            ("a_bucket{le=\"+Inf\"} 5\n", "a_bucket{le=\"+Inf\"} 5\n"),
            ("a{x=\"_bucket{le=\\\"1.0\\\"}\"} 5\n", "a{x=\"_bucket{le=\\\"1.0\\\"}\"} 5\n"),
            ("# HELP a_bucket{le=\"1.0\"}\n", "# HELP a_bucket{le=\"1.0\"}\n"),
            ("a 5\n", "a 5\n"),
        ] {
            assert_eq!(with_short_bounds(line), want);
        }
    }
}
