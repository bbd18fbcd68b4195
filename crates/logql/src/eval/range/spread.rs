//! `stdvar_over_time` and `stddev_over_time`, of the whole population.

use super::Point;

/// Welford's algorithm, in one pass.
pub(super) fn variance(points: &[Point]) -> f64 {
    let mut count = 0.0;
    let mut mean = 0.0;
    let mut squares = 0.0;
    for point in points {
        count += 1.0;
        let delta = point.value - mean;
        mean += delta / count;
        squares += delta * (point.value - mean);
    }
    squares / count
}
