//! Runs a built binary: starts it, sends requests and stops it.
//!
//! Tests wait for log lines instead of sleeping. Deadlines only stop tests that would hang.

use std::io::{BufRead, BufReader, Read};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::http::{Client, DEADLINE, HttpResponse};

/// Number of buffered log lines. A process that logs more blocks until the test reads them.
const PENDING_LINES: usize = 100_000;

/// Running server. It is killed when dropped.
#[derive(Debug)]
pub struct ServerProcess {
    child: Child,
    lines: Receiver<String>,
    /// Log lines that were read so far.
    pub log: Vec<String>,
    address: SocketAddr,
}

impl ServerProcess {
    /// Starts a command that serves HTTP and waits until it listens. Its log format must be logfmt, the default.
    pub fn start(mut command: Command) -> Self {
        let mut child =
            command.stderr(Stdio::piped()).stdout(Stdio::null()).spawn().expect("start the binary");
        let stderr = child.stderr.take().expect("standard error is piped");
        let lines = read_lines(stderr);
        let mut running =
            Self { child, lines, log: Vec::new(), address: SocketAddr::from(([0, 0, 0, 0], 0)) };
        let line = running.wait_for_line("serving HTTP");
        let address = line.split(' ').find_map(|field| field.strip_prefix("address="));
        running.address = address.and_then(|text| text.parse().ok()).expect("the line contains the address");
        running
    }

    /// Like [`ServerProcess::start`], and waits until `/ready` succeeds.
    pub fn start_ready(command: Command) -> Self {
        let running = Self::start(command);
        running.get_until("/ready", |answer| answer.status == 200);
        running
    }

    /// HTTP address of the server.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits for a log line that contains the text, and returns it.
    pub fn wait_for_line(&mut self, text: &str) -> String {
        loop {
            match self.lines.recv_timeout(DEADLINE) {
                Ok(line) => {
                    self.log.push(line.clone());
                    if line.contains(text) {
                        return line;
                    }
                }
                Err(RecvTimeoutError::Timeout) => {
                    panic!("no log line with {text:?}:\n{}", self.log.join("\n"))
                }
                Err(RecvTimeoutError::Disconnected) => {
                    panic!("the process ended without a log line with {text:?}:\n{}", self.log.join("\n"))
                }
            }
        }
    }

    /// Returns the log lines that were not read yet, without waiting.
    pub fn take_lines(&mut self) -> Vec<String> {
        let mut lines = std::mem::take(&mut self.log);
        lines.extend(self.lines.try_iter());
        lines
    }

    pub fn get(&self, path: &str) -> HttpResponse {
        self.request("GET", path, &[], "")
    }

    /// Client for several requests over one connection.
    pub fn client(&self) -> Client {
        Client::new(self.address)
    }

    /// Sends a request over a new connection.
    pub fn request(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> HttpResponse {
        let mut all = vec![("connection", "close")];
        all.extend_from_slice(headers);
        match self.client().send(method, path, &all, body.as_bytes()) {
            Ok(response) => response,
            Err(error) => {
                let log: Vec<String> = self.log.iter().cloned().chain(self.lines.try_iter()).collect();
                panic!("{method} {path}: {error}; log of the process:\n{}", log.join("\n"))
            }
        }
    }

    /// Repeats a request until its response is as wanted, for changes that happen in the background.
    pub fn get_until(&self, path: &str, wanted: impl Fn(&HttpResponse) -> bool) -> HttpResponse {
        self.request_until(path, &[], wanted)
    }

    /// Like [`ServerProcess::get_until`], for pages that are also available as JSON.
    pub fn get_json_until(&self, path: &str, wanted: impl Fn(&Value) -> bool) {
        self.request_until(path, &[("accept", "application/json")], |answer| {
            serde_json::from_str(&answer.body).is_ok_and(|body| wanted(&body))
        });
    }

    /// Like [`ServerProcess::get_until`], with headers.
    pub fn request_until(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        wanted: impl Fn(&HttpResponse) -> bool,
    ) -> HttpResponse {
        // Number of requests. The pauses between them add up to the deadline.
        const ROUNDS: u32 = 1200;
        let mut response = self.request("GET", path, headers, "");
        for _ in 0..ROUNDS {
            if wanted(&response) {
                return response;
            }
            std::thread::park_timeout(DEADLINE / ROUNDS);
            response = self.request("GET", path, headers, "");
        }
        panic!("{path} did not return the wanted response in time, but: {response:?}")
    }

    pub fn signal(&self, signal: Signal) {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal).expect("send a signal");
    }

