//! The `larch-query-frontend` binary.

use std::process::ExitCode;

// For its allocator.
use larch as _;
use larch_launch::Program;

fn main() -> ExitCode {
    larch_launch::main(Program { name: "larch-query-frontend", roles: vec![larch_query_frontend::role()] })
}
