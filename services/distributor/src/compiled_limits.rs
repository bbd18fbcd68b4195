//! A tenant's limits, compiled for checking rows.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use larch_ingest_rules::{IngestRules, InvalidRule};
use larch_limits::{LimitsSettings, PriorityStream, ShardStreamsSettings};
use larch_logql::{FieldFinder, LabelMatcher, LevelDetector, parse_any_selector};
use larch_types::Labels;
use parking_lot::Mutex;
use tracing::warn;

use crate::attributes::OtlpActions;

/// Compiled limits of a tenant, shared by all of its pushes.
#[derive(Debug)]
pub(crate) struct CompiledLimits {
    pub(crate) limits: Arc<LimitsSettings>,
    /// `None` if level detection is disabled.
    pub(crate) levels: Option<LevelDetector>,
    /// `None` without `discover_generic_fields`.
    pub(crate) fields: Option<FieldFinder>,
    pub(crate) otlp: OtlpActions,
    rules: OnceLock<Result<IngestRules, InvalidRule>>,
    /// Sorted by priority, highest first, then by name.
    policies: Vec<SelectorValue<Arc<str>>>,
    /// Policies that any setting of the tenant names.
    policy_names: HashSet<Arc<str>>,
    /// Retention in hours, sorted by priority, highest first.
    retention: Vec<SelectorValue<Arc<str>>>,
    default_retention: Arc<str>,
}

/// A value for all streams that match a selector.
#[derive(Debug)]
struct SelectorValue<T> {
    priority: i64,
    matchers: Vec<LabelMatcher>,
    value: T,
}

/// Matches streams without a policy in settings that refer to policies.
pub(crate) const NO_POLICY: &str = "*";
const NANOS_PER_HOUR: i64 = 3_600_000_000_000;

impl CompiledLimits {
    fn new(limits: Arc<LimitsSettings>, defaults: &LimitDefaults) -> Self {
        let looks_for_levels = limits.allow_structured_metadata && limits.discover_log_levels;
        let depth = i64::from(limits.log_level_from_json_max_depth);
        let mut policies = Vec::new();
        let mut mapping = defaults.policies.clone();
        mapping.extend(limits.policy_stream_mapping.clone());
        for (policy, streams) in &mapping {
            for stream in streams {
                policies.extend(selected(&stream.selector, stream.priority, Arc::from(policy.as_str())));
            }
        }
        // The sort is stable and keeps the order for equal priorities.
        policies.sort_by_key(|policy| std::cmp::Reverse(policy.priority));
        let names = mapping
            .keys()
            .chain(limits.policy_override_limits.keys())
            .chain(limits.policy_enforced_labels.keys())
            .chain(limits.block_ingestion_policy_until.keys());
        let policy_names = names.filter(|name| *name != NO_POLICY).map(|name| name.as_str().into()).collect();
        let mut retention = Vec::new();
        for stream in &limits.retention_stream {
            retention.extend(selected(&stream.selector, stream.priority, hours(stream.period.nanos())));
        }
        retention.sort_by_key(|stream| std::cmp::Reverse(stream.priority));
        Self {
            fields: FieldFinder::new(&limits.discover_generic_fields.fields)
                .filter(|_| limits.allow_structured_metadata),
            levels: looks_for_levels.then(|| LevelDetector::new(&limits.log_level_fields, depth)),
            otlp: OtlpActions::new(&limits.otlp_config, &defaults.label_attributes),
            rules: OnceLock::new(),
            policies,
            policy_names,
            retention,
            default_retention: hours(limits.retention_period.nanos()),
            limits,
        }
    }

    /// Returns `None` without rules. The first call compiles them, so it must not run on an async thread.
    pub(crate) fn ingest_rules(&self) -> Result<Option<&IngestRules>, InvalidRule> {
        if self.limits.ingest_rules.is_empty() {
            return Ok(None);
        }
        self.rules.get_or_init(|| IngestRules::new(&self.limits)).as_ref().map(Some).map_err(Clone::clone)
    }

    /// Returns the policy of a stream.
    pub(crate) fn policy(&self, labels: &Labels) -> Option<Arc<str>> {
        first_that_fits(&self.policies, labels).cloned()
    }

    /// Returns the policy of this name. Clients cannot invent policies, because each one is a label of metrics.
    pub(crate) fn named_policy(&self, name: &str) -> Option<Arc<str>> {
        self.policy_names.get(name).cloned()
    }

    /// Returns the sharding settings of a policy.
    pub(crate) fn shard_streams(&self, policy: &str) -> &ShardStreamsSettings {
        let own = self.limits.policy_override_limits.get(policy);
        own.and_then(|own| own.shard_streams.as_ref()).unwrap_or(&self.limits.shard_streams)
    }

    /// Returns the default retention in hours.
    pub(crate) fn default_retention(&self) -> &Arc<str> {
        &self.default_retention
    }

