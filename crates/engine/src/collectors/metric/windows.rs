//! Finds the steps whose window contains a row. The window of step t is (t − offset − range, t − offset].
//!
//! Example: with steps at 0 s, 10 s and 20 s and a range of 15 s, the steps 10 s and 20 s contain a row at 7
//! s.

use larch_logql::Steps;
use larch_types::{Span, Timestamp};

/// The windows of one range aggregation at all steps of a query.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Windows {
    start: i128,
    /// 1 for an instant query, which has only one step.
    step: i128,
    steps: i128,
    range: i128,
    offset: i128,
}

/// The first and last step whose windows contain a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StepRange {
    /// Both inclusive. `None` if no window contains the time.
    pub(crate) steps: Option<(u32, u32)>,
    /// The result is the same for all times from here to `to`, both inclusive.
    pub(crate) from: i64,
    pub(crate) to: i64,
}

impl StepRange {
    /// Valid for no time at all.
    pub(crate) const INVALID: Self = Self { steps: None, from: i64::MAX, to: i64::MIN };

    pub(crate) const fn is_valid_at(&self, time: i64) -> bool {
        self.from <= time && time <= self.to
    }
}

impl Windows {
    pub(crate) fn new(steps: Steps, range: Span, offset: Span) -> Self {
        let start = i128::from(steps.start().nanos());
        let end = i128::from(steps.end().nanos());
        let step = if steps.is_instant() { 1 } else { i128::from(steps.step().nanos()) };
        let count = if steps.is_instant() { 1 } else { (end - start) / step + 1 };
        Self { start, step, steps: count, range: range.nanos().into(), offset: offset.nanos().into() }
    }

    /// Buckets that start at multiples of `width` since 1970, from the one that has `start` to the one before `end`. Zero
    /// means a single bucket.
    pub(crate) fn of_buckets(width: Span, (start, end): (Timestamp, Timestamp)) -> Self {
        let start = i128::from(start.nanos());
        let end = i128::from(end.nanos());
        let width = i128::from(width.nanos());
        if width <= 0 {
            return Self { start: end - 1, step: 1, steps: 1, range: (end - start).max(0), offset: 0 };
        }
        let first = start.div_euclid(width) * width;
        let steps = ceil_div(end - first, width).clamp(1, i128::from(u32::MAX - 1));
        Self { start: first + width - 1, step: width, steps, range: width, offset: 0 }
    }

    /// The window of step n is (start + n·step − offset − range, start + n·step − offset].
    pub(crate) fn steps_at(&self, time: i64) -> StepRange {
        let at = i128::from(time) + self.offset - self.start;
        // The first step at or after the row, and the last step whose window starts before the row.
        let first = ceil_div(at, self.step).clamp(0, self.steps);
        let last = ceil_div(at + self.range, self.step).clamp(0, self.steps) - 1;
        let first_from = if first == 0 { i128::MIN / 2 } else { (first - 1) * self.step + 1 };
        let first_to = if first == self.steps { i128::MAX / 2 } else { first * self.step };
        let last_from = if last < 0 { i128::MIN / 2 } else { last * self.step - self.range + 1 };
        let last_to =
            if last + 1 == self.steps { i128::MAX / 2 } else { (last + 1) * self.step - self.range };
        let time_of = |at: i128| clamp(at + self.start - self.offset);
        StepRange {
            steps: (first <= last).then_some((first as u32, last as u32)),
            from: time_of(first_from.max(last_from)),
            to: time_of(first_to.min(last_to)),
        }
    }

    /// Whether no two windows overlap.
    pub(crate) fn are_disjoint(&self) -> bool {
        self.steps == 1 || self.range <= self.step
    }

    /// The first and last time that any window contains.
    pub(crate) fn bounds(&self) -> (i64, i64) {
        let first = self.start - self.offset - self.range + 1;
        let last = self.start + (self.steps - 1) * self.step - self.offset;
        (clamp(first), clamp(last))
    }
}

