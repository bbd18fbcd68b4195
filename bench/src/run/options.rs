//! The flags of `run` and `generate`.

use std::path::{Path, PathBuf};

use clap::ValueEnum;
use clap::builder::RangedU64ValueParser;

use super::dataset::{Recipe, Workload};
use super::system::{BASELINE, Binary, LARCH, PEER, build_larch};
use crate::Result;

/// The median of five runs ignores the first one, which fills the caches, and one more outlier.
pub(super) const DEFAULT_RUNS: usize = 5;

#[derive(clap::Args)]
pub(crate) struct Flags {
    #[command(flatten)]
    recipes: RecipeFlags,
    /// The server to measure; by default, it builds the release binary
    #[arg(long, value_name = "BINARY")]
    larch: Option<String>,
    /// Another larch, which answers in turns with it
    #[arg(long, value_name = "BINARY")]
    baseline: Option<String>,
    /// A peer, which answers in turns with it
    #[arg(long, value_name = "BINARY")]
    victorialogs: Option<String>,
    /// Runs of each query
    #[arg(long, value_name = "N", default_value_t = DEFAULT_RUNS)]
    #[arg(value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    runs: usize,
    /// Only the queries with one of these texts in their names
    #[arg(long, value_name = "TEXT|TEXT")]
    only: Option<String>,
    /// Only these phases, separated by commas; sql, browser, burst and dashboard use only the workload fleet
    #[arg(long, value_delimiter = ',')]
    phases: Vec<Phase>,
    /// For the tables and the plot; target/bench by default
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

#[derive(clap::Args)]
pub(crate) struct RecipeFlags {
    /// The size of each workload; 1GB stands for 1000 MiB. `run --size 1GB,10GB` shows how the figures grow
    #[arg(long = "size", value_name = "SIZE", default_value = "1GB", value_delimiter = ',', value_parser = parse_size)]
    sizes: Vec<usize>,
    /// Determines all rows
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Only this workload
    #[arg(long)]
    workload: Option<Workload>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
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
    pub(super) fn new(flags: Flags) -> Result<Self> {
        // DataFusion takes many minutes to compile, so a run has to ask for it.
        let has_sql = flags.phases.contains(&Phase::Sql);
        let larch = flags.larch.map_or_else(|| build_larch(has_sql), Ok)?;
        let mut binaries = vec![Binary { name: LARCH, path: larch }];
        binaries.extend(flags.baseline.map(|path| Binary { name: BASELINE, path }));
        binaries.extend(flags.victorialogs.map(|path| Binary { name: PEER, path }));
        let default_out = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("target/bench");
        Ok(Self {
            recipes: flags.recipes.recipes(),
            binaries,
            runs: flags.runs,
            only: flags.only.unwrap_or_default(),
            phases: if flags.phases.is_empty() { Phase::value_variants().to_vec() } else { flags.phases },
            out: flags.out.unwrap_or(default_out),
        })
    }

    pub(super) fn has_query(&self, name: &str) -> bool {
        self.only.split('|').any(|part| name.contains(part))
    }
}

impl RecipeFlags {
    /// Returns each size of both workloads, unless a flag names one workload.
    pub(super) fn recipes(&self) -> Vec<Recipe> {
        let workloads = self.workload.map_or(Workload::value_variants().to_vec(), |workload| vec![workload]);
        let mut recipes = Vec::new();
        for workload in workloads {
            for bytes in &self.sizes {
                recipes.push(Recipe { workload, seed: self.seed, bytes: *bytes });
            }
        }
        recipes
    }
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
