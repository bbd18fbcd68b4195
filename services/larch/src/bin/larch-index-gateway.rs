//! The `larch-index-gateway` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-index-gateway", vec![larch_index_gateway::role()])
}
