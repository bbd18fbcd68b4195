//! Declarations of metrics, and the namespace of their names.

use std::str::FromStr;

/// Prefix of metric names that Loki's dashboards expect.
const DEFAULT_NAMESPACE: &str = "loki";

/// Declaration of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Spec<const N: usize> {
    /// Full name with the default namespace, such as `loki_panic_total`.
    pub name: &'static str,
    /// One sentence on a single line.
    pub help: &'static str,
    pub labels: [&'static str; N],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum MetricKind {
    Counter,
    Gauge,
    Histogram,
    Summary,
}

impl MetricKind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
            Self::Summary => "summary",
        }
    }
}

/// Entry of the inventory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricInfo {
    /// Name with the configured namespace.
    pub name: String,
    pub kind: MetricKind,
    pub labels: Vec<&'static str>,
    pub help: &'static str,
}

impl MetricInfo {
    /// Panics on invalid declarations. They are constants, so the first test of their owner finds the
    /// mistake.
    pub(crate) fn new<const N: usize>(spec: Spec<N>, kind: MetricKind, namespace: &Namespace) -> Self {
        let Spec { name, help, labels } = spec;
        assert!(is_name(name), "invalid metric name: {name:?}");
        assert!(!help.is_empty() && !help.contains(['\n', '\\', '"']), "{name}: help must be one plain line");
        for (index, label) in labels.iter().enumerate() {
            assert!(is_name(label) && *label != "le", "{name}: invalid label name: {label:?}");
            assert!(!labels[..index].contains(label), "{name}: duplicate label {label}");
        }
        Self { name: namespace.apply(name), kind, labels: labels.to_vec(), help }
    }

    /// Name of the family in OpenMetrics, where only the samples of a counter end with `_total`.
    pub(crate) fn open_metrics_family(&self) -> &str {
        match self.kind {
            MetricKind::Counter => self.name.strip_suffix("_total").unwrap_or(&self.name),
            MetricKind::Gauge | MetricKind::Histogram | MetricKind::Summary => &self.name,
        }
    }
}

/// Setting `metrics_namespace`. Replaces the prefix `loki` of metric names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Namespace(Box<str>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid metrics namespace: {}", larch_types::quoted(.0))]
pub struct InvalidNamespace(String);

impl Namespace {
    fn apply(&self, name: &str) -> String {
        match name.strip_prefix("loki_") {
            Some(rest) => format!("{}_{rest}", self.0),
            None => name.to_owned(),
        }
    }
}

impl Default for Namespace {
    fn default() -> Self {
        Self(DEFAULT_NAMESPACE.into())
    }
}

impl FromStr for Namespace {
    type Err = InvalidNamespace;

    fn from_str(text: &str) -> Result<Self, InvalidNamespace> {
        if !is_name(text) {
            return Err(InvalidNamespace(text.to_owned()));
        }
        Ok(Self(text.into()))
    }
}

/// Whether the text consists of ASCII letters, digits and underscores, and does not begin with a digit.
fn is_name(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    !text.is_empty() && !text.as_bytes()[0].is_ascii_digit() && text.bytes().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespaces_replace_only_the_loki_prefix() {
        let larch: Namespace = "larch".parse().unwrap();
        assert_eq!(larch.apply("loki_panic_total"), "larch_panic_total");
        assert_eq!(larch.apply("process_open_fds"), "process_open_fds");
        assert_eq!(larch.apply("lokix"), "lokix");
        assert_eq!(Namespace::default().apply("loki_panic_total"), "loki_panic_total");
    }

    #[test]
    fn invalid_namespaces_are_refused() {
        for text in ["", "9a", "a-b", "a b", "ä", "a:b", "a\n"] {
            let error = text.parse::<Namespace>().unwrap_err().to_string();
            assert!(error.starts_with("invalid metrics namespace: \""), "{error}");
        }
    }
}
