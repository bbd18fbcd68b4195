//! Asks the questions of the fleet in LogQL and in SQL, in turns, and compares their times.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::check::{ALL_TIMES, check_samples, same};
use super::dataset::Case;
use super::expected::{Expected, SampleKey, series_name};
use super::measurement::{Correctness, Measurement};
use super::progress::Progress;
use super::query::{Filter, Kind, Query};
use super::report::{Cells, Report, cell, number_cell};
use super::row::Row;
use super::target::Target;
use crate::Result;

/// SQL may take this many times as long as LogQL. These are requirements, not measurements.
const MAX_COUNT_RATIO: f64 = 1.5;
const MAX_NEEDLE_RATIO: f64 = 2.0;

const NOT_IMPLEMENTED: u16 = 501;

pub(super) struct Languages<'a> {
    pub(super) larch: Target,
    /// In seconds.
    pub(super) range: &'a Range<u64>,
    pub(super) runs: usize,
}

impl Languages<'_> {
    pub(super) fn compare(
        &self,
        title: &str,
        cases: &[&Case],
        progress: &Progress,
        report: &mut Report,
    ) -> Result<()> {
        // This also starts the process `larch-sql`, which later statements reuse.
        let probe = self.larch.ask_sql("SELECT 1", self.range)?;
        if probe.status == NOT_IMPLEMENTED {
            let reason = "`larch-sql` is not beside the server; `--phases sql` builds it, unless `--larch` names the server";
            report.add_table(title, "It was not measured.", &[vec![cell("reason", reason)]]);
            return Ok(());
        }
        let step = progress.step("query in LogQL and SQL".to_owned(), cases.len());
        let mut rows = Vec::new();
        for case in cases {
            if let Some(statement) = statement(&case.query) {
                rows.push(table_row(case, &self.measure(case, &statement)?, report));
            }
            step.advance()?;
        }
        drop(step);
        let note = format!(
            "Larch only, on stored rows with warm caches and without the result cache. Medians of {} runs. \
             Rows are those of the answer in SQL.",
            self.runs
        );
        report.add_table(title, &note, &rows);
        Ok(())
    }

    fn measure(&self, case: &Case, statement: &str) -> Result<[Measurement; 2]> {
        let mut logql = Measurement::new("LogQL");
        let mut sql = Measurement::new("SQL");
        for run in 0..self.runs {
            // No language is always the first.
            for is_sql in [run % 2 == 1, run % 2 == 0] {
                if is_sql {
                    let answer = self.larch.ask_sql(statement, self.range)?;
                    sql.millis.push(answer.millis);
                    if let Err(error) = answer.success().and_then(|body| check(case, body)) {
                        sql.correctness = Correctness::Wrong(error.to_string());
                    }
                } else {
                    let answer = self.larch.ask(&case.query, self.range)?;
                    logql.millis.push(answer.millis);
                    logql.judge(self.larch, case, &answer, &ALL_TIMES);
                }
            }
        }
        Ok([logql, sql])
    }
}

