//! The `larch-index-gateway` binary.

use std::process::ExitCode;

// For its allocator.
use larch as _;
use larch_launch::Program;

fn main() -> ExitCode {
    larch_launch::main(Program { name: "larch-index-gateway", roles: vec![larch_index_gateway::role()] })
}
