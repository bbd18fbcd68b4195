//! Counts the rows of pushes for billing: in the daily usage, and in the metrics by `usage_labels`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use larch_role::{Amount, OTHERS, UsageItem, UsageMeter};
use larch_telemetry::{Counter, Family, MAX_SERIES, Registry, Spec};
use larch_types::{Labels, TenantId, Timestamp};
use parking_lot::Mutex;

use crate::metrics::Volume;
use crate::service_name::SERVICE_NAME;

/// Counts the pushes of all tenants.
pub(crate) struct UsageTracker {
    meter: UsageMeter,
    series: Mutex<AllSeries>,
    /// Without tenants, there is nobody to leave room for.
    has_tenants: bool,
    bytes: Family<Counter, 3>,
    lines: Family<Counter, 3>,
}

/// Counts the rows of one push, on the day of its arrival.
#[derive(Clone)]
pub(crate) struct PushUsage {
    tracker: Arc<UsageTracker>,
    tenant: TenantId,
    /// The name of the writer's credential.
    key: String,
    now: Timestamp,
}

/// The rows of a stream that have passed all checks, and the names under which they count.
#[derive(Debug)]
pub(crate) struct StreamUsage {
    service: String,
    /// Each of the tenant's `usage_labels` with its value, which is empty if the stream lacks the label.
    labels: Vec<(String, String)>,
    volume: Volume,
}

/// The label values that have a series in a metric.
#[derive(Default)]
struct AllSeries {
    tenants: BTreeMap<TenantId, TenantSeries>,
    /// Sum over all tenants.
    values: usize,
}

#[derive(Default)]
struct TenantSeries {
    by_label: BTreeMap<String, BTreeSet<String>>,
    /// Number of values in `by_label`.
    values: usize,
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

impl UsageTracker {
    pub(crate) fn new(meter: UsageMeter, has_tenants: bool, metrics: &Registry) -> Self {
        let bytes = metrics.counter(BYTES);
        let lines = metrics.counter(LINES);
        Self { meter, series: Mutex::default(), has_tenants, bytes, lines }
    }

    /// Returns the value as the metrics show it.
    fn series_of<'a>(&self, tenant: &TenantId, label: &str, value: &'a str) -> &'a str {
        let mut all = self.series.lock();
        let used = all.values;
        let Some(own) = all.of(tenant) else { return OTHERS };
        let reserved = if self.has_tenants { own.values } else { 0 };
        let values = own.by_label.entry(label.to_owned()).or_default();
        if values.contains(value) {
            return value;
        }
        if values.len() >= MAX_VALUES || reserved + used >= MAX_ALL_VALUES {
            return OTHERS;
        }
        values.insert(value.to_owned());
        own.values += 1;
        all.values += 1;
        value
    }
}

impl AllSeries {
    fn of(&mut self, tenant: &TenantId) -> Option<&mut TenantSeries> {
        let has_room = self.tenants.len() < MAX_TENANTS || self.tenants.contains_key(tenant);
        has_room.then(|| self.tenants.entry(tenant.clone()).or_default())
    }
}

impl PushUsage {
    pub(crate) fn new(tracker: &Arc<UsageTracker>, tenant: &TenantId, key: String, now: Timestamp) -> Self {
        Self { tracker: Arc::clone(tracker), tenant: tenant.clone(), key, now }
    }

    /// Counts rows that a quorum of ingesters has acknowledged. Those that the ingesters had already count as dropped.
    pub(crate) fn stored(&self, stream: &StreamUsage, duplicates: Volume) {
        let StreamUsage { service, labels, .. } = stream;
        let (volume, repeated) = split_off(stream.volume, duplicates);
        if repeated.rows > 0 {
            let service = service.clone();
            let key = self.key.clone();
            let reason = "duplicate".to_owned();
            self.add(UsageItem::Dropped { service, key, reason }, repeated);
        }
        self.add(UsageItem::Stored { service: service.clone(), key: self.key.clone() }, volume);
        for (label, value) in labels {
            self.add(UsageItem::Labelled { label: label.clone(), value: value.clone() }, volume);
            let series = [self.tenant.as_str(), label, self.tracker.series_of(&self.tenant, label, value)];
            self.tracker.bytes.with(series).add(volume.bytes());
            self.tracker.lines.with(series).add(volume.rows);
        }
    }

    /// Counts rows that a limit has refused, or a rule has removed. `labels` are those of their stream, if they are known.
    pub(crate) fn dropped(&self, labels: Option<&Labels>, reason: &str, volume: Volume) {
        let service = labels.map(|labels| value_of(labels, SERVICE_NAME)).unwrap_or_default();
        self.add(UsageItem::Dropped { service, key: self.key.clone(), reason: reason.to_owned() }, volume);
    }

