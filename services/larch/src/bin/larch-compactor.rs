//! The `larch-compactor` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-compactor", vec![larch_compactor::role()])
}
