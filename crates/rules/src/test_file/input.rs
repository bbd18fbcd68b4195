//! Reads the input streams of tests, and adds what a push with the default limits would add.
//!
//! | keys of a line | times |
//! |---|---|
//! | `at: 1m` | 1m |
//! | `at: 1m, count: 3, every: 10s` | 1m, 1m10s, 1m20s |
//! | `count: 3, for: 1m` | 0s, 20s, 40s |
//! | `rate: 2, for: 2s` | 0s, 500ms, 1s, 1s500ms |

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_config::Node;
use larch_limits::LimitsSettings;
use larch_logql::{LevelDetector, normalized_name, parse_any_selector, service_name};
use larch_types::{Labels, MatchOp, Span, Timestamp};

use crate::check::is_label_name;
use crate::read::UnknownKeys::Refused;
use crate::read::{InvalidRules, check_keys, list, number, problem, span, text, texts};
use crate::trial::LogLine;

/// Limits for all tests of a file, with repetitions. They allow 1,000 lines per second for half an hour.
const MAX_LINES: u64 = 2_000_000;
const MAX_BYTES: u64 = 1 << 30;

/// Keeps the rounding of a rate such as 0.3 from adding a line.
const ROUNDING: f64 = 1e-6;

pub(super) struct InputReader {
    service_labels: Vec<String>,
    levels: LevelDetector,
    lines: u64,
    bytes: u64,
}

impl InputReader {
    pub(super) fn new() -> Self {
        let limits = LimitsSettings::default();
        let levels =
            LevelDetector::new(&limits.log_level_fields, limits.log_level_from_json_max_depth.into());
        Self { service_labels: limits.discover_service_name, levels, lines: 0, bytes: 0 }
    }

    /// `interval` is the time between repetitions for lines that name none.
    pub(super) fn read_stream(&mut self, node: &Node, interval: Span) -> Result<Vec<LogLine>, InvalidRules> {
        check_keys(node, &["labels", "lines"], Refused)?;
        let given = read_labels(node, "labels")?;
        if given.is_empty() {
            return Err(problem(node, "a stream needs labels"));
        }
        if let Some(label) = given.iter().find(|label| !is_label_name(&label.name)) {
            return Err(problem(node, format!("invalid label name: {}", label.name)));
        }
        let service = service_name(&given, &self.service_labels).map(|service| ("service_name", service));
        let pairs = given.iter().map(|label| (&*label.name, &*label.value)).chain(service);
        let labels = Arc::new(Labels::from_pairs(pairs).map_err(|error| problem(node, error))?);
        list(node, "lines")?.iter().map(|line| self.read_line(line, &labels, interval)).collect()
    }

    fn read_line(
        &mut self,
        node: &Node,
        labels: &Arc<Labels>,
        interval: Span,
    ) -> Result<LogLine, InvalidRules> {
        check_keys(node, &["at", "line", "metadata", "count", "every", "rate", "for"], Refused)?;
        if node.child("line").is_none() {
            return Err(problem(node, "line is missing"));
        }
        let line = text(node, "line")?;
        let mut metadata = BTreeMap::new();
        for (name, value) in texts(node, "metadata")?.into_iter().filter(|(_, value)| !value.is_empty()) {
            metadata
                .insert(normalized_name(&name).map_err(|error| problem(node, error))?.into_owned(), value);
        }
        let value_of = |name: &str| metadata.get(name).map(String::as_str);
        let level = self.levels.of_row(self.levels.of_stream(labels), value_of, line.as_bytes()).to_owned();
        metadata.remove("detected_level");

        let (count, step_nanos) = read_repetition(node, interval)?;
        let bytes = line.len() + metadata.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        self.lines = self.lines.saturating_add(count);
        self.bytes = self.bytes.saturating_add(count.saturating_mul(bytes as u64));
        if self.lines > MAX_LINES || self.bytes > MAX_BYTES {
            let limits = format!("{MAX_LINES} lines or {} GiB", MAX_BYTES >> 30);
            return Err(problem(
                node,
                format!("the file has more than {limits} of input: repeat less, or split it"),
            ));
        }
        let first = Timestamp::EPOCH.plus(span(node, "at")?);
        let times =
            (0..count).map(|index| first.plus(Span::from_nanos((index as f64 * step_nanos).round() as i64)));
        Ok(LogLine { labels: Arc::clone(labels), times: times.collect(), line, metadata, level: Some(level) })
    }
}

