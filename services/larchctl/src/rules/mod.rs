//! `larchctl rules`: checks and tests rule files, and compares them with the rules of a server.

mod changes;
mod files;
mod server;
mod show;
mod sync;
mod test;

use clap::Subcommand;

use crate::failure::Failure;
use crate::process::block_on;

#[derive(Debug, Subcommand)]
pub(crate) enum RulesCommand {
    /// List the groups of the server
    List(show::ListArgs),
    /// Print groups of the server as a rule file
    #[command(alias = "print")]
    Get(show::GetArgs),
    /// Show how rule files differ from the server. Exits with 1 if they do
    Diff(sync::DiffArgs),
    /// Upload the groups of rule files that differ from the server
    Sync(sync::SyncArgs),
    /// Remove a group or a namespace from the server
    Delete(sync::RemoveArgs),
    /// Check rule files without a server. Exits with 1 if they have problems
    #[command(alias = "check")]
    Lint(files::LintArgs),
    /// Run test files without a server. Exits with 1 if a test fails
    Test(test::TestArgs),
}

impl RulesCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::List(arguments) => block_on(arguments.run()),
            Self::Get(arguments) => block_on(arguments.run()),
            Self::Diff(arguments) => block_on(arguments.run()),
            Self::Sync(arguments) => block_on(arguments.run()),
            Self::Delete(arguments) => block_on(arguments.run()),
            Self::Lint(arguments) => arguments.run(),
            Self::Test(arguments) => arguments.run(),
        }
    }
}