/// `divisor` must be positive.
fn ceil_div(number: i128, divisor: i128) -> i128 {
    // Dividing 128 bits takes several times as long. Division rounds towards zero.
    match (i64::try_from(number), i64::try_from(divisor)) {
        (Ok(number), Ok(divisor)) => i128::from(number / divisor + i64::from(number % divisor > 0)),
        _ => number / divisor + i128::from(number % divisor > 0),
    }
}

fn clamp(nanos: i128) -> i64 {
    i64::try_from(nanos.clamp(i64::MIN.into(), i64::MAX.into())).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use larch_types::Timestamp;
    use proptest::prelude::*;

    use super::*;

    fn check(steps: Steps, range: i64, offset: i64, times: std::ops::Range<i64>) {
        let windows = Windows::new(steps, Span::from_nanos(range), Span::from_nanos(offset));
        let all: Vec<i64> = steps.iter().map(Timestamp::nanos).collect();
        assert_eq!(windows.steps, all.len() as i128);
        let steps_of = |time: i64| {
            let contains = |step: &i64| *step - offset - range < time && time <= *step - offset;
            let first = all.iter().position(contains)?;
            Some((first as u32, all.iter().rposition(contains)? as u32))
        };
        for time in times.clone() {
            let found = windows.steps_at(time);
            assert_eq!(found.steps, steps_of(time), "{time} of {windows:?}");
            assert!(found.is_valid_at(time), "{time} of {windows:?}: {found:?}");
            for other in times.clone().filter(|other| found.is_valid_at(*other)) {
                assert_eq!(steps_of(other), found.steps, "{other} beside {time} of {windows:?}: {found:?}");
            }
            let is_in_one = found.steps.is_none_or(|(first, last)| first == last);
            assert!(is_in_one || !windows.are_disjoint(), "{time} of {windows:?}");
            let (first, last) = windows.bounds();
            assert!(found.steps.is_none() || (first <= time && time <= last));
        }
    }

    proptest! {
        #[test]
        fn finds_every_step_that_contains_a_row(
            start in -20_i64..20, length in 0_i64..30, step in 0_i64..9, range in 0_i64..20, offset in -9_i64..9,
        ) {
            let start = Timestamp::from_nanos(start);
            let end = start.plus(Span::from_nanos(length));
            let steps = if step == 0 { Some(Steps::at(start)) } else { Steps::range(start, end, Span::from_nanos(step)) };
            check(steps.unwrap(), range, offset, -60..80);
        }
    }

    #[test]
    fn accepts_extreme_times() {
        for time in [i64::MIN, i64::MAX, 0] {
            let steps = Steps::at(Timestamp::from_nanos(time));
            let windows = Windows::new(steps, Span::from_nanos(i64::MAX), Span::ZERO);
            assert_eq!(windows.steps_at(time).steps, Some((0, 0)));
        }
    }

    #[test]
    fn buckets_accept_extreme_times() {
        let min = i64::MIN;
        let max = i64::MAX;
        for (width, (start, end), buckets) in [
            (10, (-15, 15), &[(-15, Some(0)), (-11, Some(0)), (-10, Some(1)), (14, Some(3)), (20, None)][..]),
            (10, (max - 3, max), &[(max - 3, Some(0)), (max - 1, Some(0)), (min, None)]),
            (1, (min, max), &[(min, Some(0)), (min + 5, Some(5))]),
            (
                max,
                (min, max),
                &[(min, Some(0)), (min + 1, Some(1)), (-1, Some(1)), (0, Some(2)), (max, None)],
            ),
            (0, (min, max), &[(min, Some(0)), (max - 1, Some(0)), (max, None)]),
            (0, (5, 5), &[(4, None), (5, None)]),
        ] {
            let range = (Timestamp::from_nanos(start), Timestamp::from_nanos(end));
            let windows = Windows::of_buckets(Span::from_nanos(width), range);
            for &(time, bucket) in buckets {
                let found = windows.steps_at(time);
                assert_eq!(found.steps, bucket.map(|bucket: u32| (bucket, bucket)), "{time} of {windows:?}");
                assert!(found.is_valid_at(time), "{time} of {windows:?}: {found:?}");
            }
        }
    }
}
