//! Draws series with block characters.
//!
//! ```text
//! {app="shop"}  min 2  max 40  last 7
//!   40 │      ▄█▂
//!    0 │▁▂▂▃▅████▅▃▂▂
//!       09:30     10:30
//! ```

use larch_client::{Point, Series};
use larch_types::Timestamp;

use crate::failure::Failure;
use crate::syntax::format_labels;
use crate::terminal::{Out, Style};
use crate::times::{Range, format_time};

const BLOCKS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// The lines that all series share. Each gets at least one, and at most `MAX_HEIGHT`.
const LINES: usize = 16;
const MAX_HEIGHT: usize = 8;

/// Columns for the numbers on the axis.
const AXIS: usize = 8;

/// Two times fit below the chart.
const MIN_WIDTH: usize = 40;

/// All series have the same scale, so that they can be compared.
pub(super) fn draw(out: &mut Out, matrix: &[Series], range: Range) -> Result<(), Failure> {
    let width = out.width().saturating_sub(AXIS + 3).max(MIN_WIDTH);
    let height = (LINES / matrix.len()).clamp(1, MAX_HEIGHT);
    let points = || matrix.iter().flat_map(|series| &series.points);
    let (low, high) = extremes(points().filter_map(value).chain([0.0]));
    let gaps = matrix
        .iter()
        .flat_map(|series| series.points.windows(2))
        .map(|pair| pair[1].seconds - pair[0].seconds);
    let step = gaps.reduce(f64::min).unwrap_or(0.0).min(range.length().as_secs_f64() / 2.0);
    // The server aligns points to the step, so some lie outside of the range.
    let (start, end) = extremes(
        points().map(|point| point.seconds).chain([range.start, range.end].map(Timestamp::as_secs_f64)),
    );
    for series in matrix {
        let values = || series.points.iter().filter_map(value);
        let [min, max, last] =
            [extremes(values()).0, extremes(values()).1, values().next_back().unwrap_or(f64::NAN)].map(short);
        let summary = out.paint(Style::DIM, &format!("min {min}  max {max}  last {last}"));
        out.line(format_args!("{}  {summary}", out.paint(Style::CYAN, &format_labels(&series.labels))))?;
        // The highest value in each column, in eighths of a line. A point covers the step before it.
        let mut columns = vec![0; width];
        for point in &series.points {
            let Some(value) = value(point) else { continue };
            let eighths = (((value - low) / (high - low) * (8 * height) as f64).round() as usize).max(1);
            let column =
                |seconds: f64| (((seconds - start) / (end - start) * width as f64) as usize).min(width - 1);
            let last = column(point.seconds);
            for cell in &mut columns[(column(point.seconds - step) + 1).min(last)..=last] {
                *cell = eighths.max(*cell);
            }
        }
        for line in (0..height).rev() {
            let mark = if line + 1 == height {
                short(high)
            } else if line == 0 {
                short(low)
            } else {
                String::new()
            };
            let blocks = String::from_iter(
                columns.iter().map(|eighths: &usize| BLOCKS[eighths.saturating_sub(8 * line).min(8)]),
            );
            let axis = out.paint(Style::DIM, &format!("{mark:>AXIS$} │"));
            out.line(format_args!("{axis}{}", out.paint(Style::GREEN, blocks.trim_end())))?;
        }
    }
    let [start, end] =
        [start, end].map(|seconds| format_time(Timestamp::from_secs(seconds as i64)).replace(".000", ""));
    let gap = width - start.len();
    out.line(out.paint(Style::DIM, &format!("{:AXIS$}  {start}{end:>gap$}", "")))?;
    out.flush()
}

fn value(point: &Point) -> Option<f64> {
    point.value.parse().ok().filter(|value: &f64| value.is_finite())
}

fn extremes(values: impl Iterator<Item = f64>) -> (f64, f64) {
    values.fold((f64::NAN, f64::NAN), |(low, high), value| (value.min(low), value.max(high)))
}

/// About three digits: `0.125`, `40`, `12.3k`.
fn short(value: f64) -> String {
    let size = value.abs();
    if size >= 1e15 || (size > 0.0 && size < 1e-3) {
        return format!("{value:.1e}");
    }
    let units = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
    let (unit, suffix) = units.into_iter().find(|(unit, _)| size >= *unit).unwrap_or((1.0, ""));
    let digits = format!(
        "{:.*}",
        if size < 1.0 {
            3
        } else if size / unit < 10.0 {
            2
        } else {
            1
        },
        value / unit
    );
    format!("{}{suffix}", digits.trim_end_matches('0').trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_fit_the_axis() {
        let values = [0.0, 0.125, 40.0, 100.0, -12_345.0, 2.5e9, 4e-5, 1e20];
        assert_eq!(values.map(short), ["0", "0.125", "40", "100", "-12.3k", "2.5G", "4.0e-5", "1.0e20"]);
    }
}
