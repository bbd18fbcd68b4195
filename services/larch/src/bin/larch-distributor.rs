//! The `larch-distributor` binary.

use std::process::ExitCode;

// For its allocator.
use larch as _;
use larch_launch::Program;

fn main() -> ExitCode {
    larch_launch::main(Program { name: "larch-distributor", roles: vec![larch_distributor::role()] })
}
