//! The `larch-querier` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-querier", vec![larch_querier::role()])
}