/// Returns the number of lines, and the nanoseconds between them.
fn read_repetition(node: &Node, default_step: Span) -> Result<(u64, f64), InvalidRules> {
    let count = node.child("count").map(|_| number(node, "count")).transpose()?;
    let length = interval(node, "for")?.map(|length| length.nanos() as f64);
    let step = match (interval(node, "every")?, text(node, "rate")?.as_str()) {
        (every, "") => every.map(|every| every.nanos() as f64),
        (None, rate) => {
            let per_second = rate.parse::<f64>().ok().filter(|rate| rate.is_normal() && *rate > 0.0);
            let invalid = || problem(node, format!("rate must be a number of lines per second, not {rate}"));
            Some(1e9 / per_second.ok_or_else(invalid)?)
        }
        (Some(_), _) => return Err(problem(node, "set every or rate, not both")),
    };
    let step_or_default = step.unwrap_or(default_step.nanos() as f64);
    let (count, step) = match (count, length, step) {
        (Some(0), ..) => return Err(problem(node, "count must be at least 1")),
        (None, None, None) => (1, step_or_default),
        (None, None, Some(_)) => return Err(problem(node, "the line repeats forever: add count or for")),
        (Some(count), None, _) => (count, step_or_default),
        (None, Some(length), _) => {
            ((length / step_or_default - ROUNDING).ceil().max(1.0) as u64, step_or_default)
        }
        (Some(count), Some(length), None) => (count, length / count as f64),
        (Some(_), Some(_), Some(_)) => {
            return Err(problem(node, "count and for leave no choice of every or rate"));
        }
    };
    if step < 1.0 {
        return Err(problem(
            node,
            "the repetitions are less than a nanosecond apart, so they would count as one",
        ));
    }
    Ok((count, step))
}

/// An optional duration that is not zero.
pub(super) fn interval(node: &Node, key: &str) -> Result<Option<Span>, InvalidRules> {
    let Some(child) = node.child(key) else { return Ok(None) };
    match span(node, key)? {
        Span::ZERO => Err(problem(child, format!("{key} must be longer than 0s"))),
        interval => Ok(Some(interval)),
    }
}

/// Reads a mapping, or a text such as `{app="shop"}` or `shop:errors{app="shop"}`.
pub(super) fn read_labels(node: &Node, key: &str) -> Result<Labels, InvalidRules> {
    let child = node.child(key).unwrap_or(node);
    let invalid = |reason: &dyn std::fmt::Display| problem(child, format!("{key}: {reason}"));
    let Some(text) = child.text() else {
        return Labels::from_pairs(texts(node, key)?).map_err(|error| invalid(&error));
    };
    let (name, selector) = text.split_at(text.find('{').unwrap_or(text.len()));
    let mut pairs = vec![("__name__".to_owned(), name.trim().to_owned())];
    pairs.retain(|(_, name)| !name.is_empty());
    if !selector.is_empty() {
        for matcher in parse_any_selector(selector).map_err(|error| invalid(&error))? {
            if matcher.op != MatchOp::Equal {
                return Err(invalid(&"only = is allowed"));
            }
            pairs.push((matcher.name, matcher.value));
        }
    }
    Labels::from_pairs(pairs).map_err(|error| invalid(&error))
}

#[cfg(test)]
mod tests {
    use larch_config::parse_yaml;

    use super::*;

    fn read(keys: &str) -> Result<LogLine, InvalidRules> {
        let node = parse_yaml("f", &format!("{{labels: {{app: shop}}, lines: [{{line: x, {keys}}}]}}"))?;
        Ok(InputReader::new().read_stream(&node, Span::from_secs(15))?.remove(0))
    }

    #[test]
    fn lines_repeat() {
        for (keys, want) in [
            ("", vec![0]),
            ("at: 1m, count: 3, every: 10s", vec![60_000, 70_000, 80_000]),
            ("count: 2", vec![0, 15_000]),
            ("for: 31s", vec![0, 15_000, 30_000]),
            ("count: 3, for: 1m", vec![0, 20_000, 40_000]),
            ("rate: 2, for: 2s", vec![0, 500, 1000, 1500]),
            ("rate: 0.3, for: 10s", vec![0, 3333, 6666]),
        ] {
            assert_eq!(
                Vec::from_iter(read(keys).unwrap().times.iter().map(|time| time.millis())),
                want,
                "{keys}"
            );
        }
    }

    #[test]
    fn repetitions_are_bounded_and_unambiguous() {
        for (keys, want) in [
            ("every: 1s", "repeats forever"),
            ("count: 0", "at least 1"),
            ("rate: 1, every: 1s, count: 2", "not both"),
            ("rate: 1, for: 1s, count: 2", "no choice"),
            ("rate: NaN, for: 1s", "lines per second, not NaN"),
            ("rate: 1e10, count: 2", "less than a nanosecond"),
            ("rate: 1e9, for: 100y", "more than 2000000 lines"),
            (&format!("count: 2000000, metadata: {{a: {}}}", "x".repeat(600)), "or 1 GiB"),
        ] {
            let error = read(keys).unwrap_err().to_string();
            assert!(error.starts_with("f:1: ") && error.contains(want), "{keys}: {error}");
        }
    }
}
