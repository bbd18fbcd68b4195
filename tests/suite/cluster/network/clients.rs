//! Clients that push, query and tail through all processes, and check what they get.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use larch_testkit::http::{Client, HttpResponse, with_query};
use larch_tests::{Node, PUSH, Socket, TailEvent, now};
use larch_types::{Span, Timestamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::ledger::{LINES, Ledger, SELECTOR, lines_of};
use super::machines::{Machines, SERVERS};
use super::report::{MEMORY_QUERY, Report};
use super::wait_until;
use crate::cluster::load::{EndOnDrop, TENANT, counted};

/// Clients of each kind.
const CLIENTS: usize = 4;

/// Pause between the pushes of a client. Debug binaries get a light load.
const PUSH_PAUSE: Duration = Duration::from_millis(if cfg!(debug_assertions) { 500 } else { 50 });
const QUERY_PAUSE: Duration = Duration::from_millis(if cfg!(debug_assertions) { 1500 } else { 300 });

/// Twice the limit for a protected request.
const TIMEOUT: Duration = Duration::from_secs(30);

const LOG_QUERY: &str = "log query";

/// Range of a log query.
const WINDOW: Span = Span::from_secs(20);

/// A tail may be this late with a line, because the faults of a round last up to a minute.
const TAIL_LAG: Span = Span::from_secs(90);

/// Each check goes through all lines that the tail owes.
const CHECK_TAIL_EVERY: Span = Span::from_secs(5);

/// After the last fault, all lines must be in queries and tails within this time.
const FINAL_TIME: Span = Span::from_secs(30);

pub(super) struct Clients<'a> {
    machines: &'a Machines<'a>,
    report: &'a Report,
    ledger: Ledger,
    begin: Timestamp,
    is_over: AtomicBool,
}

impl<'a> Clients<'a> {
    pub(super) fn new(machines: &'a Machines<'a>, report: &'a Report) -> Self {
        Self { machines, report, ledger: Ledger::default(), begin: now(), is_over: AtomicBool::new(false) }
    }

    /// Runs the action under load, and reads all lines afterwards.
    pub(super) fn during(&self, seed: u64, action: impl FnOnce()) {
        let tasks: [fn(&Self, &mut StdRng); 3] = [Self::push, Self::query, Self::tail];
        let mut seeds = StdRng::seed_from_u64(seed);
        std::thread::scope(|scope| {
            for task in tasks.repeat(CLIENTS) {
                let mut random = StdRng::seed_from_u64(seeds.random());
                scope.spawn(move || {
                    while !self.is_over() {
                        task(self, &mut random);
                    }
                });
            }
            let _over = EndOnDrop(&self.is_over);
            action();
        });
        self.read_everything(&mut seeds);
    }

    /// Repeats a push until it is acknowledged, as log shippers do.
    fn push(&self, random: &mut StdRng) {
        let (number, body) = self.ledger.next_push();
        let headers = [("content-type", "application/json"), TENANT];
        while !self.is_over() {
            let answer =
                self.send("push", self.entry(random), |client| client.post(PUSH, &headers, body.as_bytes()));
            if answer.is_some() {
                self.ledger.acknowledge(number);
                self.report.count("acknowledged lines", LINES);
                return sleep(PUSH_PAUSE);
            }
            sleep(PUSH_PAUSE);
        }
    }

    fn query(&self, random: &mut StdRng) {
        let entry = self.entry(random);
        let end = now();
        match (self.report.lone_hang(), random.random_range(0..4)) {
            (Some(begin), _) => self.read_lines(MEMORY_QUERY, entry, begin..end.max(begin).plus(WINDOW)),
            (None, 0 | 1) => self.count_lines(entry),
            (None, 2) => self.read_lines(LOG_QUERY, entry, end.minus(WINDOW)..end),
            (None, _) => {
                let start = Timestamp::from_nanos(random.random_range(self.begin.nanos()..=end.nanos()));
                self.read_lines(LOG_QUERY, entry, start..start.plus(WINDOW))
            }
        };
        sleep(QUERY_PAUSE);
    }

    fn read_everything(&self, random: &mut StdRng) {
        let mut start = self.begin;
        let mut is_answered = true;
        let end = now();
        while start < end && is_answered {
            is_answered = wait_until(FINAL_TIME, || {
                self.read_lines(LOG_QUERY, self.entry(random), start..start.plus(WINDOW))
            });
            start = start.plus(WINDOW);
        }
        if !is_answered || !SERVERS.iter().all(|node| wait_until(FINAL_TIME, || self.count_lines(*node))) {
            let details = format!("no answer within {}", FINAL_TIME.to_go());
            self.report.violation("queries fail after all faults are healed", details);
        }
    }

    /// Returns whether there was an answer.
    fn read_lines(&self, kind: &'static str, entry: Node, times: Range<Timestamp>) -> bool {
        let begun = now();
        let [start, end] = [times.start, times.end].map(|time| time.nanos().to_string());
        let parameters = [("query", SELECTOR), ("start", &start), ("end", &end), ("limit", "1000000")];
        let path = with_query("/loki/api/v1/query_range", parameters);
        let Some(answer) = self.send(kind, entry, |client| client.get(&path, &[TENANT])) else {
            return false;
        };
        let body: Value = serde_json::from_str(&answer.body).expect("JSON");
        let verdict = self.ledger.check_lines(&times, begun, &lines_of(&body["data"]["result"]));
        self.judge("a log query is wrong", entry, verdict);
        true
    }

