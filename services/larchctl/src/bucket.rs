//! `bucket`: runs the program `larch-bucket`.
//!
//! It is a separate program because the AWS SDK would slow down every build of `larchctl`.

use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::Failure;

const PROGRAM: &str = "larch-bucket";

/// Replaces this process with the program beside it or in `PATH`. Returns only if that fails.
pub(crate) fn exec(arguments: &[&str]) -> Failure {
    let beside = std::env::current_exe().ok().map(|path| path.with_file_name(PROGRAM));
    let program = beside.filter(|path| path.is_file()).unwrap_or_else(|| PROGRAM.into());
    let error = Command::new(program).args(arguments).exec();
    Failure::Command(format!(
        "cannot run {PROGRAM}: {error}; install it with `cargo install --locked --path services/bucket`"
    ))
}
