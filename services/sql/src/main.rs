//! The `larch-sql` binary.

fn main() -> std::process::ExitCode {
    larch_sql::main()
}
