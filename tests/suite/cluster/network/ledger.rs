//! The record of all pushes, and the checks of answers against it.
//!
//! Lines are numbered. Push `n` has the lines from `n * LINES`, one for each stream, all with the time of the push.

use std::collections::BTreeSet;
use std::ops::Range;

use larch_tests::now;
use larch_types::{Span, Timestamp};
use parking_lot::Mutex;
use serde_json::{Value, json};

pub(super) const SELECTOR: &str = r#"{app=~"soak-.+"}"#;

/// Enough streams to give each ingester some.
pub(super) const LINES: usize = 16;

#[derive(Default)]
pub(super) struct Ledger(Mutex<Vec<Push>>);

struct Push {
    /// Rises with the number of the push.
    time: Timestamp,
    acknowledged: Option<Timestamp>,
}

impl Ledger {
    /// Returns the number and the body of a new push.
    pub(super) fn next_push(&self) -> (usize, String) {
        let mut pushes = self.0.lock();
        let earliest = pushes.last().map_or(Timestamp::EPOCH, |last| last.time.plus(Span::from_nanos(1)));
        let number = pushes.len();
        let time = now().max(earliest);
        pushes.push(Push { time, acknowledged: None });
        let streams = (0..LINES).map(|stream| {
            let value = [time.nanos().to_string(), (number * LINES + stream).to_string()];
            json!({"stream": {"app": format!("soak-{stream}")}, "values": [value]})
        });
        (number, json!({"streams": Vec::from_iter(streams)}).to_string())
    }

    pub(super) fn acknowledge(&self, push: usize) {
        self.0.lock()[push].acknowledged = Some(now());
    }

    /// The lines with a time in this range that were acknowledged before `moment`.
    pub(super) fn acknowledged(&self, times: &Range<Timestamp>, moment: Timestamp) -> Vec<usize> {
        let numbers = self.pushes_within(times);
        let pushes = self.0.lock();
        let numbers = numbers.filter(|push| pushes[*push].acknowledged.is_some_and(|at| at < moment));
        numbers.flat_map(|push| push * LINES..(push + 1) * LINES).collect()
    }

    /// Checks the answer to a log query that began at `begun`.
    pub(super) fn check_lines(
        &self,
        times: &Range<Timestamp>,
        begun: Timestamp,
        lines: &[usize],
    ) -> Result<(), String> {
        let sent = self.pushes_within(times);
        let mut found = BTreeSet::new();
        for line in lines {
            if !sent.contains(&(line / LINES)) || !found.insert(*line) {
                return Err(format!("line {line} is doubled, or was not pushed in this range"));
            }
        }
        let mut missing = self.acknowledged(times, begun);
        missing.retain(|line| !found.contains(line));
        self.check_missing(&missing)
    }

    /// Checks the answer to a count query that began at `begun`.
    pub(super) fn check_count(
        &self,
        times: &Range<Timestamp>,
        begun: Timestamp,
        count: usize,
    ) -> Result<(), String> {
        let least = self.acknowledged(times, begun).len();
        let most = self.pushes_within(times).len() * LINES;
        match (least..=most).contains(&count) {
            true => Ok(()),
            false => {
                Err(format!("counted {count} lines, but {least} were acknowledged and {most} were sent"))
            }
        }
    }

    /// Fails with the times of the lines, for a comparison with the logs.
    pub(super) fn check_missing(&self, missing: &[usize]) -> Result<(), String> {
        let (Some(first), Some(last)) = (missing.first(), missing.last()) else { return Ok(()) };
        let [from, to] = [first, last].map(|line| self.0.lock()[line / LINES].time);
        Err(format!("{} lines are missing, from {first} ({from}) to {last} ({to})", missing.len()))
    }

    fn pushes_within(&self, times: &Range<Timestamp>) -> Range<usize> {
        let pushes = self.0.lock();
        let place = |time| pushes.partition_point(|push| push.time < time);
        place(times.start)..place(times.end)
    }
}

/// The numbers of the lines in the streams of a response or of a frame.
pub(super) fn lines_of(streams: &Value) -> Vec<usize> {
    let values = streams.as_array().into_iter().flatten().filter_map(|stream| stream["values"].as_array());
    values
        .flatten()
        .map(|value| value[1].as_str().and_then(|line| line.parse().ok()).expect("a number"))
        .collect()
}

#[test]
fn only_complete_answers_pass() {
    let ledger = Ledger::default();
    ledger.acknowledge(ledger.next_push().0);
    ledger.next_push();
    let times = Timestamp::EPOCH..Timestamp::MAX;
    let later = Timestamp::MAX;
    for (count, is_right) in [(LINES - 1, false), (LINES, true), (2 * LINES, true), (2 * LINES + 1, false)] {
        assert_eq!(ledger.check_count(&times, later, count).is_ok(), is_right, "{count}");
        assert_eq!(ledger.check_lines(&times, later, &Vec::from_iter(0..count)).is_ok(), is_right, "{count}");
    }
    assert!(ledger.check_lines(&times, later, &Vec::from_iter((0..LINES).chain([0]))).is_err());
    assert!(ledger.check_lines(&times, Timestamp::EPOCH, &[]).is_ok());
}