    /// Counts rows that have passed all checks, but are not acknowledged.
    pub(crate) fn dropped_stream(&self, stream: &StreamUsage, reason: &str) {
        let service = stream.service.clone();
        let key = self.key.clone();
        let reason = reason.to_owned();
        self.add(UsageItem::Dropped { service, key, reason }, stream.volume);
    }

    /// Returns the label of a user agent in metrics.
    pub(crate) fn agent_label<'a>(&self, agent: &'a str) -> &'a str {
        let mut all = self.tracker.series.lock();
        let Some(TenantSeries { agents, .. }) = all.of(&self.tenant) else { return OTHERS };
        let has_series =
            agents.contains(agent) || (agents.len() < MAX_AGENTS && agents.insert(agent.to_owned()));
        if has_series { agent } else { OTHERS }
    }

    fn add(&self, item: UsageItem, volume: Volume) {
        let amount = Amount { bytes: volume.bytes(), count: volume.rows };
        self.tracker.meter.add(self.now, &self.tenant, item, amount);
    }
}

impl StreamUsage {
    pub(crate) fn new(labels: &Labels, usage_labels: &[String], volume: Volume) -> Self {
        let service = value_of(labels, SERVICE_NAME);
        let labels = usage_labels.iter().map(|name| (name.clone(), value_of(labels, name))).collect();
        Self { service, labels, volume }
    }
}

/// Counts the streams of a push if it is cancelled while ingesters write it. They may store the rows all the same, so a
/// client must not hide them by hanging up.
pub(crate) struct Unanswered<'a> {
    pub(crate) usage: &'a PushUsage,
    pub(crate) streams: Vec<&'a StreamUsage>,
}

impl Unanswered<'_> {
    pub(crate) fn answered(mut self) {
        self.streams.clear();
    }
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        for stream in &self.streams {
            self.usage.dropped_stream(stream, "client_disconnected");
        }
    }
}

/// Splits rows into new and repeated ones.
fn split_off(all: Volume, duplicates: Volume) -> (Volume, Volume) {
    let rows = duplicates.rows.min(all.rows);
    let line_bytes = duplicates.line_bytes.min(all.line_bytes);
    // Ingesters do not count the level of an imported row, and older ones count no metadata.
    let metadata_bytes =
        if rows == all.rows { all.metadata_bytes } else { duplicates.metadata_bytes.min(all.metadata_bytes) };
    let new = Volume {
        rows: all.rows - rows,
        line_bytes: all.line_bytes - line_bytes,
        metadata_bytes: all.metadata_bytes - metadata_bytes,
    };
    (new, Volume { rows, line_bytes, metadata_bytes })
}

fn value_of(labels: &Labels, name: &str) -> String {
    let value = labels.get(name).unwrap_or_default();
    value[..value.floor_char_boundary(MAX_VALUE_BYTES)].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROW: Volume = Volume { rows: 1, line_bytes: 10, metadata_bytes: 2 };

    #[test]
    fn nothing_of_a_whole_repetition_is_new() {
        assert_eq!(split_off(ROW, Volume { metadata_bytes: 0, ..ROW }).0.bytes(), 0);
    }

    #[test]
    fn series_are_bounded() {
        let metrics = Registry::default();
        let tracker = Arc::new(UsageTracker::new(UsageMeter::default(), true, &metrics));
        let usage = PushUsage::new(&tracker, &"t".parse().unwrap(), String::new(), Timestamp::EPOCH);
        let long = "ä".repeat(300);
        let numbers = (1..MAX_VALUES + 5).chain([1]).map(|number| number.to_string());
        for value in [long.clone()].into_iter().chain(numbers) {
            let labels = Labels::from_pairs([("id", value.as_str())]).unwrap();
            usage.stored(&StreamUsage::new(&labels, &["id".to_owned()], ROW), Volume::default());
        }
        let text = metrics.encode(larch_telemetry::Format::Prometheus);
        assert_eq!(text.matches("larch_usage_bytes_total{").count(), MAX_VALUES + 1);
        for (value, bytes) in [("1", 24), (OTHERS, 60), (&long[..MAX_VALUE_BYTES], 12)] {
            let line =
                format!("larch_usage_bytes_total{{tenant=\"t\",label=\"id\",value=\"{value}\"}} {bytes}\n");
            assert!(text.contains(&line), "{line}");
        }
    }
}
