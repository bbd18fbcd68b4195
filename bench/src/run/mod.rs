//! `run` and `generate`: the benchmark of pushes and queries.
//!
//! It generates rows from a seed, computes the right result of each query from them, and compares Larch's answers with it.
//! Of the answers of VictoriaLogs, it compares only the totals.
//! All servers get the same pushes from the same client, and answer in turns.

mod check;
mod concurrent;
mod dataset;
mod dense;
mod expected;
mod fleet;
mod ingest;
mod measurement;
mod meter;
mod options;
mod phases;
mod plot;
mod progress;
mod queries;
mod query;
mod random;
mod report;
mod row;
mod single;
mod slow_store;
mod system;
mod target;
#[cfg(test)]
mod tests;

use std::fs::{self, File};

use dataset::Dataset;
use options::{Options, take_recipes};
use phases::Benchmark;
use progress::Progress;
use report::Report;

use crate::Result;
use crate::flags::Flags;

pub(crate) fn run(arguments: &[&str]) -> Result<()> {
    let options = Options::parse(arguments)?;
    fs::create_dir_all(&options.out).map_err(|error| format!("make {}: {error}", options.out.display()))?;
    let progress = Progress::new();
    progress.catch_signals()?;
    let mut report = Report::new(describe_setup(&options)?);
    for recipe in &options.recipes {
        Benchmark { options: &options, recipe: *recipe, progress: &progress }.run(&mut report)?;
    }
    report.save(&options.out)?;
    match report.wrong_results {
        0 => Ok(()),
        count => Err(format!("{count} results are wrong").into()),
    }
}

pub(crate) fn generate(arguments: &[&str], path: &str) -> Result<()> {
    let mut flags = Flags::parse(arguments)?;
    let recipes = take_recipes(&mut flags)?;
    flags.finish()?;
    let [recipe] = recipes[..] else { return Err("`--workload` is missing".into()) };
    let file = File::create(path).map_err(|error| format!("create {path}: {error}"))?;
    let dataset = Dataset::generate(recipe, recipe.bytes, file, &Progress::new())?;
    println!("{} pushes with {} rows and {} bytes", dataset.pushes.len(), dataset.rows, dataset.bytes);
    for case in dataset.cases.iter().filter(|case| case.query.is_needle()) {
        println!("{}", case.query.logql);
    }
    Ok(())
}

fn describe_setup(options: &Options) -> Result<Vec<String>> {
    let mut versions = Vec::new();
    for binary in &options.binaries {
        versions.push(binary.version()?);
    }
    let (cpus, memory) = (fs::read_to_string("/proc/cpuinfo")?, fs::read_to_string("/proc/meminfo")?);
    let model = value_of(&cpus, "model name").unwrap_or(std::env::consts::ARCH);
    let kib: u64 = value_of(&memory, "MemTotal").unwrap_or_default().trim_end_matches(" kB").parse()?;
    let (cores, recipe) = (std::thread::available_parallelism()?, options.recipes[0]);
    Ok(vec![
        versions.join(" · "),
        format!("{cores} cores ({model}) and {} GiB, shared with the client", kib.div_ceil(1 << 20)),
        format!(
            "larch-bench run --size {}MB --seed {} --runs {}",
            recipe.bytes >> 20,
            recipe.seed,
            options.runs
        ),
    ])
}

/// Finds a line such as `MemTotal: 8 kB`.
fn value_of<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    Some(text.lines().find_map(|line| line.strip_prefix(name))?.split_once(':')?.1.trim())
}
