//! Merges the results of pieces into one answer.

mod rows;

use std::collections::BTreeMap;
use std::sync::Arc;

use larch_api::{LogRows, Statistics, Volume};
use larch_logql::{EvalError, LabelSet, MetricAnswer, MetricEvaluation, Sample, Series, StopFlag};
use larch_proto::{Pair, PatternSeries, SampleSeries};
use larch_types::{Labels, Span, Timestamp};

pub(crate) use rows::merge_rows;

use crate::error::ReadError;
use crate::run::PieceResult;

/// Identifies the part of a query that the samples of a piece belong to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SampleOrigin {
    /// Index of the subquery in the split query.
    pub(crate) subquery: usize,
    /// First instant of the piece. Step numbers are relative to it.
    pub(crate) start: Timestamp,
}

/// Merges rows. The pieces must be in the order of the answer.
pub(crate) fn rows(results: &mut [PieceResult], is_categorized: bool, limit: u32) -> LogRows {
    let mut rows = LogRows::new(is_categorized);
    let mut missing = usize::try_from(limit).unwrap_or(usize::MAX);
    for piece in results {
        for mut batch in std::mem::take(&mut piece.entries) {
            batch.entries.truncate(missing);
            missing -= batch.entries.len();
            rows.add(batch);
        }
    }
    rows
}

/// Merges the series of a range query, sorted by labels. The pieces must be in time order.
pub(crate) fn matrix(results: &mut [PieceResult], origins: &[SampleOrigin], step: Span) -> Vec<Series> {
    let mut table: BTreeMap<LabelSet, Vec<(Timestamp, f64)>> = BTreeMap::new();
    for (piece, origin) in results.iter_mut().zip(origins) {
        for series in std::mem::take(&mut piece.samples) {
            let points = table.entry(label_set(&series.labels)).or_default();
            for (number, value) in series.steps.into_iter().zip(series.values) {
                points.push((time_of(origin.start, step, number), value));
            }
        }
    }
    let mut series = Vec::with_capacity(table.len());
    for (labels, mut points) in table {
        // Series with equal labels can have several points at one time; their order is kept.
        points.sort_by_key(|(time, _)| *time);
        series.push(Series { labels: Arc::new(labels), points });
    }
    series
}

/// Merges the samples of an instant query. They are sorted by labels unless the query sorts them.
pub(crate) fn vector(results: &mut [PieceResult], is_sorted: bool) -> Vec<Sample> {
    let mut samples = Vec::new();
    for piece in results {
        for series in std::mem::take(&mut piece.samples) {
            let labels = Arc::new(label_set(&series.labels));
            samples.extend(
                series.values.iter().map(|value| Sample { labels: Arc::clone(&labels), value: *value }),
            );
        }
    }
    if !is_sorted {
        samples.sort_by(|left, right| left.labels.cmp(&right.labels));
    }
    samples
}

/// Merges the subqueries of a split query. Returns `None` if the flag was set.
pub(crate) fn subqueries(
    mut evaluation: MetricEvaluation,
    results: &mut [PieceResult],
    origins: &[SampleOrigin],
    step: Span,
    stop: &StopFlag,
) -> Result<Option<MetricAnswer>, EvalError> {
    for (piece, origin) in results.iter_mut().zip(origins) {
        for series in std::mem::take(&mut piece.samples) {
            let time = |number| time_of(origin.start, step, number);
            let points = series.steps.into_iter().map(time).zip(series.values);
            evaluation.add_subquery_series(origin.subquery, label_set(&series.labels), points)?;
        }
    }
    evaluation.finish_while(|| !stop.is_set())
}

fn time_of(start: Timestamp, step: Span, number: u32) -> Timestamp {
    start.plus(Span::from_nanos(step.nanos().saturating_mul(i64::from(number))))
}

fn label_set(labels: &[Pair]) -> LabelSet {
    LabelSet::from_pairs(labels.iter().map(|pair| (pair.name.as_str(), pair.value.as_str())))
}

/// Counts the series of an answer.
pub(crate) fn count_series(answer: &MetricAnswer) -> usize {
    match answer {
        MetricAnswer::Matrix(series) => series.len(),
        MetricAnswer::Vector(samples) => samples.len(),
        MetricAnswer::Scalar(_) => 1,
    }
}

/// Counts the points of an answer.
pub(crate) fn count_points(answer: &MetricAnswer) -> u64 {
    let points = match answer {
        MetricAnswer::Matrix(series) => series.iter().map(|series| series.points.len()).sum(),
        MetricAnswer::Vector(samples) => samples.len(),
        MetricAnswer::Scalar(_) => 1,
    };
    points as u64
}

/// Estimates the memory of an answer.
pub(crate) fn answer_bytes(answer: &MetricAnswer) -> usize {
    match answer {
        MetricAnswer::Matrix(all) => {
            all.iter().map(|series| series.labels.bytes() + size_of_val(&series.points[..])).sum()
        }
        MetricAnswer::Vector(all) => {
            all.iter().map(|sample| sample.labels.bytes() + size_of::<Sample>()).sum()
        }
        MetricAnswer::Scalar(_) => 0,
    }
}

