//! Benchmarks and load generators. They measure a `larch` binary from outside, through its public API.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "it measures another process with the real clock")]

mod agent;
mod bodies;
mod flags;
mod inputs;
mod load_push;
mod merge;
mod rules;
mod run;
mod server;
mod tenants;
mod usage;

use std::path::Path;
use std::process::ExitCode;

const USAGE: &str = "usage: larch-bench COMMAND

  run                                   generates logs, pushes them, times queries and checks their results
    --size SIZE                                 of each workload; 1GB by default, which stands for 1000 MiB
    --size SIZE,SIZE                            runs both sizes, and shows how the figures grow
    --seed N --workload fleet|dense             1 and both workloads by default
    --larch BINARY                              by default, it builds the release binary
    --victorialogs BINARY --baseline BINARY     a peer and another larch, which answer in turns with it
    --runs N --only 'TEXT|TEXT'                 runs of each query (5), and parts of the names of queries
    --phases fresh,stored,merged,cold,sql,browser,burst,dashboard
                                                all by default; the last four use only the workload fleet
    --out DIR                                   for the tables and the plot; target/bench by default

These write BODIES, a file of pushes:

  generate --workload fleet|dense [--size SIZE] [--seed N] BODIES
  pack DIR BODIES [MIB]                 turns the files of collect-lines.sh into pushes, with at most MIB of lines

These start LARCH, the path of a release binary:

  inputs LARCH [--records N] [--runs N] [--only inputs|rules]
                                        compares the CPU for the same records (1000000) through each input, and with rules
  lines LARCH BASELINE DIR              compares size, CPU of pushes and queries of two binaries on each file of collect-lines.sh
  merge LARCH BODIES DIR                stores the bodies as 300 segments in DIR/before, and measures their merge in DIR/after
  rules LARCH                           measures 10,000 rules in 100 tenants

This starts AGENT, the path of a release binary of larch-agent, on one core:
  agent AGENT                           measures the peak rate for 100 pods, and CPU and memory at 10,000 lines per second
    --lines N --seconds N                       the backlog (4000000), and the time at the steady rate (30)
    --vlagent BINARY                            a peer

These load a running server:

  load-push                             pushes from many clients and shows latencies
    --address HOST:PORT --clients N --streams N --pushes N --bytes N --tenant NAME
  tenants                               pushes and queries many tenants or streams, and shows the resource usage
    --address HOST:PORT --pid PID --data DIR    the server and its object directory
    --tenants N --lines N --rounds N            number of tenants, rows per tenant and hour, hours
    --streams N                                 instead, one tenant with this many streams
    --query-since SECOND                        only queries the rows of an earlier run";

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match dispatch(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn dispatch(arguments: &[&str]) -> Result<()> {
    match *arguments {
        ["run", ref flags @ ..] => run::run(flags),
        ["agent", binary, ref flags @ ..] => agent::run(binary, flags),
        ["generate", ref flags @ .., file] => run::generate(flags, file),
        ["pack", dir, file] => bodies::pack(Path::new(dir), file, f64::INFINITY),
        ["pack", dir, file, mib] => bodies::pack(Path::new(dir), file, mib.parse()?),
        ["inputs", larch, ref flags @ ..] => inputs::run(larch, flags),
        ["lines", larch, baseline, dir] => run::compare_lines(larch, baseline, Path::new(dir)),
        ["merge", larch, file, dir] => merge::run(larch, file, Path::new(dir)),
        ["rules", larch] => rules::run(larch),
        ["load-push", ref flags @ ..] => load_push::run(&load_push::parse(flags)?),
        ["tenants", ref flags @ ..] => tenants::run(&tenants::parse(flags)?),
        _ => {
            println!("{USAGE}");
            Err("unknown command".into())
        }
    }
}
