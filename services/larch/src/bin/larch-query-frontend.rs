//! The `larch-query-frontend` binary.

fn main() -> std::process::ExitCode {
    larch::run("larch-query-frontend", vec![larch_query_frontend::role()])
}
