//! Benchmarks and load generators. They measure a `larch` binary from outside, through its public API.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "it measures another process with the real clock")]

mod bodies;
mod flags;
mod load_push;
mod merge;
mod push_and_query;
mod queries;
mod rules;
mod server;
mod tenants;
mod usage;

use std::path::Path;
use std::process::ExitCode;

use push_and_query::{Server, fresh, stored};

const USAGE: &str = "usage: larch-bench COMMAND

  pack DIR BODIES [MIB]                 turns the files of collect-lines.sh into pushes, with at most MIB of lines

These start LARCH, the path of a release binary:

  stored LARCH BODIES RATE [FLAG...]    pushes RATE bodies a second (0: at full speed), flushes, and times the queries
  fresh LARCH BODIES RATE [FLAG...]     times the queries once after half of the bodies, while the last seventh is pushed
                                        at RATE, after that, and after a flush; BODIES must have less than 64 MiB
  merge LARCH BODIES DIR                stores the bodies as 300 segments in DIR/before, and measures their merge in DIR/after
  rules LARCH                           measures 10,000 rules in 100 tenants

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
    match run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &[&str]) -> Result<()> {
    match *arguments {
        ["pack", dir, file] => bodies::pack(Path::new(dir), file, f64::INFINITY),
        ["pack", dir, file, mib] => bodies::pack(Path::new(dir), file, mib.parse()?),
        ["stored", larch, file, rate, ref flags @ ..] => {
            stored(&Server::start(larch, flags)?, &bodies::read(file)?, rate.parse()?)
        }
        ["fresh", larch, file, rate, ref flags @ ..] => {
            fresh(&Server::start(larch, flags)?, &bodies::read(file)?, rate.parse()?)
        }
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
