//! `sql`: runs statements from an argument, a file, stdin or a prompt.

mod download;
mod errors;
mod prompt;
mod runner;
mod script;
mod table;

use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
pub(crate) use download::write_body;
pub(crate) use errors::{has_too_many_rows, lacks_sql, sql_failure};
use runner::Runner;

use crate::failure::Failure;
use crate::input::open_input;
use crate::process::block_on_with_grace;

/// Sixteen statements of the largest size that a server accepts.
const MAX_SCRIPT_BYTES: u64 = 1 << 20;

/// After Ctrl-C, there is so much time to remove an unfinished file.
const GRACE: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
#[command(
    mut_arg("since", |since| since.help("Length of the range, such as 15m, 1h or 7d. It narrows the statement's own")),
    after_help = r#"Examples:
  larchctl sql 'SELECT level, count(*) AS lines FROM logs GROUP BY level' --since 1h
  larchctl sql 'SELECT * FROM logs WHERE request_id = $id' --param id=r-41 --since 1d
  larchctl sql --file report.sql --from yesterday --to today --save report.parquet
  larchctl sql

Each label, and each field of a JSON or logfmt line, is a column of the table `logs`. Without a time range in the statement or the flags, the server reads as far back as one query may."#
)]
pub(crate) struct SqlArgs {
    /// One SELECT or EXPLAIN, or several with `;` between them [default: stdin, or a prompt on a terminal]
    statement: Option<String>,
    /// Reads the statements from a file
    #[arg(short, long, value_name = "FILE", conflicts_with = "statement")]
    file: Option<PathBuf>,
    #[command(flatten)]
    runner: Runner,
}

pub(crate) fn run(SqlArgs { statement, file, runner }: &SqlArgs) -> Result<(), Failure> {
    runner.check()?;
    let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal() && runner.save.is_none();
    let text = match (statement, file) {
        (Some(statement), _) => statement.clone(),
        (None, Some(file)) => read_script(file)?,
        (None, None) if is_interactive => return prompt::run(runner),
        (None, None) => read_script(Path::new("-"))?,
    };
    let statements = script::split(&text).statements;
    if statements.is_empty() {
        return Err(Failure::Usage(
            "there is no statement: pass one, such as 'SELECT * FROM logs LIMIT 10'".to_owned(),
        ));
    }
    let run_all = runner.run_all(&statements);
    block_on_with_grace(GRACE, |stop| async move {
        stop.run_until_cancelled(run_all).await.unwrap_or(Err(Failure::Interrupted))
    })
}

fn read_script(path: &Path) -> Result<String, Failure> {
    let mut input = open_input(path)?.take(MAX_SCRIPT_BYTES + 1);
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes).map_err(|error| Failure::input(path, error))?;
    if input.limit() == 0 {
        return Err(Failure::input(path, "the statements exceed 1 MiB: run them in several calls"));
    }
    let text = String::from_utf8(bytes).map_err(|error| Failure::input(path, error))?;
    // Editors on Windows begin a file with a byte order mark.
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}
