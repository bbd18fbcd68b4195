//! Metrics of the stages. Users define their names and labels, so they cannot be in the registry of the process.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use larch_types::{Span, Timestamp};
use parking_lot::Mutex;

use crate::stream::Stream;

/// Series of one metric. Further ones are not counted until idle ones are removed.
const MAX_SERIES: usize = 10_000;

/// Shared by all pipelines of a process, also across reloads.
#[derive(Debug, Default)]
pub struct Counters {
    drops: Mutex<BTreeMap<String, Count>>,
    drops_by_label: Mutex<BTreeMap<(String, String), u64>>,
    custom: Mutex<BTreeMap<String, Arc<CustomMetric>>>,
    pub(crate) damaged_records: Count,
    pub(crate) cut_lines: Count,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Count(Arc<AtomicU64>);

/// A metric of a `metrics` stage.
#[derive(Debug)]
pub(crate) struct CustomMetric {
    definition: Definition,
    series: Mutex<BTreeMap<u128, Series>>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Definition {
    /// `counter`, `gauge` or `histogram`.
    pub(crate) kind: &'static str,
    pub(crate) help: String,
    pub(crate) buckets: Vec<f64>,
    pub(crate) max_idle: Span,
}

#[derive(Debug)]
struct Series {
    stream: Arc<Stream>,
    updated: Timestamp,
    /// For a histogram, the sum.
    value: f64,
    count: u64,
    buckets: Vec<u64>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Update {
    Set(f64),
    Add(f64),
}

impl Counters {
    /// Appends all metrics in the text format of Prometheus, and removes idle series.
    pub fn write(&self, now: Timestamp, out: &mut String) {
        let name = "logentry_dropped_lines_total";
        write_header(out, name, "counter", "Lines that a stage dropped.");
        for (reason, count) in self.drops.lock().iter() {
            write_sample(out, name, &[("reason", reason)], count.get());
        }
        let name = "logentry_dropped_lines_by_label_total";
        write_header(out, name, "counter", "Lines that a limit for a label dropped.");
        for ((label, value), count) in self.drops_by_label.lock().iter() {
            write_sample(out, name, &[("label_name", label), ("label_value", value)], count);
        }
        let name = "larch_agent_damaged_records_total";
        write_header(out, name, "counter", "Incomplete records of a container runtime that were skipped.");
        write_sample(out, name, &[], self.damaged_records.get());
        let name = "larch_agent_cut_lines_total";
        write_header(
            out,
            name,
            "counter",
            "Lines of containers that were cut while their parts were joined.",
        );
        write_sample(out, name, &[], self.cut_lines.get());
        for (name, metric) in self.custom.lock().iter() {
            metric.write(name, now, out);
        }
    }

    pub(crate) fn drops(&self, reason: &str) -> Count {
        self.drops.lock().entry(reason.to_owned()).or_default().clone()
    }

    pub(crate) fn count_drop_by_label(&self, name: &str, value: &[u8]) {
        let key = (name.to_owned(), String::from_utf8_lossy(value).into_owned());
        let mut drops = self.drops_by_label.lock();
        if drops.len() < MAX_SERIES || drops.contains_key(&key) {
            *drops.entry(key).or_default() += 1;
        }
    }

    /// Stages with the same definition share a metric. Another definition replaces it.
    pub(crate) fn custom(&self, name: String, definition: Definition) -> Arc<CustomMetric> {
        let mut custom = self.custom.lock();
        if let Some(known) = custom.get(&name).filter(|known| known.definition == definition) {
            return Arc::clone(known);
        }
        let metric = Arc::new(CustomMetric { definition, series: Mutex::default() });
        custom.insert(name, Arc::clone(&metric));
        metric
    }
}

impl Count {
    pub(crate) fn increment(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl CustomMetric {
    pub(crate) fn update(&self, stream: &Arc<Stream>, now: Timestamp, update: Update) {
        let bounds = &self.definition.buckets;
        // Streams that differ only in their tenant are one series.
        let key = xxhash_rust::xxh3::xxh3_128(stream.text().as_bytes());
        let mut all = self.series.lock();
        if all.len() >= MAX_SERIES && !all.contains_key(&key) {
            return;
        }
        let series = all.entry(key).or_insert_with(|| Series {
            stream: Arc::clone(stream),
            updated: now,
            value: 0.0,
            count: 0,
            buckets: vec![0; bounds.len()],
        });
        series.updated = now;
        match update {
            Update::Set(value) => series.value = value,
            Update::Add(value) => {
                series.value += value;
                series.count += 1;
                for (bound, count) in bounds.iter().zip(&mut series.buckets) {
                    *count += u64::from(value <= *bound);
                }
            }
        }
    }

    fn write(&self, name: &str, now: Timestamp, out: &mut String) {
        let Definition { kind, help, buckets, max_idle } = &self.definition;
        let mut all = self.series.lock();
        all.retain(|_, series| now.since(series.updated) <= *max_idle);
        if !all.is_empty() {
            write_header(out, name, kind, help);
        }
        for series in all.values() {
            let public = series.stream.labels().iter().filter(|label| !label.name.starts_with("__"));
            let labels: Vec<_> = public.map(|label| (&*label.name, &*label.value)).collect();
            if *kind != "histogram" {
                write_sample(out, name, &labels, series.value);
                continue;
            }
            let finite = buckets.iter().map(f64::to_string).zip(&series.buckets);
            for (bound, count) in finite.chain([("+Inf".to_owned(), &series.count)]) {
                write_sample(
                    out,
                    &format!("{name}_bucket"),
                    &[&labels[..], &[("le", &bound)]].concat(),
                    count,
                );
            }
            write_sample(out, &format!("{name}_sum"), &labels, series.value);
            write_sample(out, &format!("{name}_count"), &labels, series.count);
        }
    }
}

fn write_header(out: &mut String, name: &str, kind: &str, help: &str) {
    out.push_str(&format!("# HELP {name} {}\n# TYPE {name} {kind}\n", escaped(help)));
}

fn write_sample(out: &mut String, name: &str, labels: &[(&str, &str)], value: impl std::fmt::Display) {
    let pair = |(name, value): &(&str, &str)| format!("{name}=\"{}\"", escaped(value).replace('"', "\\\""));
    let pairs: Vec<String> = labels.iter().map(pair).collect();
    let labels = if pairs.is_empty() { String::new() } else { format!("{{{}}}", pairs.join(",")) };
    out.push_str(&format!("{name}{labels} {value}\n"));
}

fn escaped(text: &str) -> String {
    text.replace('\\', r"\\").replace('\n', r"\n")
}
