//! Starts the server under test, and the clients that load it.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::thread::scope;

use larch_client::{BlockingClient, ClientOptions, Retries};
use larch_testkit::process::{ServerProcess, with_config};

use crate::Result;

/// Limits that no benchmark reaches.
const LIMITS: &str = "
limits_config: {reject_old_samples: false, max_query_length: 0, max_query_series: 100000, ingestion_rate_mb: 10000,
  ingestion_burst_size_mb: 10000, per_stream_rate_limit: 10GB, per_stream_rate_limit_burst: 10GB,
  max_global_streams_per_user: 0}
";

/// Starts a binary in `folder` and waits until it is ready. `settings` are blocks of its configuration besides the limits.
pub(crate) fn start(binary: &str, folder: &Path, settings: &str, flags: &[&str]) -> Result<ServerProcess> {
    fs::create_dir_all(folder)?;
    let mut command =
        with_config(Command::new(std::path::absolute(binary)?), folder, &format!("{settings}{LIMITS}"));
    command.args(flags);
    let server = ServerProcess::start(command);
    server.get_until("/ready", |answer| answer.status == 200);
    Ok(server)
}

/// A client that does not retry, because a retry would hide in the measured time.
pub(crate) fn connect(address: SocketAddr) -> Result<BlockingClient> {
    let options = ClientOptions { retries: Retries::NONE, ..ClientOptions::default() };
    Ok(BlockingClient::new(address.to_string().parse()?, &options)?)
}

/// Runs `work` on `count` threads, each with a connection of its own. Returns all results, or the first error.
pub(crate) fn with_clients<T: Send>(
    address: SocketAddr,
    count: usize,
    work: impl Fn(&BlockingClient) -> Result<T> + Sync,
) -> Result<Vec<T>> {
    scope(|scope| {
        let threads: Vec<_> = (0..count).map(|_| scope.spawn(|| work(&connect(address)?))).collect();
        threads.into_iter().map(|thread| thread.join().map_err(|_| "a client panicked")?).collect()
    })
}
