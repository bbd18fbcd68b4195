//! The command line: reads, writes and moves logs, manages rules, and checks or repairs stored data.
//!
//! It talks to servers only through their public API. Results go to stdout, and everything else to stderr.

mod access;
mod analyze;
mod cli;
mod cluster;
mod complete;
mod connect;
mod consent;
mod delete;
mod export;
mod failure;
mod habits;
mod import;
mod ingest_rules;
mod input;
mod kubernetes;
mod manuals;
mod mcp;
mod process;
mod push;
mod read;
mod record;
mod report;
mod rows;
mod rules;
mod sql;
mod storage;
mod syntax;
mod terminal;
mod times;
mod usage;

use std::process::ExitCode;

use failure::Failure;

/// The `main` function of the `larchctl` binary.
pub fn main() -> ExitCode {
    let Err(failure) = cli::run() else { return ExitCode::SUCCESS };
    match &failure {
        Failure::Problems(report) if report.is_empty() => {}
        // The exit code says it too.
        Failure::Problems(report) => drop(terminal::print(report)),
        Failure::BrokenPipe | Failure::Interrupted => {}
        _ => terminal::note(format_args!("larchctl: {failure}")),
    }
    ExitCode::from(failure.exit_code())
}
