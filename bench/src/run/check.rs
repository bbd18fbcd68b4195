//! Compares answers with the expected results. Each error describes the first difference.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde_json::Value;

use super::expected::{Expected, SampleKey, series_name};
use super::query::{Kind, Query};
use super::row::Row;
use crate::Result;

pub(super) const ALL_TIMES: RangeInclusive<u64> = 0..=u64::MAX;

/// Allows for another order of operations in a quantile. Counts and volumes below a terabyte must be exact.
const TOLERANCE: f64 = 1e-12;

/// An answer has up to 300 patterns with at least 30 rows each.
const MANY_ROWS: u64 = 300 * 30;

/// Checks an answer of Larch. Samples count only if their milliseconds are in `times`.
pub(super) fn check(
    query: &Query,
    expected: &Expected,
    body: &[u8],
    times: &RangeInclusive<u64>,
) -> Result<()> {
    let answer: Value = serde_json::from_slice(body)?;
    let result = &answer["data"]["result"];
    match query.kind {
        Kind::Logs(_) => check_rows(query, expected, result),
        Kind::Count | Kind::P99(_) | Kind::Volume | Kind::VolumeRange => {
            let mut found = samples(result)?;
            let mut wanted = expected.samples();
            found.retain(|key, _| times.contains(&key.millis));
            wanted.retain(|key, _| times.contains(&key.millis));
            check_samples(wanted.keys().chain(found.keys()), &found, &wanted)
        }
        Kind::TopTen => {
            // Any of the series with equal counts may be chosen.
            let found = samples(result)?;
            let wanted = expected.samples();
            check_samples(found.keys(), &found, &wanted)?;
            let counts: Vec<f64> = found.into_values().collect();
            same("the counts", &largest(counts, usize::MAX), &largest(wanted.into_values().collect(), 10))
        }
        Kind::Stats => {
            same("streams", &answer["streams"].as_u64(), &Some(expected.pods.len() as u64))?;
            same("entries", &answer["entries"].as_u64(), &Some(expected.rows))?;
            same("bytes", &answer["bytes"].as_u64(), &Some(expected.line_bytes))
        }
        Kind::Pods => {
            let found = items(&answer["data"]).iter().filter_map(Value::as_str).collect();
            check_names(found, &expected.pods.iter().map(String::as_str).collect())
        }
        Kind::DetectedFields => {
            let mut wanted = BTreeSet::from(["detected_level"]);
            for row in expected.newest.values() {
                wanted.extend(row.fields.iter().map(|(name, _)| *name));
            }
            let found = items(&answer["fields"]).iter().filter_map(|field| field["label"].as_str()).collect();
            check_names(found, &wanted)
        }
        Kind::Patterns => {
            // A server is free in its choice of patterns, but may count no row twice. It omits rare patterns, and
            // among few rows all are rare.
            let samples = items(&answer["data"]).iter().flat_map(|pattern| items(&pattern["samples"]));
            let rows: u64 = samples.filter_map(|sample| sample[1].as_u64()).sum();
            let at_least = if expected.rows < MANY_ROWS { 0 } else { expected.rows / 2 };
            if (at_least..=expected.rows).contains(&rows) {
                return Ok(());
            }
            Err(format!("the patterns count {rows} of {} rows", expected.rows).into())
        }
    }
}

/// Checks the total of an answer of VictoriaLogs. Returns `false` if the answer has no total to compare.
pub(super) fn check_peer(query: &Query, expected: &Expected, body: &[u8]) -> Result<bool> {
    let lines: Vec<&str> = std::str::from_utf8(body)?.lines().collect();
    let sum = || -> Result<f64> {
        let mut sum = 0.0;
        for line in &lines {
            sum += number(&serde_json::from_str::<Value>(line)?["n"])?;
        }
        Ok(sum)
    };
    match query.kind {
        Kind::Logs(_) => same("rows", &lines.len(), &expected.newest.len())?,
        Kind::Pods => same("values", &lines.len(), &expected.pods.len())?,
        Kind::Count | Kind::Volume | Kind::VolumeRange | Kind::Stats => {
            same("total", &sum()?, &(expected.rows as f64))?;
        }
        Kind::TopTen => {
            let wanted: f64 = largest(expected.samples().into_values().collect(), 10).iter().sum();
            same("total", &sum()?, &wanted)?;
        }
        Kind::P99(_) | Kind::DetectedFields | Kind::Patterns => return Ok(false),
    }
    Ok(true)
}

