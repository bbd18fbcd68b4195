//! The expected results: a set of rows per tenant and the counts derived from it.

use std::collections::{BTreeMap, BTreeSet};

use larch_limits::{LimitsSettings, StreamRetention};
use larch_types::{Span, Timestamp};

use super::{BASE, DAYS, NANOS_PER_DAY, STREAMS};

/// Identity of a row: index of its stream, time and line.
pub(crate) type Row = (usize, i64, String);

/// The only stream whose rows expire, and its retention period.
const EXPIRING: usize = 2;
const PERIOD: Span = Span::from_hours(36);

pub(crate) fn limits() -> LimitsSettings {
    let rule = StreamRetention { selector: STREAMS[EXPIRING].0.to_owned(), priority: 1, period: PERIOD };
    LimitsSettings { retention_stream: vec![rule], ..LimitsSettings::default() }
}

/// The model of one tenant.
#[derive(Default)]
pub(crate) struct Model {
    /// Acknowledged rows.
    rows: BTreeSet<Row>,
    /// Rows that may be stored, because the push failed or got no response.
    maybe: BTreeSet<Row>,
    /// Rows that a query has returned.
    shown: BTreeSet<Row>,
    /// Texts whose lines are deleted.
    deleted: BTreeSet<String>,
    /// Texts whose lines may be deleted, because the request failed.
    maybe_deleted: BTreeSet<String>,
    /// Rows before this time must not be returned.
    expired: i64,
    /// Rows before this time may be missing.
    maybe_expired: i64,
}

/// A metric query, grouped by `app` and day.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Metric {
    Count,
    Rate,
    Bytes,
    /// Counts lines that contain `1`, which requires reading them.
    Filtered,
}

pub(crate) const METRICS: [Metric; 4] = [Metric::Count, Metric::Rate, Metric::Bytes, Metric::Filtered];

/// Results by `app` and day.
pub(crate) type Samples = BTreeMap<(String, u32), f64>;

impl Metric {
    pub(crate) fn query(self) -> &'static str {
        match self {
            Self::Count => r#"sum by (app) (count_over_time({app!=""}[1d]))"#,
            Self::Rate => r#"sum by (app) (rate({app!=""}[1d]))"#,
            Self::Bytes => r#"sum by (app) (bytes_over_time({app!=""}[1d]))"#,
            Self::Filtered => r#"sum by (app) (count_over_time({app!=""} |= "1" [1d]))"#,
        }
    }

    fn value(self, line: &str) -> f64 {
        match self {
            Self::Count => 1.0,
            Self::Rate => 1.0 / 86_400.0,
            Self::Bytes => line.len() as f64,
            Self::Filtered => f64::from(u8::from(line.contains('1'))),
        }
    }
}

impl Model {
    pub(crate) fn acknowledge(&mut self, rows: Vec<Row>) {
        self.rows.extend(rows);
    }

    pub(crate) fn doubt(&mut self, rows: Vec<Row>) {
        self.maybe.extend(rows);
    }

    /// Deletes all rows whose line contains the text, now and in the future.
    pub(crate) fn delete(&mut self, text: String, is_sure: bool) {
        if is_sure { &mut self.deleted } else { &mut self.maybe_deleted }.insert(text);
    }

    /// Sets the time of the readers when a query began, and the latest time of any clock when it ended.
    pub(crate) fn set_times(&mut self, begun: Timestamp, latest: Timestamp) {
        self.expired = begun.minus(PERIOD).nanos();
        self.maybe_expired = latest.minus(PERIOD).nanos();
    }

    fn is_deleted(&self, row: &Row) -> bool {
        (row.0 == EXPIRING && row.1 < self.expired) || self.deleted.iter().any(|text| row.2.contains(text))
    }

    fn may_be_deleted(&self, row: &Row) -> bool {
        self.is_deleted(row)
            || (row.0 == EXPIRING && row.1 < self.maybe_expired)
            || self.maybe_deleted.iter().any(|text| row.2.contains(text))
    }

    /// Checks that rows are unique, were pushed, and include all that were acknowledged or returned before.
    pub(crate) fn judge_rows(&mut self, found: &[Row]) {
        let set: BTreeSet<Row> = found.iter().cloned().collect();
        assert_eq!(set.len(), found.len(), "each row once: {found:?}");
        let returned: Vec<&Row> = found.iter().filter(|row| self.is_deleted(row)).collect();
        assert!(returned.is_empty(), "deleted and found: {returned:?}");
        let lost = self.rows.difference(&set).filter(|row| !self.may_be_deleted(row));
        let lost: Vec<&Row> = lost.collect();
        assert!(lost.is_empty(), "acknowledged and not found: {lost:?}");
        let gone = self.shown.difference(&set).filter(|row| !self.may_be_deleted(row));
        let gone: Vec<&Row> = gone.collect();
        assert!(gone.is_empty(), "shown before and not found: {gone:?}");
        let made_up: Vec<&Row> =
            set.difference(&self.rows).filter(|row| !self.maybe.contains(*row)).collect();
        assert!(made_up.is_empty(), "never pushed: {made_up:?}");
        self.shown.extend(set);
    }

    /// Checks that the result lies between the certain and the possible rows.
    pub(crate) fn judge_samples(&self, metric: Metric, found: &Samples) {
        let must = self.rows.union(&self.shown).filter(|row| !self.may_be_deleted(row));
        let must = samples(metric, must);
        let all = self.rows.union(&self.maybe).filter(|row| !self.is_deleted(row));
        let all: BTreeSet<&Row> = all.collect();
        let may = samples(metric, all);
        for key in must.keys().chain(found.keys()) {
            let value = |samples: &Samples| samples.get(key).copied().unwrap_or(0.0);
            let least = value(&must);
            let most = value(&may);
            let found = value(found);
            // Sums of rates are not exact.
            let is_within = least - 1e-9 <= found && found <= most + 1e-9;
            assert!(is_within, "{metric:?} of {key:?}: {found}, and it must be from {least} to {most}");
        }
    }
}

/// Day k is the range (start of k − 1, start of k].
fn samples<'r>(metric: Metric, rows: impl IntoIterator<Item = &'r Row>) -> Samples {
    let mut samples = Samples::new();
    for (stream, time, line) in rows {
        let since = time - BASE.nanos();
        let day = since.div_euclid(NANOS_PER_DAY) + i64::from(since.rem_euclid(NANOS_PER_DAY) > 0);
        let app = STREAMS[*stream].1.to_owned();
        let value = metric.value(line);
        if value > 0.0 {
            *samples.entry((app, day as u32)).or_default() += value;
        }
    }
    samples
}

/// Returns the end of the last day with rows.
pub(crate) fn end() -> Timestamp {
    Timestamp::from_nanos(BASE.nanos() + i64::from(DAYS) * NANOS_PER_DAY)
}
