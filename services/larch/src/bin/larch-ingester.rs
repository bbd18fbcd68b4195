//! The `larch-ingester` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-ingester", vec![larch_ingester::role()])
}
