//! Splits long ranges: `count_over_time({a="b"}[7d])` is the sum of seven counts over a day each.

use larch_types::Span;

use crate::ast::LogRange;

/// Limits the plan of a query over years.
const MAX_WINDOWS: i64 = 10_000;

/// The windows of a range, newest first. `None` if the range is not longer than one window.
pub(super) fn windows(range: &LogRange, window: Span) -> Option<Vec<LogRange>> {
    let whole = range.range.nanos();
    let window = window.nanos();
    if window <= 0 || whole <= window || whole / window >= MAX_WINDOWS {
        return None;
    }
    let mut windows = Vec::new();
    let mut done = 0;
    while done < whole {
        let length = window.min(whole - done);
        let offset = range.offset.nanos().checked_add(done)?;
        windows.push(LogRange {
            range: Span::from_nanos(length),
            offset: Span::from_nanos(offset),
            ..range.clone()
        });
        done += length;
    }
    Some(windows)
}
