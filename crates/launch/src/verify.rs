//! `-verify-config`: does all that a start does before it opens a port or a directory, and checks rule files.

use std::process::ExitCode;

use larch_runtime::{Env, Server};
use larch_store::Backing;
use larch_telemetry::{LogLevel, LogOptions, subscriber_over};
use larch_types::with_causes;

use crate::assemble::{assemble, choose_store, open_store};
use crate::console::print_error;
use crate::loaded::LoadedSettings;
use crate::overrides::check_files;
use crate::program::Program;
use crate::run::{log_options, registry};
use crate::store_change::is_directory;

/// Prints the warnings and the verdict. `program` has only the roles that would run.
pub(crate) fn verify(program: &Program, loaded: LoadedSettings, warnings: &[String]) -> ExitCode {
    for warning in warnings {
        print_error(&format!("warning: {warning}\n"));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("start the runtime: {error}"));
    match runtime.and_then(|runtime| runtime.block_on(check(program, loaded))) {
        Ok(()) => {
            print_error("config is valid\n");
            ExitCode::SUCCESS
        }
        Err(problem) => {
            print_error(&format!("failed parsing config: {problem}\n"));
            ExitCode::FAILURE
        }
    }
}

async fn check(program: &Program, mut loaded: LoadedSettings) -> Result<(), String> {
    for problem in check_files(&loaded).await? {
        print_error(&format!("warning: {problem}\n"));
    }
    for role in &program.roles {
        role.verify().await.map_err(|error| with_causes(&error))?;
    }
    let metrics = registry(&loaded.shared)?;
    let location = choose_store(&loaded.shared).and_then(|backend| backend.location());
    let backing = match location.map_err(|error| with_causes(&error))? {
        // Opening would create the directory. The client of a bucket sends no request.
        Some(location) if is_directory(&location) => Backing::memory(),
        _ => open_store(&loaded, &metrics).map_err(|error| with_causes(&error))?,
    };
    let serves_grpc = loaded.shared.serves_grpc || loaded.shared.has_cluster();
    Server::check_tls(&loaded.shared.server, serves_grpc).map_err(|error| with_causes(&error))?;
    // The process may run on a machine with other network interfaces.
    let address = &mut loaded.shared.common.ring.instance_addr;
    if address.is_empty() {
        address.push_str("127.0.0.1");
    }
    // Without a fixed gRPC port, a socket would be opened to get one.
    loaded.shared.serves_grpc = true;
    if loaded.shared.server.grpc_listen_port == 0 {
        loaded.shared.server.grpc_listen_port = 9095;
    }
    // Parts of the process may log warnings while they are created.
    let env = Env::system();
    let options = LogOptions { level: LogLevel::Warn, ..log_options(&loaded.shared, &env, &metrics) };
    let _log = tracing::subscriber::set_default(subscriber_over(options, std::io::stderr()).0);
    assemble(program, loaded, &env, &metrics, None, backing).map(drop).map_err(|error| with_causes(&error))
}
