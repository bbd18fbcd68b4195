//! Computes the right result of a query from the generated rows, without any code of the server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::query::{Kind, Query, SAMPLED_ROWS};
use super::row::Row;
use crate::bodies::NANOS_PER_SECOND;

/// Identifies a sample.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SampleKey {
    /// For example `app=search,status=404,`.
    pub(super) series: String,
    /// Since 1970.
    pub(super) millis: u64,
}

/// A summary of the rows that match a query. Each kind of query fills the parts that it needs.
#[derive(Default)]
pub(super) struct Expected {
    pub(super) rows: u64,
    pub(super) line_bytes: u64,
    /// By time.
    pub(super) newest: BTreeMap<u64, Arc<Row>>,
    /// A pod has one stream.
    pub(super) pods: BTreeSet<String>,
    sums: BTreeMap<SampleKey, f64>,
    unwrapped: BTreeMap<SampleKey, Vec<f64>>,
}

impl Expected {
    /// Adds a row if it matches. `end` is the end of the queried range, in seconds.
    pub(super) fn add(&mut self, query: &Query, row: &Arc<Row>, end: u64) {
        if !query.matches(row) {
            return;
        }
        self.rows += 1;
        self.line_bytes += row.line.len() as u64;
        let step = query.step * NANOS_PER_SECOND;
        // The window of a sample excludes its start and includes its end. Buckets of volumes do the opposite.
        let window_end = row.time.div_ceil(step) * query.step * 1000;
        let bucket_end = (row.time / step + 1) * query.step * 1000;
        let key = |millis| {
            let values = query.by.iter().map(|name| (*name, row.get(name).unwrap_or_default()));
            SampleKey { series: series_name(values), millis }
        };
        match query.kind {
            Kind::Logs(_) | Kind::DetectedFields => {
                self.newest.insert(row.time, Arc::clone(row));
                self.trim(query);
            }
            Kind::Count | Kind::TopTen => *self.sums.entry(key(window_end)).or_default() += 1.0,
            Kind::P99(field) => self.unwrapped.entry(key(window_end)).or_default().extend(row.number(field)),
            Kind::Volume | Kind::VolumeRange => {
                let is_last = query.kind == Kind::Volume || bucket_end >= end * 1000;
                let millis = if is_last { end * 1000 } else { bucket_end - 1 };
                *self.sums.entry(key(millis)).or_default() += row.line.len() as f64;
            }
            Kind::Stats | Kind::Pods => self.pods.extend(row.get("pod").map(str::to_owned)),
            Kind::Patterns => {}
        }
    }

    /// Adds the summary of other rows.
    pub(super) fn merge(&mut self, query: &Query, other: Self) {
        self.rows += other.rows;
        self.line_bytes += other.line_bytes;
        self.newest.extend(other.newest);
        self.trim(query);
        self.pods.extend(other.pods);
        for (key, sum) in other.sums {
            *self.sums.entry(key).or_default() += sum;
        }
        for (key, values) in other.unwrapped {
            self.unwrapped.entry(key).or_default().extend(values);
        }
    }

    /// For [`Kind::TopTen`], these are all candidates.
    pub(super) fn samples(&self) -> BTreeMap<SampleKey, f64> {
        let mut samples = self.sums.clone();
        for (key, values) in &self.unwrapped {
            samples.insert(key.clone(), quantile(values.clone(), 0.99));
        }
        samples
    }

    /// SQL names an hour by its start, where LogQL names it by its end. Its percentile does not interpolate.
    /// Both put a row into the same hour, because no row of the fleet lies on a border.
    pub(super) fn sql_samples(&self, query: &Query) -> BTreeMap<SampleKey, f64> {
        let mut samples = self.sums.clone();
        for (key, values) in &self.unwrapped {
            let mut values = values.clone();
            values.sort_by(f64::total_cmp);
            samples.extend(values.get(values.len() * 99 / 100).map(|value| (key.clone(), *value)));
        }
        let at_start = |key: SampleKey| SampleKey { millis: key.millis - query.step * 1000, ..key };
        samples.into_iter().map(|(key, value)| (at_start(key), value)).collect()
    }

    fn trim(&mut self, query: &Query) {
        let limit = if let Kind::Logs(limit) = query.kind { limit } else { SAMPLED_ROWS };
        while self.newest.len() > limit {
            self.newest.pop_first();
        }
    }
}

/// The labels must be sorted.
pub(super) fn series_name<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut text = String::with_capacity(64);
    for (name, value) in labels {
        text.extend([name, "=", value, ","]);
    }
    text
}

/// Interpolates between the two nearest values, as LogQL does. No values give NaN.
pub(super) fn quantile(mut values: Vec<f64>, share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    let rank = share * values.len().saturating_sub(1) as f64;
    let (Some(lower), Some(upper)) = (values.get(rank as usize), values.get(rank.ceil() as usize)) else {
        return f64::NAN;
    };
    lower * (1.0 - rank.fract()) + upper * rank.fract()
}
