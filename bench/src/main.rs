//! The benchmark: starts a `larch` binary, pushes lines to it and times its answers.

#![allow(clippy::print_stdout, reason = "it prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "it measures another process with the real clock")]

mod bodies;
mod queries;
mod server;

use std::path::Path;
use std::thread::{scope, sleep};
use std::time::Duration;

use queries::{QUERIES, Timings};
use server::Server;

const USAGE: &str = "usage: larch-bench COMMAND

  pack DIR BODIES [MIB]                 turns the files of collect-lines.sh into pushes, with at most MIB of lines
  stored LARCH BODIES RATE [FLAG...]    pushes RATE bodies a second (0: at full speed), flushes, and times the queries
  fresh LARCH BODIES RATE [FLAG...]     times the queries once after half of the bodies, while the last seventh is pushed
                                        at RATE, after that, and after a flush; BODIES must have less than 64 MiB";

/// Runs of each query.
const RUNS: usize = 15;

/// Bodies a second that fill a server without causing a flush: about 11 MiB.
const FILL_RATE: u32 = 15;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match *arguments.iter().map(String::as_str).collect::<Vec<_>>() {
        ["pack", dir, file] => bodies::pack(Path::new(dir), file, f64::INFINITY),
        ["pack", dir, file, mib] => bodies::pack(Path::new(dir), file, mib.parse()?),
        ["stored", larch, file, rate, ref flags @ ..] => {
            stored(&Server::start(larch, flags)?, &bodies::read(file)?, rate.parse()?)
        }
        ["fresh", larch, file, rate, ref flags @ ..] => {
            fresh(&Server::start(larch, flags)?, &bodies::read(file)?, rate.parse()?)
        }
        _ => {
            println!("{USAGE}");
            Err("unknown command".into())
        }
    }
}

fn stored(server: &Server, bodies: &[Vec<u8>], rate: u32) -> Result<()> {
    let longest = server::push(server.address(), bodies, rate)?;
    server.flush()?;
    println!("{}, longest push {longest:.0?}", server.cost()?);
    let timings = Timings::measure(server.address(), |runs| runs < RUNS)?;
    for (number, query) in QUERIES.iter().enumerate() {
        println!("| {} | {:.1} |", query.name, timings.median_millis(number));
    }
    Ok(())
}

fn fresh(server: &Server, bodies: &[Vec<u8>], rate: u32) -> Result<()> {
    let (address, (first, last)) = (server.address(), bodies.split_at(bodies.len() * 6 / 7));
    let (unqueried, queried) = first.split_at(bodies.len() / 2);
    server::push(address, unqueried, FILL_RATE)?;
    // Nobody has queried the tenant so far, so its rows are not sealed yet.
    let cold = Timings::measure(address, |runs| runs == 0)?;
    server::push(address, queried, FILL_RATE)?;
    let during = scope(|scope| {
        let pushes = scope.spawn(|| server::push(address, last, rate));
        let timings = Timings::measure(address, |runs| runs == 0 || !pushes.is_finished());
        pushes.join().map_err(|_| "a client panicked")?.and(timings)
    })?;
    let after = Timings::measure(address, |runs| runs < RUNS)?;
    if server.metric("larch_ingester_flushes_total")? > 0.0 {
        return Err("the server has flushed some rows; use fewer bodies".into());
    }
    println!("rows take {:.1} MiB of memory", server.metric("larch_ingester_memory_bytes")? / bodies::MIB);
    server.flush()?;
    // Lets the disk finish its writes.
    sleep(Duration::from_secs(1));
    let flushed = Timings::measure(address, |runs| runs < RUNS)?;
    println!("| median in ms | first round | during pushes | after them | after a flush |");
    for (number, query) in QUERIES.iter().enumerate() {
        if after.results[number] != flushed.results[number] {
            return Err(format!("the flush has changed the result of `{}`", query.name).into());
        }
        let [cold, during, after, flushed] =
            [&cold, &during, &after, &flushed].map(|timings| timings.median_millis(number));
        println!("| {} | {cold:.1} | {during:.1} | {after:.1} | {flushed:.1} |", query.name);
    }
    Ok(())
}
