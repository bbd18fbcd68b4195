//! Command line tool: queries a server, inspects segment files, and checks or repairs stored data.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints")]

mod archive;
mod bucket;
mod check;
mod connect;
mod pins;
mod query;
mod repair;
mod report;
mod retention;
mod ring;
mod scale;
mod segment;
mod store;
mod tenants;
mod zone;

use std::process::ExitCode;

use larch_client::{ClientError, SetupError};
use larch_store::CopyDirection;
use store::Command;

const USAGE: &str = "\
usage: larchctl query|explain ADDRESS QUERY [--from TIME] [--to TIME] [--limit N] [--step TIME] [--direction WAY]
       larchctl instant ADDRESS QUERY [--time TIME] [--limit N]
       larchctl labels ADDRESS [NAME] [--from TIME] [--to TIME]
       larchctl series ADDRESS SELECTOR [--from TIME] [--to TIME]
       larchctl check ADDRESS [--old [TENANT]...]
       larchctl ring status ADDRESS [--wait [--timeout 15m]]
       larchctl ring watch ADDRESS
       larchctl ring forget ADDRESS ID [--accept-loss]
       larchctl segment inspect|verify [--json] FILE
       larchctl catalog show [--json] [--tenant ID] [-config.file=FILE ...]
       larchctl catalog rebuild [--dry-run] [--json] [--tenant ID] [-config.file=FILE ...]
       larchctl verify [--json] [--tenant ID] [-config.file=FILE ...]
       larchctl repair [--backup TARGET]... [--accept-loss] [--json] [--tenant ID] [-config.file=FILE ...] [OBJECT]...
       larchctl retention plan [--json] [--tenant ID] [-config.file=FILE ...] [TENANT]...
       larchctl backup [--json] [--tenant ID] [--flush ADDRESS]... [-config.file=FILE ...] TARGET
       larchctl restore [--json] [--tenant ID [--as ID]] [--deletes FILE] [--accept-loss] [-config.file=FILE ...] TARGET
       larchctl pins list [--json] [--tenant ID] [-config.file=FILE ...]
       larchctl pins remove [-config.file=FILE ...] PIN...
       larchctl bucket create [--keep-deleted-days N] [-config.file=FILE ...]
       larchctl bucket check [-config.file=FILE ...]
       larchctl zone KUBERNETES_NODE TEMPLATE FILE
       larchctl prepare-scale STATEFULSET REPLICAS ADDRESS... [--allow-down]

ADDRESS is host:port or http://host:port/prefix of a server. https:// trusts the authorities of the system or of SSL_CERT_FILE,
and https+insecure:// accepts any certificate. Commands with an ADDRESS also accept --tenant ID and --json, and these flags and
variables of logcli:
  --ca-cert FILE            LOKI_CA_CERT_PATH         trusts only this authority
  --cert FILE, --key FILE   LOKI_CLIENT_CERT_PATH, LOKI_CLIENT_KEY_PATH
  --username NAME           LOKI_USERNAME             with LOKI_PASSWORD
  --bearer-token-file FILE  LOKI_BEARER_TOKEN_FILE    or LOKI_BEARER_TOKEN
  --retries N               LOKI_CLIENT_RETRIES       0 by default

`check` pushes a line to the server and finds it again. With --old, it also reads a line of each of the last 30 days.
`ring status` lists the ingesters and exits with 1 unless all are active. With --wait, it succeeds as soon as another zone may be stopped.
`prepare-scale` tells the ingesters that a StatefulSet with REPLICAS pods lacks to leave the ring at their next stop. It exits
with 1 if no ADDRESS answers, except with --allow-down.
`ring watch` prints each change of the ingesters. `ring forget` declares one lost. `verify` reads all stored data and exits with 1 if something is
damaged. `catalog rebuild` restores segments that are missing from the catalog. TARGET is the archive that `backup` writes: a
directory, or the configuration file of another store. Commands without an ADDRESS read the same configuration file, flags and
environment as a server.
`repair` rebuilds damaged objects from the inputs of their merge, the bucket's versions or an archive, and gives up lines only with
--accept-loss. A pin keeps the compactor from deleting objects while `backup`, `repair` or `catalog rebuild` runs.";

/// The `main` function of the `larchctl` binary.
pub fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let is_help = |word: &&str| matches!(*word, "--help" | "-help" | "-h");
    let result = match words.as_slice() {
        // No command may act while its user only asks for help.
        [first, ..] if *first != "bucket" && words.iter().any(is_help) => Ok(USAGE.to_owned()),
        ["query", rest @ ..] => query::run(query::Command::Query, rest),
        ["explain", rest @ ..] => query::run(query::Command::Explain, rest),
        ["instant", rest @ ..] => query::run(query::Command::Instant, rest),
        ["labels", rest @ ..] => query::run(query::Command::Labels, rest),
        ["series", rest @ ..] => query::run(query::Command::Series, rest),
        ["check", rest @ ..] => check::run(rest),
        ["ring", rest @ ..] => ring::run(rest),
        ["segment", rest @ ..] => segment::run(rest),
        ["catalog", "show", rest @ ..] => store::run(Command::Show, rest),
        ["catalog", "rebuild", rest @ ..] => store::run(Command::Rebuild, rest),
        ["verify", rest @ ..] => store::run(Command::Verify, rest),
        ["repair", rest @ ..] => store::run(Command::Repair, rest),
        ["pins", "list", rest @ ..] => store::run(Command::ListPins, rest),
        ["pins", "remove", rest @ ..] => store::run(Command::RemovePins, rest),
        ["retention", "plan", rest @ ..] => store::run(Command::Retention, rest),
        ["backup", rest @ ..] => archive::run(CopyDirection::Archive, rest),
        ["restore", rest @ ..] => archive::run(CopyDirection::Restore, rest),
        ["bucket", rest @ ..] => Err(bucket::exec(rest)),
        ["zone", node, template, file] => zone::run(node, template, file),
        ["prepare-scale", set, replicas, rest @ ..] => scale::run(set, replicas, rest),
        ["help"] => Ok(USAGE.to_owned()),
        _ => Err(Failure::Usage),
    };
    match result {
        Ok(text) => {
            println!("{text}");
            ExitCode::SUCCESS
        }
        Err(Failure::Usage) => {
            eprintln!("{USAGE}");
            ExitCode::from(2)
        }
        Err(Failure::Problems(text)) => {
            println!("{text}");
            ExitCode::FAILURE
        }
        Err(Failure::Command(text)) => {
            eprintln!("larchctl: {text}");
            ExitCode::FAILURE
        }
    }
}

/// Reason for a nonzero exit code.
#[derive(Debug, thiserror::Error)]
enum Failure {
    /// Invalid command line; prints the usage.
    #[error("{USAGE}")]
    Usage,
    /// The command failed.
    #[error("{0}")]
    Command(String),
    /// The command ran and found problems in the data; this is its report.
    #[error("{0}")]
    Problems(String),
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        Self::Command(error.to_string())
    }
}

impl From<SetupError> for Failure {
    fn from(error: SetupError) -> Self {
        Self::Command(error.to_string())
    }
}
