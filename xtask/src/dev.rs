//! `cargo xtask dev`: runs `larch` with a temporary directory on a free port until Ctrl-C.

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::failure::Failure;
use crate::repository::{cargo, workspace};

/// Larch flushes its rows when it stops, which can take half a minute.
const STOP_BUDGET: Duration = Duration::from_secs(40);

/// How often to check the server, signals and time.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const READY_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Run each role in its own processes, with a local S3 server
    #[arg(long)]
    pub(crate) cluster: bool,
    /// Build without optimizations
    #[arg(long)]
    pub(crate) debug: bool,
    /// Stop after this time, not on Ctrl-C
    #[arg(long = "for")]
    pub(crate) seconds: Option<u64>,
}

pub(crate) fn run(root: &Path, options: &Options) -> Result<(), Failure> {
    let binary = build(root, options.debug)?;
    let interrupted = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        signal_hook::flag::register(signal, Arc::clone(&interrupted))
            .map_err(|e| Failure::because("wait for signals", e))?;
    }
    let folder = TemporaryFolder::new()?;
    let port = free_port()?;
    let mut command = Command::new(binary);
    // With its own process group, the server does not receive the terminal's Ctrl-C in addition to our
    // signal.
    command.arg(format!("-server.http-listen-port={port}")).current_dir(&folder.path).process_group(0);
    let mut server = command.spawn().map_err(|e| Failure::because("start larch", e))?;
    let stop_after = options.seconds.map(Duration::from_secs);
    let outcome = watch(&mut server, port, &folder.path, stop_after, &interrupted);
    let status = stop(&mut server, STOP_BUDGET)?;
    outcome?;
    println!("larch stopped: {status}");
    Ok(())
}

pub(crate) fn build(root: &Path, debug: bool) -> Result<PathBuf, Failure> {
    build_package(root, "larch", debug)
}

/// Returns the binary that has the name of the package.
pub(crate) fn build_package(root: &Path, package: &str, debug: bool) -> Result<PathBuf, Failure> {
    let mut command = cargo(root);
    command.args(["build", "--locked", "--package", package]);
    if !debug {
        command.arg("--release");
    }
    let status = command.status().map_err(|e| Failure::because("start cargo build", e))?;
    if !status.success() {
        return Err(Failure::new(format!("cargo build failed: {status}")));
    }
    Ok(workspace(root)?.target.join(if debug { "debug" } else { "release" }).join(package))
}

/// Returns when the server should stop. Fails if it exits by itself.
#[expect(clippy::disallowed_methods, reason = "a command line tool may sleep")]
fn watch(
    server: &mut Child,
    port: u16,
    folder: &Path,
    stop_after: Option<Duration>,
    interrupted: &AtomicBool,
) -> Result<(), Failure> {
    let start = Instant::now();
    let mut ready = false;
    while !interrupted.load(Ordering::Relaxed) && stop_after.is_none_or(|limit| start.elapsed() < limit) {
        if let Some(status) =
            server.try_wait().map_err(|e| Failure::because("check whether larch runs", e))?
        {
            return Err(Failure::new(format!("larch exited unexpectedly: {status}")));
        }
        if !ready && is_ready(port) {
            ready = true;
            println!("larch is ready: http://127.0.0.1:{port}, data in {}", folder.display());
            println!("stop it with Ctrl-C");
        }
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn is_ready(port: u16) -> bool {
    let request = || {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let mut stream = TcpStream::connect_timeout(&address, READY_TIMEOUT)?;
        stream.set_read_timeout(Some(READY_TIMEOUT))?;
        stream.set_write_timeout(Some(READY_TIMEOUT))?;
        stream.write_all(b"GET /ready HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")?;
        let mut status = [0; b"HTTP/1.1 200".len()];
        stream.read_exact(&mut status)?;
        std::io::Result::Ok(status == *b"HTTP/1.1 200")
    };
    request().unwrap_or(false)
}

/// Sends SIGTERM to the server, and SIGKILL if it does not exit in time.
#[expect(clippy::disallowed_methods, reason = "a command line tool may sleep")]
pub(crate) fn stop(server: &mut Child, budget: Duration) -> Result<ExitStatus, Failure> {
    let failed = |e| Failure::because("stop larch", e);
    if let Some(status) = server.try_wait().map_err(failed)? {
        return Ok(status);
    }
    // The standard library can only send SIGKILL. Every shell has `kill`.
    let id = server.id().to_string();
    Command::new("sh").args(["-c", "kill -TERM \"$0\"", &id]).status().map_err(failed)?;
    let start = Instant::now();
    while start.elapsed() < budget {
        if let Some(status) = server.try_wait().map_err(failed)? {
            return Ok(status);
        }
        sleep(POLL_INTERVAL);
    }
    println!("larch did not stop in {} s and is killed", budget.as_secs());
    server.kill().map_err(failed)?;
    server.wait().map_err(failed)
}

/// Another process could take the port before the server does. That is unlikely enough for a development
/// tool.
pub(crate) fn free_port() -> Result<u16, Failure> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|listener| listener.local_addr());
    Ok(listener.map_err(|e| Failure::because("find a free port", e))?.port())
}

