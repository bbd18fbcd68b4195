//! Times many queries at once: Drilldown's burst, and a dashboard while pushes go on.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::check::ALL_TIMES;
use super::dataset::{Case, Dataset, Recipe};
use super::expected::quantile;
use super::measurement::Measurement;
use super::progress::Progress;
use super::queries::PANELS;
use super::report::{Cells, Report, cell, number_cell};
use super::row::HOUR_SECONDS;
use super::system::System;
use super::target::{Answer, in_parallel};
use crate::Result;

/// Grafana's shortest interval between refreshes, and its default range.
const REFRESH: Duration = Duration::from_secs(5);
const RANGE_SECONDS: u64 = 6 * HOUR_SECONDS;

const VIEWERS: usize = 20;
const REFRESHES: u32 = 3;

/// 2 MiB a second, for as long as the viewers refresh.
const PUSH_INTERVAL: Duration = Duration::from_millis(250);
const PUSHES: usize = 60;

/// The work of one thread during the dashboard.
#[derive(Default)]
struct Activity<'a> {
    answers: Vec<(&'a Case, Answer)>,
    push_millis: Vec<f64>,
}

pub(super) fn burst(
    systems: &[System],
    dataset: &Dataset,
    runs: usize,
    progress: &Progress,
    report: &mut Report,
) -> Result<()> {
    let step = progress.step("burst".to_owned(), runs * systems.len());
    let mut measurements: Vec<Measurement> =
        systems.iter().map(|system| Measurement::new(system.name)).collect();
    for _ in 0..runs {
        for (system, measurement) in systems.iter().zip(&mut measurements) {
            let target = system.target;
            let meter = system.meter()?;
            let start = Instant::now();
            let answers = in_parallel(dataset.burst.len(), |number| {
                target.ask(&dataset.burst[number].query, &dataset.range)
            })?;
            measurement.millis.push(start.elapsed().as_secs_f64() * 1000.0);
            measurement.cpu_millis.push(meter.cpu()?.as_secs_f64() * 1000.0);
            measurement.peak_mib = measurement.peak_mib.max(meter.peak_mib());
            for (case, answer) in dataset.burst.iter().zip(&answers) {
                measurement.judge(target, case, answer, &ALL_TIMES);
            }
            step.advance()?;
        }
    }
    drop(step);
    let mut rows = Vec::new();
    for one in &measurements {
        rows.push(vec![
            cell("server", one.system),
            number_cell("ms until the last answer", one.median()),
            number_cell("CPU ms", quantile(one.cpu_millis.clone(), 0.5)),
            number_cell("peak MiB", one.peak_mib),
            report.result_cell(std::slice::from_ref(one)),
        ]);
    }
    let note = format!(
        "{} queries at once, one for each field of the largest service that has few values. Medians of {runs} runs.",
        dataset.burst.len()
    );
    report.add_table("fleet: Drilldown's burst", &note, &rows);
    Ok(())
}

/// The new rows follow the end of the dataset, so other queries keep their results.
pub(super) fn dashboard(
    systems: &[System],
    recipe: Recipe,
    dataset: &Dataset,
    progress: &Progress,
    report: &mut Report,
) -> Result<()> {
    let mut pushes = Vec::new();
    for number in 0..PUSHES {
        pushes.push(recipe.later_push(number, PUSH_INTERVAL.as_nanos() as u64)?);
    }
    let mut rows = Vec::new();
    for system in systems {
        rows.push(refresh_panels(system, recipe, dataset, &pushes, progress, report)?);
    }
    let note = format!(
        "{VIEWERS} clients refresh {} panels over six hours every {REFRESH:?}, while 2 MiB a second arrive. The panels \
         include the new rows; Larch's samples before those are checked.",
        PANELS.len()
    );
    report.add_table("fleet: a dashboard during pushes", &note, &rows);
    Ok(())
}

fn refresh_panels(
    system: &System,
    recipe: Recipe,
    dataset: &Dataset,
    pushes: &[Vec<u8>],
    progress: &Progress,
    report: &mut Report,
) -> Result<Cells> {
    let step = progress.step(format!("dashboard of {}", system.name), VIEWERS * REFRESHES as usize + PUSHES);
    let panels: Vec<&Case> =
        dataset.cases.iter().filter(|case| PANELS.contains(&case.query.name.as_str())).collect();
    let target = system.target;
    let end = dataset.range.end;
    let range = end - RANGE_SECONDS..end + HOUR_SECONDS;
    let meter = system.meter()?;
    let start = Instant::now();
    let wait_until = |due: Duration| sleep(due.saturating_sub(start.elapsed()));
    let activities: Vec<Activity<'_>> = in_parallel(VIEWERS + 1, |number| {
        let mut activity = Activity::default();
        if number == VIEWERS {
            for (push, body) in pushes.iter().enumerate() {
                wait_until(PUSH_INTERVAL * push as u32);
                activity.push_millis.push(target.push(recipe.workload, body)?);
                step.advance()?;
            }
            return Ok(activity);
        }
        for refresh in 0..REFRESHES {
            wait_until(REFRESH * refresh + REFRESH * number as u32 / VIEWERS as u32);
            let answers = in_parallel(panels.len(), |panel| target.ask(&panels[panel].query, &range))?;
            activity.answers.extend(panels.iter().copied().zip(answers));
            step.advance()?;
        }
        Ok(activity)
    })?;
    let cpu = meter.cpu()?;
    let peak_mib = meter.peak_mib();
    system.flush()?;
    system.settle(&step)?;
    let mut measurement = Measurement::new(system.name);
    let mut push_millis = Vec::new();
    for activity in activities {
        push_millis.extend(activity.push_millis);
        for (case, answer) in activity.answers {
            measurement.millis.push(answer.millis);
            measurement.judge(target, case, &answer, &(range.start * 1000..=end * 1000));
        }
    }
    Ok(vec![
        cell("server", system.name),
        number_cell("panel p50 ms", quantile(measurement.millis.clone(), 0.5)),
        number_cell("panel p99 ms", quantile(measurement.millis.clone(), 0.99)),
        number_cell("push p50 ms", quantile(push_millis.clone(), 0.5)),
        number_cell("push p99 ms", quantile(push_millis, 0.99)),
        number_cell("CPU s", cpu.as_secs_f64()),
        number_cell("peak MiB", peak_mib),
        report.result_cell(&[measurement]),
    ])
}