/// Keeps only the first series.
pub(crate) fn truncate_series(answer: &mut MetricAnswer, max: usize) {
    match answer {
        MetricAnswer::Matrix(series) => series.truncate(max),
        MetricAnswer::Vector(samples) => samples.truncate(max),
        MetricAnswer::Scalar(_) => {}
    }
}

/// Returns the texts of all pieces, sorted and without duplicates.
pub(crate) fn texts(results: &mut [PieceResult]) -> Vec<String> {
    let mut texts = Vec::new();
    for piece in results {
        texts.append(&mut piece.texts);
    }
    texts.sort_unstable();
    texts.dedup();
    texts
}

/// Parses label sets such as `{app="x"}`.
pub(crate) fn label_sets(texts: &[String]) -> Result<Vec<Labels>, ReadError> {
    let mut sets = Vec::with_capacity(texts.len());
    for text in texts {
        sets.push(text.parse().map_err(|error| ReadError::Malformed(format!("{error}")))?);
    }
    Ok(sets)
}

/// Merges volumes and returns the largest ones.
pub(crate) fn volumes(
    results: &mut [PieceResult],
    (start, end): (Timestamp, Timestamp),
    step: Span,
    limit: u32,
) -> Vec<Volume> {
    let mut table: BTreeMap<LabelSet, BTreeMap<Timestamp, f64>> = BTreeMap::new();
    for piece in results {
        for SampleSeries { labels, steps, values, .. } in std::mem::take(&mut piece.samples) {
            let sums = table.entry(label_set(&labels)).or_default();
            for (number, value) in steps.into_iter().zip(values) {
                *sums.entry(bucket_time(start, end, step, number)).or_default() += value;
            }
        }
    }
    let mut volumes: Vec<Volume> = table
        .into_iter()
        // Sums of bytes are whole numbers far below 2^53.
        .map(|(labels, sums)| Volume {
            labels,
            bytes: sums.into_iter().map(|(t, v)| (t, v as u64)).collect(),
        })
        .collect();
    let first = |volume: &Volume| volume.bytes.first().map_or(0, |(_, bytes)| *bytes);
    volumes.sort_by_cached_key(|volume| (std::cmp::Reverse(first(volume)), volume.labels.to_string()));
    volumes.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    volumes
}

/// Returns the timestamp of a bucket: one millisecond before its end, or the end of the range. Buckets start
/// at multiples of the step; number 0 contains the start of the range.
fn bucket_time(start: Timestamp, end: Timestamp, step: Span, number: u32) -> Timestamp {
    if step.is_zero() {
        return end;
    }
    let first = start.nanos().div_euclid(step.nanos());
    let bucket_end = first.saturating_add(i64::from(number) + 1).saturating_mul(step.nanos());
    if bucket_end >= end.nanos() {
        end
    } else {
        Timestamp::from_nanos(bucket_end).minus(Span::from_millis(1))
    }
}

/// Patterns with fewer rows are omitted as noise.
const MIN_PATTERN_ROWS: u64 = 30;
/// Maximum number of patterns that Logs Drilldown can show usefully.
const MAX_PATTERNS: usize = 300;

/// Merges patterns and returns those with the most rows, most first.
pub(crate) fn patterns(results: &mut [PieceResult]) -> Vec<PatternSeries> {
    let mut table: BTreeMap<(String, String), BTreeMap<Timestamp, u64>> = BTreeMap::new();
    for piece in results {
        for pattern in std::mem::take(&mut piece.patterns) {
            let counts = table.entry((pattern.text, pattern.level)).or_default();
            for (start, rows) in pattern.counts {
                let count = counts.entry(start).or_default();
                *count = count.saturating_add(rows);
            }
        }
    }
    let mut patterns: Vec<(u64, PatternSeries)> = Vec::new();
    for ((text, level), counts) in table {
        let rows = counts.values().fold(0_u64, |sum, rows| sum.saturating_add(*rows));
        if rows >= MIN_PATTERN_ROWS {
            patterns.push((rows, PatternSeries { text, level, counts: counts.into_iter().collect() }));
        }
    }
    // The sort is stable, so patterns with equal counts stay sorted by text.
    patterns.sort_by_key(|(rows, _)| std::cmp::Reverse(*rows));
    patterns.into_iter().take(MAX_PATTERNS).map(|(_, pattern)| pattern).collect()
}

/// Sums the statistics of all pieces and collects their warnings without duplicates.
pub(crate) fn sum_statistics(results: &[PieceResult]) -> (Statistics, Vec<String>) {
    let mut stats = Statistics::default();
    let mut warnings: Vec<String> = Vec::new();
    for piece in results {
        stats.cost = stats.cost.plus(&piece.summary.statistics);
        stats.queue += piece.queued;
        stats.results_asked += u64::from(piece.was_looked_up);
        if piece.is_from_cache {
            stats.results_found += 1;
            stats.results_bytes = stats.results_bytes.saturating_add(piece.bytes);
        }
        for warning in &piece.summary.warnings {
            if !warnings.contains(warning) {
                warnings.push(warning.clone());
            }
        }
    }
    (stats, warnings)
}

#[cfg(test)]
mod tests;
