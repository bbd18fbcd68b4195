//! The `larch-agent` binary.

fn main() -> std::process::ExitCode {
    larch_agent::main()
}
