//! The flags and the question of commands that change or remove something.

use clap::Args;

use crate::failure::Failure;
use crate::terminal::{confirm, note};

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ConsentArgs {
    /// Does not ask. Scripts need this
    #[arg(short, long)]
    yes: bool,
    /// Only shows what would happen
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl ConsentArgs {
    /// Returns `false` for a dry run. A refusal is a failure, so that `a && b` stops.
    pub(crate) fn allows(self, question: &str) -> Result<bool, Failure> {
        if self.dry_run {
            note("Dry run: nothing was changed.");
            return Ok(false);
        }
        if self.yes || confirm(question)? {
            Ok(true)
        } else {
            Err(Failure::Command("nothing was changed".to_owned()))
        }
    }
}
