//! The `larch-ruler` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-ruler", vec![larch_ruler::role()])
}