fn check_rows(query: &Query, expected: &Expected, streams: &Value) -> Result<()> {
    let mut missing = expected.newest.clone();
    for stream in items(streams) {
        let mut previous = u64::MAX;
        for entry in items(&stream["values"]) {
            let time: u64 = entry[0].as_str().ok_or("a row has no time")?.parse()?;
            let row = missing.remove(&time).ok_or_else(|| format!("the row at {time} is not expected"))?;
            if time > previous {
                return Err(format!("the row at {time} is out of order").into());
            }
            previous = time;
            check_row(query, &row, &stream["stream"], entry)
                .map_err(|error| format!("row at {time}: {error}"))?;
        }
    }
    match missing.keys().next_back() {
        Some(time) => Err(format!("the row at {time} is missing").into()),
        None => Ok(()),
    }
}

fn check_row(query: &Query, row: &Row, labels: &Value, entry: &Value) -> Result<()> {
    same("the line", &entry[1].as_str(), &Some(row.line.as_str()))?;
    let metadata = &entry[2]["structuredMetadata"];
    same("the level", &metadata["detected_level"].as_str(), &Some(row.level))?;
    let mut groups = vec![(labels, &row.labels), (metadata, &row.metadata)];
    if query.logql.contains("| json") {
        groups.push((&entry[2]["parsed"], &row.fields));
    }
    for (found, wanted) in groups {
        for (name, value) in wanted {
            same(name, &found[*name].as_str(), &Some(value.as_str()))?;
        }
    }
    Ok(())
}

/// Reads a matrix or a vector.
fn samples(result: &Value) -> Result<BTreeMap<SampleKey, f64>> {
    let mut samples = BTreeMap::new();
    for one in items(result) {
        let labels = one["metric"].as_object().ok_or("a series has no labels")?;
        let labels: BTreeMap<&str, &str> =
            labels.iter().map(|(name, value)| (name.as_str(), value.as_str().unwrap_or_default())).collect();
        let series = series_name(labels.into_iter());
        for sample in items(&one["values"]).iter().chain(one.get("value")) {
            let millis = (sample[0].as_f64().ok_or("a sample has no time")? * 1000.0).round() as u64;
            if samples.insert(SampleKey { series: series.clone(), millis }, number(&sample[1])?).is_some() {
                return Err(format!("{{{series}}} has two samples at {millis} ms").into());
            }
        }
    }
    Ok(samples)
}

pub(super) fn check_samples<'a>(
    keys: impl Iterator<Item = &'a SampleKey>,
    found: &BTreeMap<SampleKey, f64>,
    wanted: &BTreeMap<SampleKey, f64>,
) -> Result<()> {
    for key in keys {
        let found = found.get(key);
        let wanted = wanted.get(key);
        if !found.zip(wanted).is_some_and(|(found, wanted)| (found - wanted).abs() <= wanted * TOLERANCE) {
            return Err(
                format!("{{{}}} at {} ms: {found:?} instead of {wanted:?}", key.series, key.millis).into()
            );
        }
    }
    Ok(())
}

fn check_names<'a>(found: Vec<&'a str>, wanted: &BTreeSet<&'a str>) -> Result<()> {
    let distinct: BTreeSet<&str> = found.iter().copied().collect();
    match distinct.symmetric_difference(wanted).next() {
        Some(name) if wanted.contains(name) => Err(format!("`{name}` is missing").into()),
        Some(name) => Err(format!("`{name}` is not expected").into()),
        None => same("names", &found.len(), &wanted.len()),
    }
}

pub(super) fn same<T: PartialEq + std::fmt::Debug>(subject: &str, found: &T, wanted: &T) -> Result<()> {
    if found == wanted { Ok(()) } else { Err(format!("{subject}: {found:?} instead of {wanted:?}").into()) }
}

fn largest(mut values: Vec<f64>, count: usize) -> Vec<f64> {
    values.sort_by(|one, other| other.total_cmp(one));
    values.truncate(count);
    values
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn number(text: &Value) -> Result<f64> {
    Ok(text.as_str().ok_or("a value is missing")?.parse()?)
}
