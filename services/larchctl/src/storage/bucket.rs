//! `bucket`: runs the program `larch-bucket`.
//!
//! It is a separate program because the AWS SDK would slow down every build of `larchctl`.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

use clap::Args;

use super::access::store_help;
use crate::failure::Failure;

const PROGRAM: &str = "larch-bucket";

const EXAMPLES: &str = "  larchctl bucket create -config.file=larch.yaml --keep-deleted-days 14
  larchctl bucket check -config.file=larch.yaml";

/// Create or check the S3 bucket of a configuration
///
/// It runs the program larch-bucket, which exits with 1 if it finds a problem.
#[derive(Debug, Args)]
#[command(after_help = store_help(EXAMPLES), arg_required_else_help = true)]
pub(crate) struct BucketArgs {
    /// `create` or `check`, followed by flags
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl BucketArgs {
    /// Replaces this process with the program beside it or in `PATH`. Returns only if that fails.
    pub(crate) fn run(self) -> Result<(), Failure> {
        let beside = std::env::current_exe().ok().map(|path| path.with_file_name(PROGRAM));
        let program = beside.filter(|path| path.is_file()).unwrap_or_else(|| PROGRAM.into());
        let error = Command::new(program).args(self.arguments).exec();
        Err(Failure::Command(format!(
            "cannot run {PROGRAM}: {error}; install it with `cargo install --locked --path services/bucket`"
        )))
    }
}
