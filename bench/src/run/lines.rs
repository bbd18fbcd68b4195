//! `lines`: compares two Larch binaries on files of real lines.
//!
//! Each file gets new servers. Nothing computes the right results here, so the two binaries must give the same ones.

use std::path::Path;

use serde_json::Value;

use super::dataset::Workload;
use super::expected::quantile;
use super::options::DEFAULT_RUNS;
use super::progress::{Progress, Step};
use super::query::{Kind, Query, Selector};
use super::report::{Figure, Figures, Report};
use super::system::{BASELINE, Binary, LARCH, System};
use crate::Result;
use crate::bodies::{self, DAY_SECONDS, MIB, Program, START_SECONDS};

const ALL: Selector = Selector { text: r#"{env=~".+"}"#, label: "env", values: &[] };

/// Names and LogQL. Each JSON file of `collect-lines.sh` has one of the fields of the last query.
const QUERIES: [(&str, &str); 5] = [
    ("newest 1000", "$"),
    ("absent needle", r#"$ |= "zzqqxx-not-there""#),
    ("count a substring", r#"sum(count_over_time($ |= "error" [1h]))"#),
    ("count a regex", r#"sum(count_over_time($ |~ "[a-z]+[=:][0-9]{3}" [1h]))"#),
    (
        "json: by field",
        "sum by (status, verb, attr_ns, caller) (count_over_time($ | json | drop __error__ [1h]))",
    ),
];

pub(crate) fn compare_lines(larch: &str, baseline: &str, dir: &Path) -> Result<()> {
    let binaries =
        [(LARCH, larch), (BASELINE, baseline)].map(|(name, path)| Binary { name, path: path.to_owned() });
    let progress = Progress::new();
    let mut report = Report::default();
    progress.catch_signals()?;
    let mut totals = empty_columns();
    for program in bodies::read_programs(dir)? {
        let bytes: usize = program.lines.iter().map(Vec::len).sum();
        if bytes == 0 {
            continue;
        }
        let columns = measure(&binaries, &program, &progress.step(program.label.clone(), 1))?;
        let note = format!("{:.1} MiB in {} lines.", bytes as f64 / MIB, program.lines.len());
        report.add_ratios(&program.label, &note, &columns[0], &columns[1]);
        for (total, column) in totals.iter_mut().zip(columns) {
            for figure in column.values {
                match total.values.iter_mut().find(|sum| sum.name == figure.name) {
                    Some(sum) => sum.value += figure.value,
                    None => total.values.push(figure),
                }
            }
        }
    }
    report.add_ratios("all files", "Sums of the tables above.", &totals[0], &totals[1]);
    Ok(())
}

fn empty_columns() -> [Figures; 2] {
    [LARCH, BASELINE].map(|name| Figures { name: name.to_owned(), values: Vec::new() })
}

fn measure(binaries: &[Binary; 2], program: &Program, step: &Step<'_>) -> Result<[Figures; 2]> {
    let pushes = bodies::encode(std::slice::from_ref(program), f64::INFINITY)?;
    let mut systems = Vec::new();
    let mut columns = empty_columns();
    for (binary, column) in binaries.iter().zip(&mut columns) {
        let system = System::start(binary)?;
        let meter = system.meter()?;
        for body in &pushes {
            system.target.push(Workload::Dense, body)?;
        }
        system.flush()?;
        system.settle(step)?;
        column.values.push(Figure::new("pushes, CPU ms", meter.cpu()?.as_secs_f64() * 1000.0));
        column.values.push(Figure::new("stored KiB", system.stored_bytes()? / 1024.0));
        systems.push(system);
    }
    for (name, logql) in QUERIES {
        if name.starts_with("json") && !program.label.starts_with("app") {
            continue;
        }
        // The kind sets only the endpoint and the limit, which metric queries ignore.
        let query = Query::new(name, Kind::Logs(1000), ALL, logql, "");
        let mut millis = [Vec::new(), Vec::new()];
        let mut results = [Vec::new(), Vec::new()];
        for _ in 0..DEFAULT_RUNS {
            for (number, system) in systems.iter().enumerate() {
                let answer = system.target.ask(&query, &(START_SECONDS..START_SECONDS + DAY_SECONDS))?;
                millis[number].push(answer.millis);
                results[number] = sorted_result(answer.success()?)?;
                step.check_signals()?;
            }
        }
        if results[0] != results[1] {
            return Err(format!("the binaries disagree on `{}` for {}", query.logql, program.label).into());
        }
        for (column, millis) in columns.iter_mut().zip(millis) {
            column.values.push(Figure::new(format!("ms: {name}"), quantile(millis, 0.5)));
        }
    }
    Ok(columns)
}

/// Returns each stream or series of an answer as text.
fn sorted_result(body: &[u8]) -> Result<Vec<String>> {
    let answer: Value = serde_json::from_slice(body)?;
    let items = answer["data"]["result"].as_array().ok_or("an answer has no result")?;
    let mut texts: Vec<String> = items.iter().map(Value::to_string).collect();
    texts.sort();
    Ok(texts)
}