/// A temporary folder, deleted on drop.
pub(crate) struct TemporaryFolder {
    pub(crate) path: PathBuf,
}

impl TemporaryFolder {
    pub(crate) fn new() -> Result<Self, Failure> {
        let path = std::env::temp_dir().join(format!("larch-dev-{}", std::process::id()));
        fs::create_dir(&path).map_err(|e| Failure::because(format!("make {}", path.display()), e))?;
        Ok(Self { path })
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        if let Err(e) = fs::remove_dir_all(&self.path) {
            eprintln!("cannot remove {}: {e}", self.path.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Stdio;

    use super::*;

    /// Starts a process that waits for input.
    fn start_waiting(program: &str, args: &[&str]) -> Child {
        Command::new(program).args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
    }

    #[test]
    fn kills_a_server_that_ignores_sigterm() {
        let mut server = start_waiting("cat", &[]);
        assert_eq!(stop(&mut server, STOP_BUDGET).unwrap().signal(), Some(SIGTERM));

        let mut stubborn = start_waiting("sh", &["-c", "trap '' TERM; echo ready; read -r line"]);
        let mut output = [0; b"ready".len()];
        stubborn.stdout.as_mut().unwrap().read_exact(&mut output).unwrap();
        let killed = stop(&mut stubborn, Duration::ZERO).unwrap();
        assert_eq!(killed.signal(), Some(signal_hook::consts::SIGKILL));
    }

    #[test]
    fn watches_until_a_signal_or_exit() {
        let interrupted = AtomicBool::new(true);
        let running = AtomicBool::new(false);
        let here = Path::new(".");
        let mut server = start_waiting("cat", &[]);
        assert!(watch(&mut server, 0, here, None, &interrupted).is_ok());
        assert!(watch(&mut server, 0, here, Some(Duration::ZERO), &running).is_ok());
        stop(&mut server, STOP_BUDGET).unwrap();
        let ended = watch(&mut server, 0, here, None, &running).unwrap_err();
        assert!(ended.to_string().starts_with("larch exited unexpectedly: "), "{ended}");
    }

    #[test]
    fn is_ready_on_status_200() {
        for (answer, ready) in
            [("HTTP/1.1 200 OK\r\n\r\n", true), ("HTTP/1.1 503 No\r\n\r\n", false), ("", false)]
        {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
            let port = listener.local_addr().unwrap().port();
            std::thread::scope(|scope| {
                let result = scope.spawn(move || is_ready(port));
                let (mut stream, _) = listener.accept().unwrap();
                let mut request = [0; b"GET /ready ".len()];
                stream.read_exact(&mut request).unwrap();
                assert_eq!(&request, b"GET /ready ");
                stream.write_all(answer.as_bytes()).unwrap();
                drop(stream);
                assert_eq!(result.join().unwrap(), ready, "{answer}");
            });
        }
    }

    #[test]
    fn deletes_the_temporary_folder() {
        let folder = TemporaryFolder::new().unwrap();
        let path = folder.path.clone();
        fs::write(path.join("file"), "x").unwrap();
        drop(folder);
        assert!(!path.try_exists().unwrap());
    }
}