    /// Returns the retention of a stream in whole hours, for metrics. `0` means forever.
    pub(crate) fn retention_hours(&self, labels: &Labels) -> Arc<str> {
        Arc::clone(first_that_fits(&self.retention, labels).unwrap_or(&self.default_retention))
    }
}

fn hours(nanos: i64) -> Arc<str> {
    (nanos / NANOS_PER_HOUR).to_string().into()
}

/// Compiles a selector. An invalid one is ignored, so its streams get the default.
fn selected<T>(selector: &str, priority: i64, value: T) -> Option<SelectorValue<T>> {
    let matchers = match parse_any_selector(selector) {
        Ok(matchers) => matchers,
        Err(error) => {
            warn!(selector, %error, "ignoring an invalid selector in the limits");
            return None;
        }
    };
    // This cannot fail, because the parser has already compiled the selector.
    let matchers = matchers.iter().map(LabelMatcher::new).collect::<Result<_, _>>().ok()?;
    Some(SelectorValue { priority, matchers, value })
}

fn first_that_fits<'s, T>(selected: &'s [SelectorValue<T>], labels: &Labels) -> Option<&'s T> {
    let fits =
        |matcher: &LabelMatcher| matcher.matches(labels.get(matcher.name()).unwrap_or_default().as_bytes());
    selected.iter().find(|one| one.matchers.iter().all(fits)).map(|one| &one.value)
}

/// Defaults for all tenants.
#[derive(Debug, Default)]
pub(crate) struct LimitDefaults {
    /// Default policies, which a tenant can override.
    pub(crate) policies: BTreeMap<String, Vec<PriorityStream>>,
    /// OTLP resource attributes that become labels.
    pub(crate) label_attributes: Vec<String>,
}

/// Cache of compiled limits. Tenants without overrides share one entry.
#[derive(Debug)]
pub(crate) struct LimitsCache {
    defaults: LimitDefaults,
    /// Keyed by the address of the limits. The entry keeps the limits alive, so the address stays unique.
    entries: Mutex<HashMap<usize, Arc<CompiledLimits>>>,
}

/// Maximum size of the cache. Beyond it, all entries are dropped, including outdated ones.
const MAX_ENTRIES: usize = 4096;

impl LimitsCache {
    pub(crate) fn new(defaults: LimitDefaults) -> Self {
        Self { defaults, entries: Mutex::default() }
    }

    pub(crate) fn get(&self, limits: Arc<LimitsSettings>) -> Arc<CompiledLimits> {
        let mut entries = self.entries.lock();
        let key = Arc::as_ptr(&limits).addr();
        if let Some(compiled) = entries.get(&key) {
            return Arc::clone(compiled);
        }
        if entries.len() >= MAX_ENTRIES {
            entries.clear();
        }
        let compiled = Arc::new(CompiledLimits::new(limits, &self.defaults));
        entries.insert(key, Arc::clone(&compiled));
        compiled
    }
}

#[cfg(test)]
mod tests {
    use larch_limits::StreamRetention;
    use larch_types::Span;

    use super::*;

    fn stream(selector: &str, priority: i64) -> PriorityStream {
        PriorityStream { selector: selector.to_owned(), priority }
    }

    #[test]
    fn picks_the_highest_priority_then_the_name() {
        let policies = BTreeMap::from([
            ("a".to_owned(), vec![stream(r#"{app="x"}"#, 5)]),
            ("wide".to_owned(), vec![stream(r#"{app=~".+"}"#, 0)]),
        ]);
        let limits = LimitsSettings {
            policy_stream_mapping: BTreeMap::from([
                ("a".to_owned(), vec![stream(r#"{app="y"}"#, 1), stream("{broken", 9)]),
                ("b".to_owned(), vec![stream(r#"{app="y", env!="dev"}"#, 1), stream(r#"{app="z"}"#, 0)]),
            ]),
            retention_period: Span::from_mins(119),
            retention_stream: vec![
                StreamRetention { period: Span::from_days(1), priority: 1, selector: r#"{app="x"}"#.into() },
                StreamRetention { period: Span::from_days(2), priority: 2, selector: r#"{env="p"}"#.into() },
            ],
            ..LimitsSettings::default()
        };
        let cache = LimitsCache::new(LimitDefaults { policies, ..LimitDefaults::default() });
        let limits = Arc::new(limits);
        let compiled = cache.get(Arc::clone(&limits));
        assert!(Arc::ptr_eq(&compiled, &cache.get(limits)), "compiled once");
        for (text, policy, hours) in [
            (r#"{app="x"}"#, Some("wide"), "24"),
            (r#"{app="y"}"#, Some("a"), "1"),
            (r#"{app="z", env="p"}"#, Some("b"), "48"),
            (r#"{app="x", env="p"}"#, Some("wide"), "48"),
            (r#"{env="q"}"#, None, "1"),
        ] {
            let labels: Labels = text.parse().unwrap();
            assert_eq!(compiled.policy(&labels).as_deref(), policy, "{text}");
            assert_eq!(&*compiled.retention_hours(&labels), hours, "{text}");
        }
    }
}
