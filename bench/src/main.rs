//! Benchmarks and load generators. They measure a `larch` binary from outside, through its public API.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "it measures another process with the real clock")]

mod agent;
mod bodies;
mod inputs;
mod load_push;
mod merge;
mod rules;
mod run;
mod server;
mod tenants;
mod usage;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

/// Benchmarks and load generators of Larch.
#[derive(Parser)]
#[command(name = "larch-bench")]
enum Command {
    /// Generate logs, push them, time queries and check their results
    Run(run::Flags),
    /// Write the pushes of one workload and one size to BODIES
    Generate {
        #[command(flatten)]
        recipes: run::RecipeFlags,
        /// The file to write
        bodies: String,
    },
    /// Turn the files of collect-lines.sh into pushes
    Pack {
        /// The output of collect-lines.sh
        dir: PathBuf,
        /// The file to write
        bodies: String,
        /// At most this many MiB of lines
        mib: Option<f64>,
    },
    /// Compare the CPU for the same records through each input, and with rules
    Inputs(inputs::Options),
    /// Compare size, CPU of pushes and queries of two binaries on each file of collect-lines.sh
    Lines {
        /// A release binary of larch
        larch: String,
        /// Another one to compare it with
        baseline: String,
        /// The output of collect-lines.sh
        dir: PathBuf,
    },
    /// Store pushes as 300 segments, and measure their merge
    Merge {
        /// A release binary of larch
        larch: String,
        /// The output of generate or pack
        bodies: String,
        /// A new directory, for the segments in DIR/before and DIR/after
        dir: PathBuf,
    },
    /// Measure 10,000 rules in 100 tenants
    Rules {
        /// A release binary of larch
        larch: String,
    },
    /// Measure larch-agent on one core: the peak rate for 100 pods, and CPU and memory at 10,000 lines per second
    Agent(agent::Options),
    /// Push to a running server from many clients, and show latencies
    LoadPush(load_push::Options),
    /// Push and query many tenants or streams of a running server, and show its resource usage
    Tenants(tenants::Options),
}

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> ExitCode {
    match dispatch(Command::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn dispatch(command: Command) -> Result<()> {
    match command {
        Command::Run(flags) => run::run(flags),
        Command::Generate { recipes, bodies } => run::generate(&recipes, &bodies),
        Command::Pack { dir, bodies, mib } => bodies::pack(&dir, &bodies, mib.unwrap_or(f64::INFINITY)),
        Command::Inputs(options) => inputs::run(&options),
        Command::Lines { larch, baseline, dir } => run::compare_lines(&larch, &baseline, &dir),
        Command::Merge { larch, bodies, dir } => merge::run(&larch, &bodies, &dir),
        Command::Rules { larch } => rules::run(&larch),
        Command::Agent(options) => agent::run(&options),
        Command::LoadPush(options) => load_push::run(&options),
        Command::Tenants(options) => tenants::run(&options),
    }
}
