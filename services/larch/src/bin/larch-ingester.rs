//! The `larch-ingester` binary.

use std::process::ExitCode;

// For its allocator.
use larch as _;
use larch_launch::Program;

fn main() -> ExitCode {
    larch_launch::main(Program { name: "larch-ingester", roles: vec![larch_ingester::role()] })
}
