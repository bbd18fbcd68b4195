//! The process: gives up its rights, and runs one statement after the other.

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::Arc;

use datafusion::error::DataFusionError;
use larch_proto::sql::{from_engine, to_engine};
use rustix::process::{Resource, Rlimit, getrlimit, nice, setrlimit};

use crate::connection::Connection;
use crate::error::to_failure;
use crate::session::Session;

/// Enough for the deepest expression that the dialect allows, also without optimisations. Only used pages take memory.
const STACK_BYTES: usize = 64 << 20;

/// Pushes and LogQL get three times as much of a busy core as a statement.
const NICENESS: i32 = 5;

const USAGE: &str = "larch-sql runs SQL statements for Larch, which starts it. Put it beside `larch`, and ask with `larchctl sql`.";

/// The `main` function of the binary.
pub fn main() -> ExitCode {
    let argument = std::env::args_os().nth(1).unwrap_or_default();
    let argument = argument.to_str().unwrap_or_default();
    let max_memory = argument.strip_prefix("--max-memory=").and_then(|bytes| bytes.parse().ok());
    let (written, code) = match (argument, max_memory) {
        (_, Some(max_memory)) => match serve(max_memory) {
            Ok(()) => return ExitCode::SUCCESS,
            Err(error) => (writeln!(io::stderr(), "larch-sql: {error}"), ExitCode::FAILURE),
        },
        ("--version" | "-version", _) => {
            (writeln!(io::stdout(), "larch-sql {}", env!("CARGO_PKG_VERSION")), ExitCode::SUCCESS)
        }
        ("--help" | "-help" | "-h", _) => (writeln!(io::stdout(), "{USAGE}"), ExitCode::SUCCESS),
        _ => (writeln!(io::stderr(), "{USAGE}"), ExitCode::from(2)),
    };
    written.map_or(ExitCode::FAILURE, |()| code)
}

/// Returns when the frontend closes the input or dies, whatever the other thread is doing.
fn serve(max_memory: usize) -> io::Result<()> {
    let (connection, input) = Connection::new();
    let session = Session::new(max_memory, &connection).map_err(io::Error::other)?;
    restrict(max_memory)?;
    let engine = std::thread::Builder::new().stack_size(STACK_BYTES);
    engine.spawn(move || run_statements(&session, &connection))?;
    input.read_all()
}

fn restrict(max_memory: usize) -> io::Result<()> {
    let lower = |resource, limit: u64| {
        let limit = Some(getrlimit(resource).maximum.map_or(limit, |maximum| maximum.min(limit)));
        setrlimit(resource, Rlimit { current: limit, maximum: limit })
    };
    lower(Resource::Nofile, 0)?;
    // A core dump would have the rows of a tenant.
    lower(Resource::Core, 0)?;
    // The frontend enforces the limit on resident memory. This one holds while the frontend is slow, and allows for vectors
    // that have just doubled. Some systems refuse it.
    lower(Resource::Data, (max_memory as u64).saturating_mul(2).saturating_add(STACK_BYTES as u64)).ok();
    nice(NICENESS).ok();
    Ok(())
}

fn run_statements(session: &Session, connection: &Arc<Connection>) {
    while let Ok(message) = connection.receive() {
        let to_engine::Kind::Statement(statement) = message else { continue };
        let ran =
            catch_unwind(AssertUnwindSafe(|| session.run(&statement, connection))).unwrap_or_else(|panic| {
                let text = panic
                    .downcast_ref::<String>()
                    .map(String::as_str)
                    .or(panic.downcast_ref::<&str>().copied());
                Err(DataFusionError::Internal(format!("panic: {}", text.unwrap_or_default())))
            });
        let end = match ran {
            Ok(rows) => from_engine::Kind::Done(rows),
            Err(error) => from_engine::Kind::Failed(to_failure(&error).into()),
        };
        if connection.send(end).is_err() {
            return;
        }
    }
}
