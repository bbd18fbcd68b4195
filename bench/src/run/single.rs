//! Times one query at a time, with warm or with empty caches. The servers take turns.

use std::ops::Range;

use serde_json::Value;

use super::check::ALL_TIMES;
use super::dataset::{Case, Dataset};
use super::expected::quantile;
use super::measurement::Measurement;
use super::progress::Step;
use super::queries::OUTSIDE_MEAN;
use super::report::{Cells, Figure, Report, cell, number_cell};
use super::slow_store::SlowStore;
use super::system::{Binary, LARCH, STORE, System};
use crate::Result;

/// The compactor would add its own requests to those of the query.
const COLD_ROLES: &str = "-target=distributor,ingester,index-gateway,querier,query-frontend";

/// A query counts as slower if it exceeds both limits. Smaller differences are within the noise between runs.
const SLOWER_RATIO: f64 = 1.1;
const SLOWER_MILLIS: f64 = 5.0;

/// The measurements of one query. That of Larch comes first.
pub(super) struct Timing<'a> {
    pub(super) case: &'a Case,
    pub(super) measurements: Vec<Measurement>,
}

pub(super) fn warm<'a>(
    systems: &[System],
    case: &'a Case,
    range: &Range<u64>,
    runs: usize,
    step: &Step<'_>,
) -> Result<Timing<'a>> {
    let mut measurements: Vec<Measurement> =
        systems.iter().map(|system| Measurement::new(system.name)).collect();
    for (system, measurement) in systems.iter().zip(&mut measurements) {
        measurement.requests -= system.store_requests()?;
    }
    for run in 0..runs {
        for turn in 0..systems.len() {
            // No server is always the first.
            let number = (run + turn) % systems.len();
            run_once(&systems[number], case, range, &mut measurements[number])?;
            step.check_signals()?;
        }
    }
    for (system, measurement) in systems.iter().zip(&mut measurements) {
        measurement.requests += system.store_requests()?;
    }
    step.advance()?;
    Ok(Timing { case, measurements })
}

/// Asks a new process once. It has an empty disk, and finds the objects of `writer` in a slow bucket.
pub(super) fn cold(binary: &Binary, writer: &System, case: &Case, range: &Range<u64>) -> Result<Measurement> {
    let store = SlowStore::start(&writer.folder.path().join(STORE))?;
    let system = System::start_larch(binary, &store.settings(), &[COLD_ROLES])?;
    let mut measurement = Measurement::new(binary.name);
    let before = store.requests();
    run_once(&system, case, range, &mut measurement)?;
    measurement.requests = (store.requests() - before) as f64;
    Ok(measurement)
}

