//! Summaries: quantiles of recent observations, with the sum and count of all.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::encoding::{MetricEncoder, NoLabelSet};

use super::encode::{SampleNames, Series, write_float_gauge};

/// Computes quantiles within the process, for dashboards that expect them. Clones share the observations.
#[derive(Debug, Clone)]
pub struct Summary {
    quantiles: Arc<[f64]>,
    /// Number of observations that quantiles are computed from.
    window: usize,
    observations: Arc<Mutex<Observations>>,
}

#[derive(Debug, Default)]
struct Observations {
    latest: VecDeque<f64>,
    sum: f64,
    count: u64,
}

impl Summary {
    pub(crate) fn new(quantiles: &[f64], window: usize) -> Self {
        Self { quantiles: quantiles.into(), window: window.max(1), observations: Arc::default() }
    }

    /// Records a value. Infinite and NaN values are ignored, as they would corrupt the sum.
    pub fn observe(&self, value: f64) {
        if !value.is_finite() {
            return;
        }
        let mut observations = self.observations.lock();
        if observations.latest.len() == self.window {
            observations.latest.pop_front();
        }
        observations.latest.push_back(value);
        observations.sum += value;
        observations.count += 1;
    }

    /// Returns the recent observations in ascending order, and the sum and count of all.
    fn read(&self) -> (Vec<f64>, f64, u64) {
        let observations = self.observations.lock();
        let mut latest: Vec<f64> = observations.latest.iter().copied().collect();
        let sum = observations.sum;
        let count = observations.count;
        drop(observations);
        latest.sort_by(f64::total_cmp);
        (latest, sum, count)
    }
}

/// Nearest-rank quantile: share 0.5 of `[1, 2, 3, 4]` is 2. NaN without observations.
fn quantile(rising: &[f64], share: f64) -> f64 {
    let rank = (rising.len() as f64 * share).ceil() as usize;
    rising.get(rank.saturating_sub(1)).copied().unwrap_or(f64::NAN)
}

impl Series for Summary {
    fn encode(&self, mut encoder: MetricEncoder<'_>, _: SampleNames) -> fmt::Result {
        let (latest, sum, count) = self.read();
        // Encoded like a histogram without buckets, which consists of a sum and a count.
        encoder.encode_histogram::<NoLabelSet>(sum, count, &[], None)?;
        for share in &*self.quantiles {
            let labels = [("quantile", share.to_string())];
            write_float_gauge(encoder.encode_family(&labels)?, quantile(&latest, *share))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_cover_the_recent_observations() {
        let summary = Summary::new(&[0.5], 4);
        assert!(quantile(&summary.read().0, 0.5).is_nan());
        for value in [100.0, f64::NAN, 4.0, 1.0, 3.0, 2.0] {
            summary.clone().observe(value);
        }
        let (latest, sum, count) = summary.read();
        assert_eq!((latest.as_slice(), sum, count), ([1.0, 2.0, 3.0, 4.0].as_slice(), 110.0, 5));
        for (share, want) in [(0.0, 1.0), (0.25, 1.0), (0.5, 2.0), (0.9, 4.0), (1.0, 4.0)] {
            assert_eq!(quantile(&latest, share), want, "{share}");
        }
    }
}
