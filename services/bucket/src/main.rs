//! `larchctl bucket create|check`: sets up and examines the S3 bucket that a configuration names.
//!
//! It never changes an existing bucket, except for one probe object. No server may depend on this crate.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints")]

mod bucket;
mod check;
mod create;
mod lifecycle;
mod probe;
mod report;

use std::process::ExitCode;

use larch_runtime::Env;

use bucket::Bucket;
use report::Report;

const USAGE: &str = "\
usage: larchctl bucket create [--keep-deleted-days N] [-config.file=FILE ...]
       larchctl bucket check [-config.file=FILE ...]

Both read the same configuration file, flags and environment as a server, and exit with 1 if they find a problem.
Deleted objects can be restored for 7 days, or for N; 0 leaves versioning off.";

/// The default of the Terraform module.
const KEEP_DELETED_DAYS: u16 = 7;

enum Command {
    Create { keep_deleted_days: u16 },
    Check,
}

fn main() -> ExitCode {
    let Some((command, settings)) = parse(std::env::args().skip(1)) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    match run(&command, &settings) {
        Ok(report) => {
            print!("{}", report.text);
            ExitCode::from(u8::from(report.has_problems))
        }
        Err(text) => {
            eprintln!("larchctl: {text}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the command and the flags of settings.
fn parse(mut arguments: impl Iterator<Item = String>) -> Option<(Command, Vec<String>)> {
    let mut command = match arguments.next()?.as_str() {
        "create" => Command::Create { keep_deleted_days: KEEP_DELETED_DAYS },
        "check" => Command::Check,
        _ => return None,
    };
    let mut settings = Vec::new();
    while let Some(argument) = arguments.next() {
        match (argument.as_str(), &mut command) {
            ("--keep-deleted-days", Command::Create { keep_deleted_days }) => {
                *keep_deleted_days = arguments.next()?.parse().ok()?;
            }
            // `create --help` must not create anything.
            ("--help" | "-help" | "-h", _) => return None,
            _ => settings.push(argument),
        }
    }
    Some((command, settings))
}

fn run(command: &Command, settings: &[String]) -> Result<Report, String> {
    let access = larch_launch::configured_bucket(settings)
        .map_err(|error| error.to_string())?
        .ok_or("the configuration names no S3 bucket; set storage_config.object_store.s3.bucket_name")?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("start a runtime: {error}"))?;
    let bucket = runtime.block_on(Bucket::connect(access))?;
    Ok(match command {
        Command::Create { keep_deleted_days } => {
            runtime.block_on(create::run(&bucket, *keep_deleted_days)).map_err(|error| error.to_string())?
        }
        Command::Check => runtime.block_on(check::run(&bucket, &Env::system())),
    })
}
