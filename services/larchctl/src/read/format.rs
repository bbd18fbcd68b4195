//! `fmt`: checks and formats a query without a server.

use std::io::Read;
use std::path::Path;

use clap::Args;
use larch_logql::{MAX_QUERY_BYTES, pretty};

use crate::failure::Failure;
use crate::input::open_input;
use crate::syntax::parse_query;
use crate::terminal::print;

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  larchctl fmt 'sum(rate({app="shop"}|="error"[5m]))by(pod)'
  larchctl fmt < query.logql"#)]
pub(crate) struct FormatArgs {
    /// LogQL, in single quotes [default: stdin]
    query: Option<String>,
    /// Keeps a long query on one line
    #[arg(long)]
    one_line: bool,
}

pub(crate) fn run(FormatArgs { query, one_line }: FormatArgs) -> Result<(), Failure> {
    let mut text = query.clone().unwrap_or_default();
    if query.is_none() {
        let stdin = Path::new("-");
        let mut input = open_input(stdin)?.take(MAX_QUERY_BYTES as u64 + 1);
        input.read_to_string(&mut text).map_err(|error| Failure::input(stdin, error))?;
    }
    let query = parse_query(&text)?;
    print(&if one_line { query.to_string() } else { pretty(&query) })
}
