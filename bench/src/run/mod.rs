//! `run` and `generate`: the benchmark of pushes and queries.
//!
//! It generates rows from a seed, computes the right result of each query from them, and compares Larch's answers with it.
//! Of the answers of VictoriaLogs, it compares only the totals.
//! All servers get the same pushes from the same client, and answer in turns.

mod browser;
mod check;
mod concurrent;
mod dataset;
mod dense;
mod expected;
mod fleet;
mod ingest;
mod lines;
mod measurement;
mod merged;
mod meter;
mod options;
mod phases;
mod plot;
mod progress;
mod queries;
mod query;
pub(crate) mod random;
mod report;
mod row;
mod single;
mod slow_store;
mod sql;
mod system;
mod target;
#[cfg(test)]
mod tests;

use std::fs::{self, File};

use dataset::Dataset;
pub(crate) use lines::compare_lines;
use options::Options;
pub(crate) use options::{Flags, RecipeFlags};
use phases::Benchmark;
use progress::Progress;
use report::{Figures, Report};

use crate::Result;

pub(crate) fn run(flags: Flags) -> Result<()> {
    let options = Options::new(flags)?;
    fs::create_dir_all(&options.out).map_err(|error| format!("make {}: {error}", options.out.display()))?;
    let progress = Progress::new();
    progress.catch_signals()?;
    let mut report = Report::new(describe_setup(&options)?);
    for sizes in options.recipes.chunk_by(|one, other| one.workload == other.workload) {
        let mut columns = Vec::new();
        for recipe in sizes {
            let figures =
                Benchmark { options: &options, recipe: *recipe, progress: &progress }.run(&mut report)?;
            columns.push(Figures { name: size_name(recipe.bytes), values: figures });
        }
        for later in &columns[1..] {
            let title = format!("{}: {} against {}", sizes[0].workload.name(), later.name, columns[0].name);
            report.add_ratios(
                &title,
                "Larch only. The larger workload covers the same time.",
                later,
                &columns[0],
            );
        }
    }
    report.save(&options.out)?;
    match report.wrong_results {
        0 => Ok(()),
        count => Err(format!("{count} results are wrong").into()),
    }
}

pub(crate) fn generate(flags: &RecipeFlags, path: &str) -> Result<()> {
    let [recipe] = flags.recipes()[..] else { return Err("name one `--workload` and one `--size`".into()) };
    let file = File::create(path).map_err(|error| format!("create {path}: {error}"))?;
    let dataset = Dataset::generate(recipe, recipe.bytes, &|_| true, file, &Progress::new())?;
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
    let cpus = fs::read_to_string("/proc/cpuinfo")?;
    let memory = fs::read_to_string("/proc/meminfo")?;
    let model = value_of(&cpus, "model name").unwrap_or(std::env::consts::ARCH);
    let kib: u64 = value_of(&memory, "MemTotal").unwrap_or_default().trim_end_matches(" kB").parse()?;
    let cores = std::thread::available_parallelism()?;
    let recipe = options.recipes[0];
    let mut sizes = Vec::new();
    for other in options.recipes.iter().filter(|other| other.workload == recipe.workload) {
        sizes.push(size_name(other.bytes));
    }
    Ok(vec![
        versions.join(" · "),
        format!("{cores} cores ({model}) and {} GiB, shared with the client", kib.div_ceil(1 << 20)),
        format!("larch-bench run --size {} --seed {} --runs {}", sizes.join(","), recipe.seed, options.runs),
    ])
}

fn size_name(bytes: usize) -> String {
    format!("{}MB", bytes >> 20)
}

/// Finds a line such as `MemTotal: 8 kB`.
fn value_of<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    Some(text.lines().find_map(|line| line.strip_prefix(name))?.split_once(':')?.1.trim())
}
