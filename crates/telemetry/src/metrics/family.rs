//! Metric families: all series of a metric, by label values.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;

use super::encode::{FamilyHeader, SampleNames, Series, Source, label_pairs};

/// Maximum number of series per metric. Further ones share a series in which every label is
/// [`OVERFLOW_VALUE`]. Tenants and clients choose label values, and a scrape must remain readable: ten
/// thousand histograms are 170,000 lines, about as many as a scrape can transfer in ten seconds.
pub const MAX_SERIES: usize = 10_000;

/// Maximum length of a label value; longer ones are truncated. Clients choose some of them, such as
/// `User-Agent`.
pub const MAX_LABEL_VALUE_BYTES: usize = 256;

pub const OVERFLOW_VALUE: &str = "other";

/// All series of a metric. Clones share them.
pub struct Family<M, const N: usize>(Arc<SeriesTable<M, N>>);

struct SeriesTable<M, const N: usize> {
    labels: [&'static str; N],
    make: Box<dyn Fn() -> M + Send + Sync>,
    /// Sorted by label values. Lookups then need no allocation, and scrapes have a stable order.
    series: RwLock<Vec<KeyedSeries<M, N>>>,
}

/// Label values and metric. The values are reference-counted, so that a scrape can encode them without the
/// lock.
type KeyedSeries<M, const N: usize> = (Arc<[Box<str>; N]>, M);

impl<M: Clone, const N: usize> Family<M, N> {
    pub(crate) fn new(labels: [&'static str; N], make: Box<dyn Fn() -> M + Send + Sync>) -> Self {
        let family = Self(Arc::new(SeriesTable { labels, make, series: RwLock::new(Vec::new()) }));
        if N == 0 {
            // A metric without labels has exactly one series, visible from the start.
            family.with([""; N]);
        }
        family
    }

    /// Returns the series with these label values, in the order of the label names. Creates it on first use.
    /// Hot paths should keep the result.
    pub fn with(&self, values: [&str; N]) -> M {
        let values = values.map(truncate);
        let series = self.0.series.read();
        if let Ok(index) = find(&series, values) {
            return series[index].1.clone();
        }
        drop(series);
        self.insert(values)
    }

    /// Removes a series from further scrapes. Existing handles keep working, but are not visible any more.
    pub fn remove(&self, values: [&str; N]) {
        let mut series = self.0.series.write();
        if let Ok(index) = find(&series, values.map(truncate)) {
            series.remove(index);
        }
    }

    fn insert(&self, values: [&str; N]) -> M {
        let mut series = self.0.series.write();
        let values = if series.len() < MAX_SERIES { values } else { [OVERFLOW_VALUE; N] };
        match find(&series, values) {
            Ok(index) => series[index].1.clone(),
            Err(index) => {
                let made = (self.0.make)();
                series.insert(index, (Arc::new(values.map(Box::from)), made.clone()));
                made
            }
        }
    }
}

fn find<M, const N: usize>(series: &[KeyedSeries<M, N>], values: [&str; N]) -> Result<usize, usize> {
    series.binary_search_by(|(have, _)| {
        for (have, want) in have.iter().zip(values) {
            match (**have).cmp(want) {
                Ordering::Equal => {}
                unequal => return unequal,
            }
        }
        Ordering::Equal
    })
}

/// Truncates a label value.
pub(crate) fn truncate(value: &str) -> &str {
    &value[..value.floor_char_boundary(MAX_LABEL_VALUE_BYTES)]
}

impl<M: Series, const N: usize> Source for Family<M, N> {
    fn encode(&self, header: FamilyHeader<'_, '_>, names: SampleNames) -> fmt::Result {
        let series = self.0.series.read().clone();
        if series.is_empty() {
            return Ok(());
        }
        let mut encoder = header.begin()?;
        for (values, metric) in series {
            if N == 0 {
                return metric.encode(encoder, names);
            }
            metric.encode(encoder.encode_family(&label_pairs(self.0.labels, &values))?, names)?;
        }
        Ok(())
    }
}

impl<M, const N: usize> Clone for Family<M, N> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<M, const N: usize> fmt::Debug for Family<M, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Family").field("labels", &self.0.labels).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Counter;

    fn family<const N: usize>(labels: [&'static str; N]) -> Family<Counter, N> {
        Family::new(labels, Box::new(Counter::default))
    }

    #[test]
    fn equal_values_share_a_series() {
        let family = family(["tenant", "reason"]);
        family.with(["a", "b"]).inc();
        family.with(["b", "a"]).inc();
        family.with(["a", "b"]).inc();
        assert_eq!(family.with(["a", "b"]).get(), 2);
        family.remove(["a", "b"]);
        assert_eq!(family.with(["a", "b"]).get(), 0);
        assert_eq!(family.with(["b", "a"]).get(), 1);
    }

    #[test]
    fn further_series_of_a_full_family_are_combined() {
        let family = family(["agent"]);
        for index in 0..MAX_SERIES + 3 {
            family.with([&format!("agent-{index}")]).inc();
        }
        assert_eq!(family.with([OVERFLOW_VALUE]).get(), 3);
        assert_eq!(family.with(["agent-0"]).get(), 1);
        assert_eq!(family.0.series.read().len(), MAX_SERIES + 1);
    }

    #[test]
    fn long_values_are_truncated_at_character_boundaries() {
        let family = family(["agent"]);
        let long = format!("x{}", "ä".repeat(200));
        family.with([&long]).inc();
        family.with([&format!("{long} more")]).inc();
        assert_eq!(family.with([truncate(&long)]).get(), 2);
        assert_eq!(truncate(&long).len(), MAX_LABEL_VALUE_BYTES - 1);
    }

    #[test]
    fn threads_share_series() {
        let family = family(["k"]);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for index in 0..1000 {
                        family.with([&(index % 7).to_string()]).inc();
                    }
                });
            }
        });
        let total: u64 = (0..7).map(|index: u64| family.with([&index.to_string()]).get()).sum();
        assert_eq!(total, 4000);
    }
}
