//! `larch-sql`, as a part of this package, so that cargo rebuilds it for the tests.

fn main() -> std::process::ExitCode {
    larch_sql::main()
}
