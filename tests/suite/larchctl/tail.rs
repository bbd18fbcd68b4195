//! `tail` prints each line once, also across lost connections.

use std::io::{BufRead, BufReader, Lines};
use std::process::{Child, ChildStdout};

use larch_tests::now;
use rustix::process::{Pid, Signal, kill_process};

use super::proxy::Proxy;
use super::*;

/// Kills its process when it is dropped.
struct Tail {
    child: Child,
    lines: std::sync::mpsc::Receiver<String>,
}

impl Tail {
    /// The process blocks while the test does not read.
    #[expect(clippy::disallowed_methods, reason = "the thread ends with the process")]
    fn start(address: SocketAddr, flags: &[&str]) -> Self {
        let mut command = larchctl(address, &[&["tail", r#"{app="shop"}"#, "-o", "raw"], flags].concat());
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
        let output: Lines<BufReader<ChildStdout>> =
            BufReader::new(child.stdout.take().expect("its stdout")).lines();
        let (sender, lines) = std::sync::mpsc::sync_channel(0);
        std::thread::spawn(move || output.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Self { child, lines }
    }

    fn read(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.lines.recv_timeout(larch_testkit::http::DEADLINE).expect("a line")).collect()
    }

    /// Presses Ctrl-C, and returns stderr.
    fn stop(mut self) -> String {
        kill_process(Pid::from_child(&self.child), Signal::INT).expect("a signal");
        assert_eq!(self.lines.iter().next(), None);
        assert_eq!(self.child.wait().expect("it ends").code(), Some(130));
        std::io::read_to_string(self.child.stderr.take().expect("its stderr")).expect("text")
    }
}

impl Drop for Tail {
    fn drop(&mut self) {
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }
}

fn push(larch: &Larch, time: i64, lines: &[&str]) {
    larch.push(json!({"app": "shop"}), lines.iter().map(|line| (time, (*line).to_owned())));
}

#[test]
fn reconnects_without_gaps_or_repeats() {
    for hides_larch in [false, true] {
        let larch = Larch::start();
        let proxy = Proxy::start(larch.address(), hides_larch);
        push(&larch, now().nanos() - 9 * SECOND, &["unwanted"]);
        push(&larch, now().nanos() - 8 * SECOND, &["old 1", "old 2"]);
        let tail = Tail::start(proxy.address, &["-n2"]);
        assert_eq!(tail.read(2), ["old 1", "old 2"]);
        let time = now().nanos();
        push(&larch, time, &["live"]);
        assert_eq!(tail.read(1), ["live"]);
        proxy.go_down();
        push(&larch, time, &["same time"]);
        push(&larch, time - 5 * SECOND, &["late"]);
        proxy.come_back();
        let mut gap = tail.read(2);
        gap.sort();
        assert_eq!(gap, ["late", "same time"]);
        push(&larch, now().nanos(), &["live again"]);
        assert_eq!(tail.read(1), ["live again"]);
        assert!(tail.stop().contains("The connection is lost"));
    }
}

#[test]
fn fetches_the_lines_that_the_server_drops() {
    const COUNT: usize = 30_000;
    let larch = Larch::with_settings("per_stream_rate_limit: 1GB, per_stream_rate_limit_burst: 1GB", "");
    push(&larch, now().nanos() - SECOND, &["first"]);
    let tail = Tail::start(larch.address(), &["--since", "5m"]);
    assert_eq!(tail.read(1), ["first"]);
    // More than the buffers of the server and the sockets hold.
    let lines = || (0..COUNT).map(|n| format!("{n:05} {}", "x".repeat(1000)));
    // The server lists only a few of the lines that it drops, and not this late one.
    let late = |(time, line): (i64, String)| {
        (if line.starts_with("27500") { time - 60 * SECOND } else { time }, line)
    };
    larch.push(json!({"app": "shop"}), (now().nanos()..).zip(lines()).map(late));
    let mut got = tail.read(COUNT);
    got.sort();
    assert!(got.into_iter().eq(lines()));
    assert!(tail.stop().contains("The server has dropped lines"));
}