    /// CPU time of the process so far.
    pub fn cpu_time(&self) -> Duration {
        cpu_time(self.pid())
    }

    /// Waits for a moment in which no thread runs or waits for a core. That does not depend on the load of the machine.
    pub fn wait_until_idle(&self) {
        const ROUNDS: u32 = 1200;
        let is_running = |stat: String| stat.rsplit(')').next().is_some_and(|rest| rest.starts_with(" R"));
        let mut running = 0;
        for _ in 0..ROUNDS {
            std::thread::park_timeout(DEADLINE / ROUNDS);
            let threads =
                std::fs::read_dir(format!("/proc/{}/task", self.child.id())).expect("list the threads");
            // A thread may have ended since the listing.
            let states = threads.flatten().map(|thread| std::fs::read_to_string(thread.path().join("stat")));
            running = states.map(|stat| usize::from(stat.is_ok_and(is_running))).sum();
            if running == 0 {
                return;
            }
        }
        panic!("the process did not become idle in time: {running} threads are running")
    }

    /// Peak memory usage in bytes.
    pub fn peak_memory(&self) -> u64 {
        memory(self.pid(), "VmHWM")
    }

    /// Kills the process immediately and waits until it is gone. Unlike a power cut, this loses no written
    /// data.
    pub fn kill(mut self) {
        self.signal(Signal::KILL);
        self.wait();
    }

    /// Stops the process and returns its exit status and log. Fails the test if the log contains an error.
    pub fn stop(mut self) -> (ExitStatus, Vec<String>) {
        self.signal(Signal::TERM);
        let (status, log) = self.wait();
        let errors: Vec<&String> = log.iter().filter(|line| line.contains(" level=error ")).collect();
        assert!(errors.is_empty(), "errors in the log: {errors:#?}");
        (status, log)
    }

    /// Waits until the process ends, and returns its exit status and log.
    pub fn wait(&mut self) -> (ExitStatus, Vec<String>) {
        loop {
            match self.lines.recv_timeout(DEADLINE) {
                Ok(line) => self.log.push(line),
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => {
                    panic!("the process does not end:\n{}", self.log.join("\n"))
                }
            }
        }
        let status = self.child.wait().expect("the exit status");
        (status, std::mem::take(&mut self.log))
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // Fails if the process has ended already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// CPU time of any process so far.
pub fn cpu_time(pid: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("read the state of the process");
    // Time in user mode and in the kernel, in hundredths of a second.
    let ticks = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11).take(2);
    Duration::from_millis(10 * ticks.map(|ticks| ticks.parse::<u64>().expect("a number")).sum::<u64>())
}

/// Memory of any process in bytes. The field `VmRSS` has the current amount, and `VmHWM` its peak.
pub fn memory(pid: u32, field: &str) -> u64 {
    let status =
        std::fs::read_to_string(format!("/proc/{pid}/status")).expect("read the state of the process");
    let value = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':')).expect(field);
    let kib: u64 = value.trim().trim_end_matches(" kB").parse().expect("a number");
    kib * 1024
}

#[expect(clippy::disallowed_methods, reason = "the thread reads a pipe and ends with it")]
fn read_lines(pipe: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = sync_channel(PENDING_LINES);
    std::thread::spawn(move || {
        for line in BufReader::new(pipe).lines() {
            let Ok(line) = line else { return };
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    receiver
}

/// Makes a command use this configuration, write only below `folder`, and listen on free loopback ports.
pub fn with_config(mut command: Command, folder: &std::path::Path, configuration: &str) -> Command {
    let file = folder.join("larch.yaml");
    std::fs::write(&file, configuration).expect("write the configuration");
    command.current_dir(folder).env_clear().arg("-config.file=larch.yaml").args([
        "-server.http-listen-address=127.0.0.1",
        "-server.http-listen-port=0",
        "-server.grpc-listen-address=127.0.0.1",
        // A process of a cluster announces its port before it listens there.
        &format!("-server.grpc-listen-port={}", free_port()),
        "-memberlist.bind-addr=127.0.0.1",
        "-memberlist.bind-port=0",
    ]);
    command
}

/// Returns a TCP port on loopback that nobody uses now.
pub fn free_port() -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    listener.local_addr().expect("the port").port()
}