pub(super) fn add_table(report: &mut Report, title: &str, note: &str, timings: &[Timing<'_>]) {
    let mut rows = Vec::new();
    for Timing { case, measurements } in timings {
        let mut row = vec![cell("query", &case.query.name)];
        let larch = &measurements[0];
        for one in measurements {
            row.push(number_cell(&format!("{} ms", one.system), one.median()));
        }
        for other in &measurements[1..] {
            let ratio = larch.median().zip(other.median()).map(|(larch, other)| larch / other);
            row.push(number_cell(&format!("{LARCH} / {}", other.system), ratio));
        }
        for one in measurements {
            let initial = &one.system[..1];
            row.push(number_cell(&format!("{initial} first ms"), one.millis[0]));
            row.push(number_cell(&format!("{initial} CPU ms"), quantile(one.cpu_millis.clone(), 0.5)));
            row.push(number_cell(&format!("{initial} peak MiB"), one.peak_mib));
        }
        row.push(number_cell("L requests", larch.requests / larch.millis.len() as f64));
        row.push(report.result_cell(measurements));
        rows.push(row);
    }
    let legend = "Columns with an initial belong to that server. Requests go to the object store, and are those of one run. \
                  Peak memory includes mapped files, through which VictoriaLogs reads its data.";
    report.add_table(title, &format!("{note} {legend}"), &rows);
    let servers = timings.first().map_or(0, |timing| timing.measurements.len());
    let rows: Vec<Cells> = (1..servers).map(|other| summary_row(timings, other)).collect();
    let note = format!(
        "Ratios of Larch's times to those of each other server, without `{}`. Slower queries take more than \
         {SLOWER_RATIO} times as long, and more than {SLOWER_MILLIS} ms longer.",
        OUTSIDE_MEAN.join("` and `")
    );
    report.add_table(&format!("{title}: summary"), &note, &rows);
}

/// Compares Larch with the server at the position `other`. `timings` is not empty.
pub(super) fn summary_row(timings: &[Timing<'_>], other: usize) -> Cells {
    let mut logarithms = Vec::new();
    let mut slower = Vec::new();
    let mut unanswered = Vec::new();
    let mut larch_total = 0.0_f64;
    let mut other_total = 0.0_f64;
    for Timing { case, measurements } in timings {
        let name = case.query.name.as_str();
        if OUTSIDE_MEAN.contains(&name) {
            continue;
        }
        let Some((larch, base)) = measurements[0].median().zip(measurements[other].median()) else {
            unanswered.push(name);
            continue;
        };
        logarithms.push((larch / base).ln());
        larch_total += larch;
        other_total += base;
        if larch > base * SLOWER_RATIO && larch > base + SLOWER_MILLIS {
            slower.push(format!("{name} ({:.2})", larch / base));
        }
    }
    let mean = (logarithms.iter().sum::<f64>() / logarithms.len() as f64).exp();
    vec![
        cell("server", timings[0].measurements[other].system),
        cell("queries", logarithms.len()),
        cell("geometric mean", format!("{mean:.3}")),
        number_cell("ratio of totals", larch_total / other_total),
        cell("slower", slower.join("; ")),
        cell("left out for a failure", unanswered.join("; ")),
    ]
}

/// Returns Larch's median for each query that it has answered.
pub(super) fn medians(subject: &str, timings: &[Timing<'_>]) -> Vec<Figure> {
    let mut figures = Vec::new();
    for Timing { case, measurements } in timings {
        let name = format!("{subject} ms: {}", case.query.name);
        figures.extend(measurements[0].median().map(|millis| Figure::new(name, millis)));
    }
    figures
}

/// Returns how much of all data Larch has read for each needle, by the statistics in its answers.
pub(super) fn needle_rows(larch: &System, dataset: &Dataset, timings: &[Timing<'_>]) -> Result<Vec<Cells>> {
    let needles: Vec<&Timing<'_>> = timings.iter().filter(|timing| timing.case.query.is_needle()).collect();
    if needles.is_empty() {
        return Ok(Vec::new());
    }
    // The plan of a query would count a chunk once for each piece that it overlaps.
    let start = dataset.range.start;
    let end = dataset.range.end;
    let all_streams = larch_client::percent_encode(r#"{service_name=~".+"}"#);
    let path = format!("/loki/api/v1/index/stats?query={all_streams}&start={start}&end={end}");
    let all_chunks = serde_json::from_str::<Value>(&larch.target.call("GET", &path)?)?["chunks"].as_f64();
    let mut rows = Vec::new();
    for Timing { case, measurements } in needles {
        // A query that has failed has no statistics.
        let answer: Value = serde_json::from_slice(&measurements[0].last_body).unwrap_or_default();
        let chunks = answer["data"]["stats"]["querier"]["store"]["totalChunksDownloaded"].as_f64();
        let examined = answer["data"]["stats"]["summary"]["totalLinesProcessed"].as_f64();
        rows.push(vec![
            cell("query", &case.query.name),
            cell("rows found", case.expected.newest.len()),
            number_cell("chunks read", chunks),
            number_cell("all chunks", all_chunks),
            number_cell("% of chunks", chunks.zip(all_chunks).map(|(read, all)| 100.0 * read / all)),
            number_cell("rows examined", examined),
            number_cell("% of rows", examined.map(|rows| 100.0 * rows / dataset.rows as f64)),
        ]);
    }
    Ok(rows)
}

fn run_once(system: &System, case: &Case, range: &Range<u64>, measurement: &mut Measurement) -> Result<()> {
    let meter = system.meter()?;
    let answer = system.target.ask(&case.query, range)?;
    measurement.cpu_millis.push(meter.cpu()?.as_secs_f64() * 1000.0);
    measurement.peak_mib = measurement.peak_mib.max(meter.peak_mib());
    measurement.millis.push(answer.millis);
    measurement.judge(system.target, case, &answer, &ALL_TIMES);
    Ok(())
}