/// Returns the statement that users would write. There is none for Loki's other endpoints, and for durations with units.
pub(super) fn statement(query: &Query) -> Option<String> {
    let streams = format!("{} = '{}'", query.selector.label, query.selector.values.first()?);
    let rows =
        |condition: &str| format!("SELECT * FROM logs WHERE {streams}{condition} ORDER BY timestamp DESC");
    let hourly = |keys: &str, value: &str, condition: &str| {
        format!(
            "SELECT time(1h), {keys}, {value} FROM logs WHERE {streams}{condition} GROUP BY time(1h), {keys}"
        )
    };
    let count = |keys: &str, condition: &str| hourly(keys, "count(*)", condition);
    let needle = match &query.filter {
        Filter::Equal(_, value) | Filter::Text(value) => value.as_str(),
        _ => "",
    };
    Some(match query.name.as_str() {
        "newest 1000" => rows("") + " LIMIT 1000",
        "newest 1000 errors" => rows(" AND detected_level = 'error'") + " LIMIT 1000",
        "newest 1000 by field" => rows(" AND http.status >= 500") + " LIMIT 1000",
        "needle: trace in metadata" => rows(&format!(" AND trace_id = '{needle}'")),
        "needle: uuid by json" => rows(&format!(" AND request_id = '{needle}'")),
        "needle: email by json" => rows(&format!(" AND user.email = '{needle}'")),
        "needle: uuid" | "needle: address" => rows(&format!(" AND line LIKE '%{needle}%'")),
        "volume by level" => count("detected_level", ""),
        "volume by level, json" => count("detected_level, level", ""),
        "drilldown: one field" => count("user.plan", " AND has(user.plan)"),
        "json: errors by route" => count("http.route", " AND http.status >= 500"),
        "json: p99 by route" => {
            hourly("http.route", "percentile(http.duration_ms, 99)", " AND has(http.route)")
        }
        "metadata: by route" => count("http_route", " AND http_response_status_code >= 400"),
        "pattern: by status" => count(r#"regexp_extract(line, 'HTTP/1.1" (\d+)')"#, ""),
        "regexp: by method" => count(r#"regexp_extract(line, '"([A-Z]+) /')"#, ""),
        "text: exceptions" => count("service_name", " AND line LIKE '%IllegalStateException%'"),
        "text: two words, no case" => count("namespace", " AND line ~* 'timeout|refused'"),
        _ => return None,
    })
}

fn table_row(case: &Case, measurements: &[Measurement; 2], report: &mut Report) -> Cells {
    let Case { query, expected } = case;
    let [logql, sql] = measurements;
    let (rows, required) = match query.kind {
        Kind::Logs(_) => (expected.newest.len(), query.is_needle().then_some(MAX_NEEDLE_RATIO)),
        kind => (expected.sql_samples(query).len(), (kind == Kind::Count).then_some(MAX_COUNT_RATIO)),
    };
    let ratio = sql.median().zip(logql.median()).map(|(sql, logql)| sql / logql);
    let is_met = ratio.zip(required).map(|(ratio, required)| ratio <= required);
    vec![
        cell("query", &query.name),
        number_cell("LogQL ms", logql.median()),
        number_cell("SQL ms", sql.median()),
        number_cell("SQL / LogQL", ratio),
        number_cell("required", required),
        cell("met", is_met.map_or("", |is_met| if is_met { "yes" } else { "NO" })),
        cell("rows", rows),
        report.result_cell(measurements),
    ]
}

/// Checks an answer in the format `json`. The error describes the first difference.
pub(super) fn check(case: &Case, body: &[u8]) -> Result<()> {
    let mut answer: Value = serde_json::from_slice(body)?;
    let rows: Vec<Vec<Value>> = serde_json::from_value(answer["data"]["rows"].take())?;
    match case.query.kind {
        Kind::Logs(_) => check_rows(&case.expected, &rows),
        _ => check_groups(case, &rows),
    }
}

fn check_rows(expected: &Expected, rows: &[Vec<Value>]) -> Result<()> {
    same("rows", &rows.len(), &expected.newest.len())?;
    for (found, wanted) in rows.iter().zip(expected.newest.values().rev()) {
        check_row(found, wanted).map_err(|error| format!("row at {}: {error}", wanted.time))?;
    }
    Ok(())
}

fn check_row(found: &[Value], wanted: &Row) -> Result<()> {
    let [time, level, _message, labels, metadata, line] = found else {
        return Err("it does not have the six columns of `*`".into());
    };
    same("the time", &nanos(time)?, &wanted.time)?;
    same("the level", &level.as_str(), &Some(wanted.level))?;
    same("the line", &line.as_str(), &Some(wanted.line.as_str()))?;
    for (text, pairs) in [(labels, &wanted.labels), (metadata, &wanted.metadata)] {
        let object: Value = serde_json::from_str(text.as_str().ok_or("labels or metadata are missing")?)?;
        for (name, value) in pairs {
            same(name, &object[*name].as_str(), &Some(value.as_str()))?;
        }
    }
    Ok(())
}

/// Each row has the start of an hour, the keys in the order of [`Query::by`], and a number.
fn check_groups(case: &Case, rows: &[Vec<Value>]) -> Result<()> {
    let mut found = BTreeMap::new();
    for row in rows {
        let [time, keys @ .., value] = &row[..] else { return Err("a row has no time or no value".into()) };
        let keys = keys.iter().map(|key| key.as_str().unwrap_or_default());
        let series = series_name(case.query.by.iter().copied().zip(keys));
        let key = SampleKey { series, millis: nanos(time)? / 1_000_000 };
        found.insert(key, value.as_f64().ok_or("a value is no number")?);
    }
    same("distinct groups", &found.len(), &rows.len())?;
    let wanted = case.expected.sql_samples(&case.query);
    check_samples(wanted.keys().chain(found.keys()), &found, &wanted)
}

fn nanos(time: &Value) -> Result<u64> {
    let time: jiff::Timestamp = time.as_str().ok_or("a row has no time")?.parse()?;
    Ok(u64::try_from(time.as_nanosecond())?)
}
