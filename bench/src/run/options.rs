//! The flags of `run` and `generate`.

use std::path::{Path, PathBuf};

use super::dataset::{Recipe, Workload};
use super::system::{BASELINE, Binary, LARCH, PEER, build_larch};
use crate::Result;
use crate::flags::Flags;

const PHASES: [(&str, Phase); 8] = [
    ("fresh", Phase::Fresh),
    ("stored", Phase::Stored),
    ("sql", Phase::Sql),
    ("merged", Phase::Merged),
    ("browser", Phase::Browser),
    ("burst", Phase::Burst),
    ("dashboard", Phase::Dashboard),
    ("cold", Phase::Cold),
];

/// The median of five runs ignores the first one, which fills the caches, and one more outlier.
pub(super) const DEFAULT_RUNS: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Fresh,
    Stored,
    Sql,
    Merged,
    Browser,
    Burst,
    Dashboard,
    Cold,
}

impl Phase {
    pub(super) fn uses(self, workload: Workload) -> bool {
        workload == Workload::Fleet || matches!(self, Self::Fresh | Self::Stored | Self::Merged | Self::Cold)
    }
}

pub(super) struct Options {
    pub(super) recipes: Vec<Recipe>,
    /// Larch comes first.
    pub(super) binaries: Vec<Binary>,
    pub(super) runs: usize,
    /// Parts of the names of the queries to run, separated by `|`.
    pub(super) only: String,
    pub(super) phases: Vec<Phase>,
    pub(super) out: PathBuf,
}

impl Options {
    /// Builds Larch, unless a flag names its binary.
    pub(super) fn parse(arguments: &[&str]) -> Result<Self> {
        let mut flags = Flags::parse(arguments)?;
        let recipes = take_recipes(&mut flags)?;
        let runs = flags.take::<usize>("--runs")?.unwrap_or(DEFAULT_RUNS).max(1);
        let only = flags.take::<String>("--only")?.unwrap_or_default();
        let names = flags.take::<String>("--phases")?;
        let phases = match &names {
            Some(names) => names.split(',').map(parse_phase).collect::<Result<Vec<_>>>()?,
            None => PHASES.map(|(_, phase)| phase).to_vec(),
        };
        let default_out = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("target/bench");
        let out = flags.take::<PathBuf>("--out")?.unwrap_or(default_out);
        let larch = flags.take::<String>("--larch")?;
        let mut binaries = Vec::new();
        for (name, flag) in [(BASELINE, "--baseline"), (PEER, "--victorialogs")] {
            binaries.extend(flags.take::<String>(flag)?.map(|path| Binary { name, path }));
        }
        flags.finish()?;
        // DataFusion takes many minutes to compile, so a run has to ask for it.
        let has_sql = names.is_some() && phases.contains(&Phase::Sql);
        binaries.insert(0, Binary { name: LARCH, path: larch.map_or_else(|| build_larch(has_sql), Ok)? });
        Ok(Self { recipes, binaries, runs, only, phases, out })
    }

    pub(super) fn has_query(&self, name: &str) -> bool {
        self.only.split('|').any(|part| name.contains(part))
    }
}

/// Returns each size of both workloads, unless a flag names one workload.
pub(super) fn take_recipes(flags: &mut Flags<'_>) -> Result<Vec<Recipe>> {
    let sizes = flags.take::<String>("--size")?.unwrap_or_else(|| "1GB".to_owned());
    let seed = flags.take::<u64>("--seed")?.unwrap_or(1);
    let workloads = match flags.take::<Workload>("--workload")? {
        Some(workload) => vec![workload],
        None => vec![Workload::Fleet, Workload::Dense],
    };
    let mut recipes = Vec::new();
    for workload in workloads {
        for size in sizes.split(',') {
            recipes.push(Recipe { workload, seed, bytes: parse_size(size)? });
        }
    }
    Ok(recipes)
}

/// `1MB` is one MiB, and `1GB` is 1000 of them.
fn parse_size(text: &str) -> Result<usize> {
    for (unit, mib) in [("MB", 1_usize), ("GB", 1000)] {
        if let Some(Ok(count @ 1..)) = text.strip_suffix(unit).map(str::parse::<u16>) {
            return Ok((usize::from(count) * mib) << 20);
        }
    }
    Err(format!("`{text}` is not a size such as 200MB or 4GB").into())
}

fn parse_phase(name: &str) -> Result<Phase> {
    match PHASES.iter().find(|(own, _)| *own == name) {
        Some((_, phase)) => Ok(*phase),
        None => {
            Err(format!("`{name}` is not one of the phases {}", PHASES.map(|(name, _)| name).join(","))
                .into())
        }
    }
}
