//! The commands, and the module that runs each.

use std::ffi::{OsStr, OsString};

use clap::{CommandFactory, Parser, Subcommand};
use clap_complete::CompleteEnv;

use crate::failure::Failure;
use crate::import::ImportCommand;
use crate::read::{explain, fields, format, labels, query, sizes, tail};
use crate::{cluster, export, habits, manuals, push, sql, storage};

/// Reads, writes and moves logs, and operates Larch. Commands that read LogQL also work against a Loki.
#[derive(Debug, Parser)]
#[command(name = "larchctl", version, max_term_width = 110, after_help = AFTER_HELP)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const AFTER_HELP: &str = r#"Examples:
  larchctl labels
  larchctl query '{app="shop"} |= "error"' --since 1h
  make 2>&1 | larchctl push

The server is http://localhost:3100, unless --addr, LARCH_ADDR or a profile names another.
`larchctl help COMMAND` shows all flags of a command.

Exit codes: 0 done, 1 a difference or a failed check, 2 a mistake in the arguments or the query, 3 the server or the network failed, 4 access denied, 130 interrupted."#;

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the lines or numbers that a query returns
    Query(query::QueryArgs),
    /// Ask with SQL: run statements, or open a prompt
    Sql(Box<sql::SqlArgs>),
    /// Print lines as they arrive
    Tail(tail::TailArgs),
    /// Write all lines of a query into a file
    Export(export::ExportArgs),
    /// Send lines from files or stdin
    Push(push::PushArgs),
    /// List the names of labels, or the values of one
    Labels(labels::LabelsArgs),
    /// List streams
    Series(labels::SeriesArgs),
    /// Count the fields of lines and their most frequent values
    Fields(fields::FieldsArgs),
    /// Group similar lines
    Patterns(fields::PatternsArgs),
    /// Count streams, lines and bytes
    Stats(sizes::StatsArgs),
    /// Show which services or streams write most
    Volume(sizes::VolumeArgs),
    Usage(crate::usage::UsageArgs),
    /// Show what a query reads, and what it skips
    Explain(explain::ExplainArgs),
    /// Check and format a query
    Fmt(format::FormatArgs),
    /// Reports on errors, speed and security, from JSON lines of a server or of files
    Analyze(Box<crate::analyze::AnalyzeArgs>),
    /// Serves read-only tools to an AI agent, with the Model Context Protocol on stdin and stdout
    Mcp(Box<crate::mcp::McpArgs>),
    /// Copies history from another system
    #[command(subcommand)]
    Import(Box<ImportCommand>),
    /// Check, test and upload alerting and recording rules
    #[command(subcommand)]
    Rules(crate::rules::RulesCommand),
    /// Test rules that drop, sample or redact incoming lines
    #[command(subcommand)]
    IngestRules(Box<crate::ingest_rules::IngestRulesCommand>),
    /// Delete lines, and follow or cancel such requests
    #[command(subcommand)]
    Delete(crate::delete::DeleteCommand),
    #[command(subcommand)]
    Access(crate::access::AccessCommand),
    #[command(subcommand)]
    Key(crate::access::KeyCommand),
    Whoami(crate::access::WhoamiArgs),
    Check(cluster::CheckArgs),
    #[command(subcommand)]
    Ring(cluster::RingCommand),
    #[command(flatten)]
    Store(storage::StoreCommand),
    #[command(subcommand)]
    Segment(storage::SegmentCommand),
    Bucket(storage::BucketArgs),
    #[command(hide = true)]
    PrepareScale(cluster::ScaleArgs),
    #[command(hide = true)]
    AgentKey(crate::access::AgentKeyArgs),
    #[command(hide = true)]
    Zone(cluster::ZoneArgs),
    /// Print the script that completes commands and labels in a shell
    Completion(manuals::CompletionArgs),
    /// Write manual pages
    Man(manuals::ManArgs),
}

