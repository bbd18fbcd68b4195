//! Metrics whose values are computed during a scrape.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use prometheus_client::encoding::MetricEncoder;

use super::encode::{FamilyHeader, SampleNames, Source, label_pairs, write_counter, write_float_gauge};
use super::family::{MAX_SERIES, truncate};
use super::spec::MetricKind;

/// One series: its `N` label values, in the order of the label names, and its current value.
pub type Sample<const N: usize> = ([String; N], f64);

type Callback<const N: usize> = Arc<dyn Fn() -> Vec<Sample<N>> + Send + Sync>;

/// Callbacks of a metric. Several services in a process can each add one.
#[derive(Clone)]
pub(crate) struct Callbacks<const N: usize> {
    kind: MetricKind,
    labels: [&'static str; N],
    callbacks: Arc<RwLock<Vec<Callback<N>>>>,
}

impl<const N: usize> Callbacks<N> {
    pub(crate) fn new(kind: MetricKind, labels: [&'static str; N]) -> Self {
        Self { kind, labels, callbacks: Arc::default() }
    }

    pub(crate) fn add(&self, callback: impl Fn() -> Vec<Sample<N>> + Send + Sync + 'static) {
        self.callbacks.write().push(Arc::new(callback));
    }

    /// Computes all series. If two callbacks return the same labels, the first one wins. Series beyond
    /// [`MAX_SERIES`] are dropped.
    fn samples(&self) -> BTreeMap<[String; N], f64> {
        let callbacks = self.callbacks.read().clone();
        let mut samples = BTreeMap::new();
        for callback in callbacks {
            for (values, value) in callback() {
                if samples.len() == MAX_SERIES {
                    return samples;
                }
                samples.entry(values.map(|value| truncate(&value).to_owned())).or_insert(value);
            }
        }
        samples
    }

    fn write(&self, encoder: MetricEncoder<'_>, names: SampleNames, value: f64) -> fmt::Result {
        match self.kind {
            MetricKind::Counter => write_counter(encoder, names, value),
            MetricKind::Gauge | MetricKind::Histogram | MetricKind::Summary => {
                write_float_gauge(encoder, value)
            }
        }
    }
}

impl<const N: usize> Source for Callbacks<N> {
    fn encode(&self, header: FamilyHeader<'_, '_>, names: SampleNames) -> fmt::Result {
        let samples = self.samples();
        if samples.is_empty() {
            return Ok(());
        }
        let mut encoder = header.begin()?;
        for (values, value) in samples {
            // A metric without labels has a single series, which is written without braces.
            if N == 0 {
                return self.write(encoder, names, value);
            }
            let labels = label_pairs(self.labels, &values);
            self.write(encoder.encode_family(&labels)?, names, value)?;
        }
        Ok(())
    }
}
