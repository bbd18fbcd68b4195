//! The command line.
#![expect(clippy::print_stderr, reason = "errors of the command line come before the log exists")]

mod flags;
mod serve;

use std::io::Write;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use larch_config::Environment;
use larch_runtime::{Env, Scope};
use larch_telemetry::{LogOptions, Options, Registry, Spec, install, register_process_metrics};

use self::flags::Flags;
use crate::agent::Shared;
use crate::convert::{Format, convert};
use crate::intake::Board;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The exit code of a wrong command line, as in Go programs.
const USAGE: u8 = 2;

/// Runs `larch-agent` with the arguments and the environment of the process.
pub fn main() -> ExitCode {
    let arguments: Vec<String> =
        std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let environment = Environment::of_process();
    let machine =
        std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_else(|_| "localhost".to_owned());
    let hostname =
        environment.get("HOSTNAME").filter(|name| !name.is_empty()).unwrap_or(machine.trim()).to_owned();
    let flags = match Flags::parse(&arguments, environment, hostname) {
        Ok(flags) => flags,
        Err(error) => {
            eprintln!("larch-agent: {error}: see larch-agent --help");
            return ExitCode::from(USAGE);
        }
    };
    let result = if arguments.is_empty() || flags.is_set("help") {
        print(include_str!("help.txt"))
    } else if flags.is_set("version") {
        print(&format!("larch-agent {VERSION}\n"))
    } else if arguments[0] == "convert" {
        convert_file(&flags)
    } else {
        run(&flags)
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn convert_file(flags: &Flags) -> Result<(), String> {
    let ([_, name], Some(from)) = (flags.words.as_slice(), flags.value("from")) else {
        return Err("usage: larch-agent convert --from=alloy|promtail FILE".to_owned());
    };
    let text = std::fs::read_to_string(name).map_err(|error| format!("cannot read {name}: {error}"))?;
    let from = from.parse::<Format>().map_err(|error| error.to_string())?;
    let conversion = convert(from, name, &text)?;
    print(&conversion.yaml)?;
    if conversion.untranslated.is_empty() { Ok(()) } else { Err(conversion.untranslated.join("\n")) }
}

fn run(flags: &Flags) -> Result<(), String> {
    let settings = flags.settings()?;
    if flags.is_set("once")
        && settings.scrape_configs.iter().any(|job| !job.sources.is_empty() && !job.sources.stdin)
    {
        return Err("--once only works with files, because other sources have no end".to_owned());
    }
    if flags.is_set("print-config-stderr") {
        eprint!("{}", settings.to_yaml());
    }
    if flags.is_set("check-syntax") {
        settings.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
        return print("The configuration is valid.\n");
    }
    let shared = Shared {
        env: Env::system(),
        scope: Scope::default(),
        registry: registry(),
        counters: Arc::default(),
        board: Board::default(),
        hostname: flags.hostname.as_str().into(),
    };
    let clock = Arc::clone(&shared.env.clock);
    let log = LogOptions {
        level: settings.server.log_level,
        format: settings.server.log_format,
        clock: Arc::new(move || clock.now()),
        metrics: Registry::default(),
    };
    let telemetry = install(Options { log, trace: None }).map_err(|error| error.to_string())?;
    // One thread does the network. Files and stages run on threads for blocking work.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("cannot start: {error}"))?;
    let result = runtime.block_on(serve::serve(flags, settings, shared, telemetry.level()));
    // A thread may still wait for the standard input.
    runtime.shutdown_background();
    telemetry.flush_lines(Duration::from_secs(1));
    result
}

fn registry() -> Registry {
    let registry = Registry::default();
    let build = Spec {
        name: "promtail_build_info",
        help: "Build information. The value is always 1.",
        labels: ["version"],
    };
    registry.gauge(build).with([VERSION]).set(1);
    register_process_metrics(&registry);
    registry
}

fn print(text: &str) -> Result<(), String> {
    std::io::stdout().write_all(text.as_bytes()).map_err(|error| format!("cannot write: {error}"))
}
