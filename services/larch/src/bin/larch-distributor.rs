//! The `larch-distributor` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-distributor", vec![larch_distributor::role()])
}
