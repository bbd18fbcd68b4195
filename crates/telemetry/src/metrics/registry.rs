//! Registry: declares metrics, lists them and encodes scrapes.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;

use super::accept::Format;
use super::callback::{Callbacks, Sample};
use super::counter::{Counter, FloatCounter};
use super::encode::{Entry, Series, Source, encode};
use super::family::Family;
use super::gauge::{FloatGauge, Gauge};
use super::histogram::Histogram;
use super::spec::{MetricInfo, MetricKind, Namespace, Spec};
use super::summary::Summary;

/// Metrics of a process. Tests can have several registries. Clones share the metrics.
///
/// Services in one process can declare the same metric and then share its series. Declarations with the same
/// name but another kind, other labels or another help text panic. They are constants, so the first test with
/// both services finds the conflict.
#[derive(Clone)]
pub struct Registry(Arc<Declarations>);

struct Declarations {
    namespace: Namespace,
    /// Metrics by exposed name.
    entries: RwLock<BTreeMap<String, Arc<Entry>>>,
}

impl Registry {
    pub fn new(namespace: Namespace) -> Self {
        Self(Arc::new(Declarations { namespace, entries: RwLock::default() }))
    }

    pub fn counter<const N: usize>(&self, spec: Spec<N>) -> Family<Counter, N> {
        self.family(spec, MetricKind::Counter, Counter::default)
    }

    pub fn float_counter<const N: usize>(&self, spec: Spec<N>) -> Family<FloatCounter, N> {
        self.family(spec, MetricKind::Counter, FloatCounter::default)
    }

    pub fn gauge<const N: usize>(&self, spec: Spec<N>) -> Family<Gauge, N> {
        self.family(spec, MetricKind::Gauge, Gauge::default)
    }

    pub fn float_gauge<const N: usize>(&self, spec: Spec<N>) -> Family<FloatGauge, N> {
        self.family(spec, MetricKind::Gauge, FloatGauge::default)
    }

    /// Declares a histogram. Bounds must ascend and be finite. If it is declared twice, the first bounds
    /// apply.
    pub fn histogram<const N: usize>(&self, spec: Spec<N>, bounds: &[f64]) -> Family<Histogram, N> {
        let rising = bounds.windows(2).all(|pair| pair[0] < pair[1]);
        assert!(rising && bounds.iter().all(|bound| bound.is_finite()), "{}: {bounds:?}", spec.name);
        let bounds: Box<[f64]> = bounds.into();
        self.family(spec, MetricKind::Histogram, move || Histogram::new(&bounds))
    }

    /// Declares a summary with quantiles of the last `window` observations. If it is declared twice, the
    /// first settings apply.
    pub fn summary(&self, spec: Spec<0>, quantiles: &[f64], window: usize) -> Summary {
        assert!(quantiles.iter().all(|share| (0.0..=1.0).contains(share)), "{}: {quantiles:?}", spec.name);
        let quantiles: Box<[f64]> = quantiles.into();
        let family = self.family(spec, MetricKind::Summary, move || Summary::new(&quantiles, window));
        family.with([])
    }

    /// Declares a counter that is computed during a scrape. Several owners can each add a callback.
    pub fn counter_fn<const N: usize>(
        &self,
        spec: Spec<N>,
        callback: impl Fn() -> Vec<Sample<N>> + Send + Sync + 'static,
    ) {
        self.callbacks(spec, MetricKind::Counter).add(callback);
    }

    /// Declares a gauge that is computed during a scrape. Several owners can each add a callback.
    pub fn gauge_fn<const N: usize>(
        &self,
        spec: Spec<N>,
        callback: impl Fn() -> Vec<Sample<N>> + Send + Sync + 'static,
    ) {
        self.callbacks(spec, MetricKind::Gauge).add(callback);
    }

    /// All declared metrics, sorted by name.
    pub fn inventory(&self) -> Vec<MetricInfo> {
        self.entries().into_iter().map(|entry| entry.info.clone()).collect()
    }

    /// Encodes a scrape. No lock is held while callbacks run.
    pub fn encode(&self, format: Format) -> String {
        encode(self.entries(), format)
    }

    fn entries(&self) -> Vec<Arc<Entry>> {
        let entries = self.0.entries.read();
        entries.values().cloned().collect()
    }

    fn family<M: Series, const N: usize>(
        &self,
        spec: Spec<N>,
        kind: MetricKind,
        make: impl Fn() -> M + Send + Sync + 'static,
    ) -> Family<M, N> {
        self.declare(spec, kind, || Family::new(spec.labels, Box::new(make)))
    }

    fn callbacks<const N: usize>(&self, spec: Spec<N>, kind: MetricKind) -> Callbacks<N> {
        self.declare(spec, kind, || Callbacks::new(kind, spec.labels))
    }

    fn declare<S: Source + Clone, const N: usize>(
        &self,
        spec: Spec<N>,
        kind: MetricKind,
        make: impl FnOnce() -> S,
    ) -> S {
        let info = MetricInfo::new(spec, kind, &self.0.namespace);
        let mut entries = self.0.entries.write();
        if let Some(entry) = entries.get(&info.name) {
            assert!(
                entry.info == info,
                "metric {} is already declared with another kind, labels or help",
                info.name
            );
            return same_source(entry);
        }
        for entry in entries.values() {
            let clash = entry.info.open_metrics_family() == info.open_metrics_family();
            assert!(!clash, "{} and {} have the same family name in OpenMetrics", entry.info.name, info.name);
        }
        let source = make();
        entries.insert(info.name.clone(), Arc::new(Entry { info, source: Box::new(source.clone()) }));
        source
    }
}

#[expect(clippy::expect_used, reason = "conflicting declarations are a bug in the program")]
fn same_source<S: Source + Clone>(entry: &Entry) -> S {
    let source: &dyn Any = &*entry.source;
    source
        .downcast_ref::<S>()
        .expect("a metric cannot be both computed and counted, or integer and float")
        .clone()
}

impl Default for Registry {
    fn default() -> Self {
        Self::new(Namespace::default())
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").field("namespace", &self.0.namespace).finish_non_exhaustive()
    }
}
