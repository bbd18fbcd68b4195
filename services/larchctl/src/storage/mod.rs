//! Commands for stored data. They need no server, and can run while servers use the store.

mod access;
mod archive;
mod audit;
mod bucket;
mod catalog;
mod findings;
mod pins;
mod repair;
mod retention;
mod segment;
mod verify;

use std::ffi::OsString;

pub(crate) use bucket::BucketArgs;
use clap::Subcommand;
use larch_launch::{Tool, separate_settings, with_existing_store, with_store};
pub(crate) use segment::SegmentCommand;

use crate::failure::Failure;

// These commands open the store with the configuration of a server.
#[derive(Debug, Subcommand)]
pub(crate) enum StoreCommand {
    Verify(verify::VerifyArgs),
    Repair(repair::RepairArgs),
    Backup(Box<archive::BackupArgs>),
    Restore(archive::RestoreArgs),
    #[command(subcommand)]
    Catalog(catalog::CatalogCommand),
    #[command(subcommand)]
    Retention(retention::RetentionCommand),
    #[command(subcommand)]
    Pins(pins::PinsCommand),
    #[command(subcommand)]
    Audit(audit::AuditCommand),
}

impl StoreCommand {
    /// Removes the server's flags from the command line of such a command, and returns them. clap cannot parse them: it
    /// reads `-config.file` as `-c -o -n …`. The first argument is the program.
    pub(crate) fn take_settings(arguments: &mut Vec<OsString>) -> Vec<String> {
        let words = arguments.iter().map(|argument| argument.to_str().map(str::to_owned));
        let words = words.collect::<Option<Vec<String>>>().unwrap_or_default();
        // Other commands do not wait for the list of all settings.
        if !words.iter().any(|word| Self::has_subcommand(word)) {
            return Vec::new();
        }
        let (settings, others) = separate_settings(&words);
        if !others.get(1).is_some_and(|command| Self::has_subcommand(command)) {
            return Vec::new();
        }
        *arguments = others.into_iter().map(OsString::from).collect();
        settings
    }

    pub(crate) fn run(self, settings: &[String]) -> Result<(), Failure> {
        let may_create_store = matches!(self, Self::Restore(_));
        let command = |tool| async move { Box::pin(self.run_on(&tool)).await };
        match may_create_store {
            true => with_store(settings, command)?,
            false => with_existing_store(settings, command)?,
        }
    }

    async fn run_on(self, tool: &Tool) -> Result<(), Failure> {
        match self {
            Self::Verify(command) => command.run(tool).await,
            Self::Repair(command) => command.run(tool).await,
            Self::Backup(command) => command.run(tool).await,
            Self::Restore(command) => command.run(tool).await,
            Self::Catalog(command) => command.run(tool).await,
            Self::Retention(command) => command.run(tool).await,
            Self::Pins(command) => command.run(tool).await,
            Self::Audit(command) => command.run(tool).await,
        }
    }
}
