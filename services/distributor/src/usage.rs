//! Counts how much each tenant has pushed since the process started, for billing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};

use larch_telemetry::{Counter, Family, MAX_SERIES, Registry, Spec};
use larch_types::{Labels, TenantId};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};

use crate::metrics::{Reason, Volume};

/// A label and its value by which rows are counted. The value is empty if a stream does not have the label.
pub(crate) type UsageLabel = (String, String);

/// Usage of all tenants.
pub(crate) struct UsageTracker {
    tenants: Mutex<BTreeMap<TenantId, Usage>>,
    /// Number of tracked label values of all tenants.
    values: AtomicUsize,
    /// Without tenants, there is nobody to leave room for.
    has_tenants: bool,
    bytes: Family<Counter, 3>,
    lines: Family<Counter, 3>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    accepted: Volume,
    discarded: BTreeMap<&'static str, Volume>,
    /// Usage by label and value.
    tracked: BTreeMap<String, BTreeMap<String, Volume>>,
    /// Number of values in `tracked`, without [`OTHERS`].
    values: usize,
    /// User agents that have a series.
    agents: BTreeSet<String>,
}

/// Maximum numbers of tenants, and of values per label. Further values are counted together as [`OTHERS`].
const MAX_TENANTS: usize = 10_000;
const MAX_VALUES: usize = 1_000;
/// Limit for the label values of all tenants. A tenant gets at most as many as remain free. The other series of a metric
/// are for [`OTHERS`].
const MAX_ALL_VALUES: usize = MAX_SERIES / 5 * 4;
/// Maximum number of user agents per tenant: a few shippers in a few versions each.
const MAX_AGENTS: usize = 32;
/// Name for everything beyond the limits. Real label values do not look like this.
const OTHERS: &str = "(others)";
/// Maximum length of a label value; longer ones are truncated.
const MAX_VALUE_BYTES: usize = 256;

const BYTES: Spec<3> = Spec {
    name: "larch_usage_bytes_total",
    help: "Accepted bytes of lines and structured metadata, by the tenant's usage_labels.",
    labels: ["tenant", "label", "value"],
};
const LINES: Spec<3> = Spec {
    name: "larch_usage_lines_total",
    help: "Accepted lines, by the tenant's usage_labels.",
    labels: ["tenant", "label", "value"],
};

/// Returns the tracked label values of a stream.
pub(crate) fn tracked(names: &[String], labels: &Labels) -> Vec<UsageLabel> {
    let value = |name: &String| {
        let value = labels.get(name).unwrap_or_default();
        (name.clone(), value[..value.floor_char_boundary(MAX_VALUE_BYTES)].to_owned())
    };
    names.iter().map(value).collect()
}

impl UsageTracker {
    pub(crate) fn new(has_tenants: bool, metrics: &Registry) -> Self {
        Self {
            tenants: Mutex::default(),
            values: AtomicUsize::new(0),
            has_tenants,
            bytes: metrics.counter(BYTES),
            lines: metrics.counter(LINES),
        }
    }

    /// Counts rows that were stored.
    pub(crate) fn accepted(&self, tenant: &TenantId, volume: Volume, tracked: &[UsageLabel]) {
        self.change(tenant, |usage| {
            usage.accepted.add(volume);
            for (label, value) in tracked {
                let values = usage.tracked.entry(label.clone()).or_default();
                let is_new = !values.contains_key(value);
                let reserved = if self.has_tenants { usage.values } else { 0 };
                let has_room = values.len() < MAX_VALUES
                    && reserved + self.values.load(Ordering::Relaxed) < MAX_ALL_VALUES;
                if is_new && has_room {
                    usage.values += 1;
                    self.values.fetch_add(1, Ordering::Relaxed);
                }
                let value = if !is_new || has_room { value.as_str() } else { OTHERS };
                values.entry(value.to_owned()).or_default().add(volume);
                let labels = [tenant.as_str(), label.as_str(), value];
                self.bytes.with(labels).add(volume.bytes());
                self.lines.with(labels).add(volume.rows);
            }
        });
    }

    pub(crate) fn discarded(&self, tenant: &TenantId, reason: Reason, volume: Volume) {
        self.change(tenant, |usage| usage.discarded.entry(reason.label()).or_default().add(volume));
    }