pub(crate) fn run() -> Result<(), Failure> {
    CompleteEnv::with_factory(Cli::command).var(manuals::COMPLETE_VARIABLE).complete();
    let mut arguments = with_command_first(std::env::args_os().collect());
    let settings = storage::StoreCommand::take_settings(&mut arguments);
    match parse(arguments)?.command {
        Command::Query(args) => query::run(&args),
        Command::Sql(args) => sql::run(&args),
        Command::Tail(args) => tail::run(&args),
        Command::Export(args) => export::run(&args),
        Command::Push(args) => push::run(args),
        Command::Labels(args) => labels::labels(&args),
        Command::Series(args) => labels::series(&args),
        Command::Fields(args) => fields::fields(&args),
        Command::Patterns(args) => fields::patterns(&args),
        Command::Stats(args) => sizes::stats(&args),
        Command::Volume(args) => sizes::volume(&args),
        Command::Usage(command) => command.run(),
        Command::Explain(args) => explain::run(&args),
        Command::Fmt(args) => format::run(args),
        Command::Analyze(command) => command.run(),
        Command::Mcp(command) => command.run(),
        Command::Import(command) => command.run(),
        Command::Rules(command) => command.run(),
        Command::IngestRules(command) => command.run(),
        Command::Delete(command) => command.run(),
        Command::Access(command) => command.run(),
        Command::Key(command) => command.run(),
        Command::Whoami(command) => command.run(),
        Command::Check(command) => command.run(),
        Command::Ring(command) => command.run(),
        Command::Store(command) => command.run(&settings),
        Command::Segment(command) => command.run(),
        Command::Bucket(command) => command.run(),
        Command::PrepareScale(command) => command.run(),
        Command::AgentKey(command) => command.run(),
        Command::Zone(command) => command.run(),
        Command::Completion(args) => manuals::completion(&args),
        Command::Man(args) => manuals::man(&args, Cli::command()),
    }
}

/// Help and most mistakes end the process here.
fn parse(mut words: Vec<OsString>) -> Result<Cli, Failure> {
    let error = match Cli::try_parse_from(&words) {
        Ok(cli) => return Ok(cli),
        Err(error) => error,
    };
    let word = habits::unknown_word(&error).unwrap_or_default();
    if let Some(cure) = habits::cure(&word) {
        return Err(Failure::Usage(format!("there is no `{word}` here: {cure}")));
    }
    // In logcli, each command takes this flag. Those without it have nothing to leave out.
    match words.iter().position(|given| ["-q", "--quiet"].contains(&&*word) && *given == *word) {
        Some(quiet) => {
            words.remove(quiet);
            parse(words)
        }
        None => error.exit(),
    }
}

/// Users of logcli put flags before the command, as in `--addr URL query …`. This moves them behind it.
fn with_command_first(mut words: Vec<OsString>) -> Vec<OsString> {
    let cli = Cli::command();
    let is_command =
        |pair: &[OsString]| cli.find_subcommand(&pair[1]).is_some() && !takes_value(&cli, &pair[0]);
    let Some(first) = words.windows(2).position(is_command) else { return words };
    if !words[1].as_encoded_bytes().starts_with(b"-") {
        return words;
    }
    let mut command = &cli;
    let mut names = 0;
    while let Some(inner) = words.get(1 + first + names).and_then(|word| command.find_subcommand(word)) {
        command = inner;
        names += 1;
    }
    words[1..1 + first + names].rotate_right(names);
    words
}

/// Whether any command has this word as a flag whose value is the next word.
fn takes_value(command: &clap::Command, word: &OsStr) -> bool {
    let is_named = |flag: &clap::Arg| {
        let names = flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default());
        let mut forms =
            names.map(|name| format!("--{name}")).chain(flag.get_short().map(|letter| format!("-{letter}")));
        forms.any(|form| word == form.as_str())
    };
    command.get_arguments().any(|flag| flag.get_action().takes_values() && is_named(flag))
        || command.get_subcommands().any(|inner| takes_value(inner, word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_are_well_formed() {
        Cli::command().debug_assert();
    }

    #[test]
    fn flags_move_behind_the_command() {
        for (words, want) in [
            ("--tenant check labels", "labels --tenant check"),
            ("--org-id query --addr=a rules list", "rules list --org-id query --addr=a"),
            ("--tls-skip-verify labels check", "labels --tls-skip-verify check"),
            ("--tenant=a -l tail push", "push --tenant=a -l tail"),
            ("--tenant check", "--tenant check"),
            ("labels --tenant check", "labels --tenant check"),
        ] {
            let all =
                |words: &str| Vec::from_iter(format!("larchctl {words}").split(' ').map(OsString::from));
            assert_eq!(with_command_first(all(words)), all(want));
        }
    }
}