    /// Counts all lines of the run. Returns whether there was an answer.
    fn count_lines(&self, entry: Node) -> bool {
        // The range of an instant query includes its end.
        let begun = now();
        let time = Timestamp::from_millis(now().millis());
        let query = format!(
            "sum(count_over_time({SELECTOR}[{}s]))",
            time.since(self.begin).as_secs_f64() as u64 + 60
        );
        let path =
            with_query("/loki/api/v1/query", [("query", &*query), ("time", &time.nanos().to_string())]);
        let Some(answer) = self.send("count query", entry, |client| client.get(&path, &[TENANT])) else {
            return false;
        };
        let times = self.begin..time.plus(Span::from_nanos(1));
        self.judge(
            "a count is wrong",
            entry,
            self.ledger.check_count(&times, begun, counted(&answer) as usize),
        );
        true
    }

    fn tail(&self, random: &mut StdRng) {
        let entry = self.entry(random);
        let begun = now();
        let path =
            with_query("/loki/api/v1/tail", [("query", SELECTOR), ("start", &begun.nanos().to_string())]);
        let address = self.machines.address(entry);
        let socket = Socket::try_open(address, &path, &[TENANT], TIMEOUT);
        self.report.request("open a tail", entry, begun, socket.as_ref().err().map(String::as_str));
        if let Ok(mut socket) = socket {
            socket.set_patience(Duration::from_secs(1));
            // The cluster cannot close the connection of a machine that has vanished.
            let verdict = self.follow(&mut socket, || self.machines.address(entry) == address);
            self.judge("a tail misses lines", entry, verdict);
        }
        sleep(QUERY_PAUSE);
    }

    /// Reads a tail until it closes or misses a line. It owes the lines that are pushed after its first frame, and
    /// after its last report of dropped entries.
    fn follow(&self, socket: &mut Socket, is_connected: impl Fn() -> bool) -> Result<(), String> {
        let opened = now();
        let mut seen = BTreeSet::new();
        let mut owed_from = None;
        let mut checked = opened;
        let mut ended = None;
        while is_connected() {
            match socket.try_receive() {
                Ok(TailEvent::Frame(frame)) => {
                    let lines = lines_of(&frame["streams"]);
                    self.report.count("lines in tails", lines.len());
                    seen.extend(lines);
                    owed_from.get_or_insert_with(now);
                    if frame["dropped_entries"].as_array().is_some_and(|dropped| !dropped.is_empty()) {
                        self.report.count("frames with dropped_entries", 1);
                        owed_from = Some(now());
                    }
                }
                Ok(TailEvent::Ping) => {}
                Err(error) if error.kind() == ErrorKind::TimedOut => {}
                Ok(TailEvent::Closed { .. } | TailEvent::Disconnected) | Err(_) => break,
            }
            if now().since(checked) < CHECK_TAIL_EVERY {
                continue;
            }
            checked = now();
            ended = ended.or(self.is_over().then_some(checked));
            // A tail that never sends a frame owes lines too.
            let times = owed_from.unwrap_or(opened.plus(FINAL_TIME))..Timestamp::MAX;
            let mut missing = self.ledger.acknowledged(&times, ended.unwrap_or(checked.minus(TAIL_LAG)));
            missing.retain(|line| !seen.contains(line));
            let is_decided = match ended {
                Some(ended) => missing.is_empty() || checked.since(ended) > FINAL_TIME,
                None => !missing.is_empty(),
            };
            if is_decided {
                return self.ledger.check_missing(&missing);
            }
        }
        self.report.count("closed tails", 1);
        Ok(())
    }

    /// Chooses a healthy process, as a load balancer does. Some requests go to any process, because even one that is cut
    /// off must not give a wrong answer.
    fn entry(&self, random: &mut StdRng) -> Node {
        let mut nodes = SERVERS.to_vec();
        nodes.retain(|node| self.report.count_faults(*node) == 0);
        if nodes.is_empty() || random.random_bool(0.05) {
            nodes = SERVERS.to_vec();
        }
        nodes[random.random_range(..nodes.len())]
    }

    /// Returns the response if it is a success.
    fn send(
        &self,
        kind: &'static str,
        entry: Node,
        request: impl FnOnce(&mut Client) -> std::io::Result<HttpResponse>,
    ) -> Option<HttpResponse> {
        // A process with a fault must not keep the clients from the others for long.
        let begun = now();
        let timeout = if self.report.count_faults(entry) == 0 { TIMEOUT } else { TIMEOUT / 6 };
        let result = match request(&mut Client::new(self.machines.address(entry)).with_timeout(timeout)) {
            Ok(answer) if answer.status < 300 => Ok(answer),
            Ok(answer) => Err(format!("{} {}", answer.status, answer.body)),
            Err(error) if error.kind() == ErrorKind::TimedOut => Err("no response".to_owned()),
            Err(error) => Err(error.to_string()),
        };
        self.report.request(kind, entry, begun, result.as_ref().err().map(String::as_str));
        result.ok()
    }

    fn judge(&self, violation: &'static str, entry: Node, verdict: Result<(), String>) {
        if let Err(details) = verdict {
            self.report.violation(violation, format!("at {}: {details}", entry.name));
        }
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }
}