    /// Returns the label of a user agent in metrics.
    pub(crate) fn agent_label<'a>(&self, tenant: &TenantId, agent: &'a str) -> &'a str {
        let mut label = OTHERS;
        self.change(tenant, |Usage { agents, .. }| {
            if agents.contains(agent) || (agents.len() < MAX_AGENTS && agents.insert(agent.to_owned())) {
                label = agent;
            }
        });
        label
    }

    fn change(&self, tenant: &TenantId, change: impl FnOnce(&mut Usage)) {
        let mut tenants = self.tenants.lock();
        if tenants.contains_key(tenant) || tenants.len() < MAX_TENANTS {
            change(tenants.entry(tenant.clone()).or_default());
        }
    }

    /// Returns the usage of one tenant.
    pub(crate) fn of_tenant(&self, tenant: &TenantId) -> Json {
        let tenants = self.tenants.lock();
        let usage = tenants.get(tenant).cloned().unwrap_or_default();
        let mut shown = totals(tenant, &usage);
        let values = |values: BTreeMap<String, Volume>| -> Json {
            values.into_iter().map(|(value, volume)| (value, numbers(volume))).collect()
        };
        let labels: Json =
            usage.tracked.into_iter().map(|(label, by_value)| (label, values(by_value))).collect();
        if let Some(fields) = shown.as_object_mut() {
            fields.insert("labels".to_owned(), labels);
        }
        shown
    }

    /// Returns the totals of all tenants, without label values.
    pub(crate) fn of_all(&self) -> Json {
        let tenants = self.tenants.lock();
        tenants.iter().map(|(tenant, usage)| totals(tenant, usage)).collect()
    }
}

fn totals(tenant: &TenantId, usage: &Usage) -> Json {
    let discarded: Json =
        usage.discarded.iter().map(|(reason, volume)| ((*reason).to_owned(), numbers(*volume))).collect();
    json!({ "tenant": tenant.as_str(), "accepted": numbers(usage.accepted), "discarded": discarded })
}

fn numbers(volume: Volume) -> Json {
    let Volume { rows, line_bytes, metadata_bytes } = volume;
    json!({ "lines": rows, "lineBytes": line_bytes, "metadataBytes": metadata_bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROW: Volume = Volume { rows: 1, line_bytes: 10, metadata_bytes: 2 };

    #[test]
    fn tenants_labels_and_reasons() {
        let metrics = Registry::default();
        let tracker = UsageTracker::new(true, &metrics);
        let (tenant, other): (TenantId, TenantId) = ("t".parse().unwrap(), "u".parse().unwrap());
        let labels = Labels::from_pairs([("team", "red"), ("app", "a")]).unwrap();
        let names = ["team".to_owned(), "env".to_owned()];
        let tracked = tracked(&names, &labels);
        assert_eq!(tracked, [("team".to_owned(), "red".to_owned()), ("env".to_owned(), String::new())]);
        tracker.accepted(&tenant, ROW, &tracked);
        tracker.accepted(&tenant, ROW, &tracked);
        tracker.discarded(&tenant, Reason::TooOld, ROW);
        tracker.accepted(&other, ROW, &[]);
        let one = json!({ "lines": 1, "lineBytes": 10, "metadataBytes": 2 });
        let two = json!({ "lines": 2, "lineBytes": 20, "metadataBytes": 4 });
        let discarded = json!({ "greater_than_max_sample_age": one.clone() });
        assert_eq!(
            tracker.of_tenant(&tenant),
            json!({
                "tenant": "t",
                "accepted": two.clone(),
                "discarded": discarded.clone(),
                "labels": { "team": { "red": two.clone() }, "env": { "": two.clone() } },
            })
        );
        assert_eq!(
            tracker.of_all(),
            json!([
                { "tenant": "t", "accepted": two, "discarded": discarded },
                { "tenant": "u", "accepted": one, "discarded": {} },
            ])
        );
        let nobody = tracker.of_tenant(&"nobody".parse().unwrap());
        assert_eq!(nobody["accepted"]["lines"], 0);
        let text = metrics.encode(larch_telemetry::Format::Prometheus);
        assert!(
            text.contains(r#"larch_usage_bytes_total{tenant="t",label="team",value="red"} 24"#),
            "{text}"
        );
    }

    #[test]
    fn values_are_bounded() {
        let tracker = UsageTracker::new(true, &Registry::default());
        let tenant: TenantId = "t".parse().unwrap();
        for number in 0..MAX_VALUES + 5 {
            tracker.accepted(&tenant, ROW, &[("id".to_owned(), number.to_string())]);
        }
        tracker.accepted(&tenant, ROW, &[("id".to_owned(), "0".to_owned())]);
        let usage = tracker.of_tenant(&tenant);
        let values = usage["labels"]["id"].as_object().unwrap();
        assert_eq!(values.len(), MAX_VALUES + 1);
        assert_eq!(values[OTHERS]["lines"], 5);
        assert_eq!(values["0"]["lines"], 2);
        let long = Labels::from_pairs([("id", "ä".repeat(300).as_str())]).unwrap();
        assert_eq!(tracked(&["id".to_owned()], &long)[0].1.len(), MAX_VALUE_BYTES);
    }
}
