//! All roles in one process. This crate only lists them, and never contains logic.

mod allocator;

use std::path::Path;
use std::process::ExitCode;

use larch_launch::Program;
use larch_role::Role;

/// Binaries of the roles. A link with one of these names to `larch` does the same, so that an image needs only one
/// server binary.
const BINARIES: [&str; 7] = [
    "larch-compactor",
    "larch-distributor",
    "larch-index-gateway",
    "larch-ingester",
    "larch-querier",
    "larch-query-frontend",
    "larch-ruler",
];

/// The `main` function of the `larch` binary.
pub fn main() -> ExitCode {
    // In the order of their start. A role starts after those that it calls.
    let mut roles = vec![
        larch_ingester::role(),
        larch_index_gateway::role(),
        larch_distributor::role(),
        larch_querier::role(),
        larch_query_frontend::role(),
        larch_compactor::role(),
        larch_ruler::role(),
    ];
    let Some(name) = link_name() else { return run("larch", roles) };
    roles.retain(|role| name.strip_prefix("larch-") == Some(role.name()));
    run(name, roles)
}

/// The `main` function of each binary: runs its roles, with the web interface.
pub fn run(name: &'static str, roles: Vec<Box<dyn Role>>) -> ExitCode {
    larch_launch::main(Program { name, roles, pages: larch_ui::routes() })
}

/// The name of the link through which this process was started.
fn link_name() -> Option<&'static str> {
    let started_as = std::env::args_os().next()?;
    let file_name = Path::new(&started_as).file_name()?;
    BINARIES.into_iter().find(|name| file_name == *name)
}
