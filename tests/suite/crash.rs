//! Kills a process repeatedly while clients push and rows are flushed. Acknowledged lines must exist exactly once and
//! others at most once, even if clients retry.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};

use larch_testkit::http::{Client, DEADLINE, with_query};
use larch_testkit::process::ServerProcess;
use larch_testkit::soak;
use larch_tests::{binary, lines_in, now, push_json};
use larch_types::{Span, Timestamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

const SEED: u64 = 20_261_001;
const CLIENTS: usize = 4;
/// Maximum number of acknowledged pushes before the process is killed.
const MOST_PUSHES: usize = 100;
/// Maximum additional delay before the kill, so that it can happen anywhere during a write.
const MOST_SPINS: u32 = 200_000;
/// Maximum number of flushes per round.
const MOST_FLUSHES: usize = 2;
/// Lines per push in the client's own stream, and in the stream that all clients share.
const OWN_LINES: usize = 3;
const SHARED_LINES: usize = 2;
/// Default limit for rows in a response. Each client writes fewer.
const QUERY_LIMIT: usize = 5000;

/// The pushes of one client and their outcomes.
#[derive(Debug)]
struct Sender {
    id: usize,
    begin: Timestamp,
    next: usize,
    acknowledged: BTreeSet<usize>,
    /// Pushes without a response. Each one may or may not be stored.
    unanswered: BTreeSet<usize>,
    /// A push without a response that the client will retry.
    again: Option<usize>,
}

/// Time of the kill.
#[derive(Debug)]
struct Moment {
    /// Number of responses, over all clients, before the kill.
    pushes: usize,
    /// Responses after which rows are flushed.
    flush_after: Vec<usize>,
    /// Additional delay.
    spins: u32,
}

#[test]
fn acknowledged_lines_survive_crashes_exactly_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut random = StdRng::seed_from_u64(SEED);
    let begin = now();
    let mut senders: Vec<Sender> = (0..CLIENTS).map(|id| Sender::new(id, begin)).collect();
    let rounds: usize = soak::size(4, 20);
    for round in 0..rounds {
        // Killed during the replay.
        if random.random_ratio(1, 4) {
            start(folder.path()).kill();
        }
        let larch = start(folder.path());
        larch.get_until("/ready", |answer| answer.status == 200);
        check_all(&larch, &senders, &format!("seed {SEED}, round {round}"));
        for sender in &mut senders {
            sender.again = sender.again.filter(|_| random.random_ratio(2, 3));
        }
        let pushes = random.random_range(0..MOST_PUSHES);
        let flushes = random.random_range(0..=MOST_FLUSHES);
        let moment = Moment {
            pushes,
            flush_after: (0..flushes).map(|_| random.random_range(0..=pushes)).collect(),
            spins: random.random_range(0..MOST_SPINS),
        };
        push_until_killed(larch, &mut senders, &moment);
    }
    let larch = start(folder.path());
    larch.get_until("/ready", |answer| answer.status == 200);
    check_all(&larch, &senders, &format!("seed {SEED}, at the end"));
    for sender in &mut senders {
        while let Some(number) = sender.unanswered.first().copied() {
            sender.push(&mut larch.client(), number).expect("an answer");
        }
    }
    check_all(&larch, &senders, &format!("seed {SEED}, after every push was tried again"));
    let answered: usize = senders.iter().map(|sender| sender.acknowledged.len()).sum();
    assert!(answered > rounds, "{answered} pushes were answered in {rounds} rounds");
    larch.stop();
}

fn start(folder: &Path) -> ServerProcess {
    let mut command = binary("larch");
    command.current_dir(folder).env_clear().arg("-server.http-listen-port=0");
    // Ignores a full disk of the test machine.
    command.arg("-ingester.wal.disk-full-threshold=0");
    ServerProcess::start(command)
}

/// All clients push until the process is killed.
fn push_until_killed(larch: ServerProcess, senders: &mut [Sender], moment: &Moment) {
    // The channel has enough capacity, so clients never block.
    let (answered, answers) = sync_channel(1_000_000);
    let address = larch.address();
    std::thread::scope(|scope| {
        for sender in senders {
            let answered = answered.clone();
            scope.spawn(move || sender.push_until_refused(address, &answered));
        }
        drop(answered);
        for count in 0..=moment.pushes {
            for _ in moment.flush_after.iter().filter(|after| **after == count) {
                scope.spawn(move || flush(address));
            }
            if count < moment.pushes {
                answers.recv_timeout(DEADLINE).expect("the process answers until it is killed");
            }
        }
        for _ in 0..moment.spins {
            std::hint::spin_loop();
        }
        larch.kill();
    });
}

fn flush(address: SocketAddr) {
    // The process may be killed during the request.
    if let Ok(answer) = Client::new(address).post("/flush", &[], b"") {
        assert_eq!(answer.status, 204, "{}", answer.body);
    }
}

impl Sender {
    fn new(id: usize, begin: Timestamp) -> Self {
        let acknowledged = BTreeSet::new();
        let unanswered = BTreeSet::new();
        Self { id, begin, next: 0, acknowledged, unanswered, again: None }
    }

    fn push_until_refused(&mut self, address: SocketAddr, answered: &SyncSender<()>) {
        let mut client = Client::new(address);
        loop {
            let number = self.again.take().unwrap_or(self.next);
            self.next = self.next.max(number + 1);
            if self.push(&mut client, number).is_err() {
                self.again = Some(number);
                return;
            }
            // The receiver may be gone.
            answered.send(()).ok();
        }
    }

    /// Sends a push and records whether it was acknowledged.
    fn push(&mut self, client: &mut Client, number: usize) -> io::Result<()> {
        self.unanswered.insert(number);
        let mut streams = Vec::new();
        for (stream, lines) in self.parts(number) {
            // All lines of a push have the same timestamp, and clients share timestamps.
            let time = self.begin.plus(Span::from_millis(number as i64)).nanos().to_string();
            let values: Vec<Value> = lines.iter().map(|line| json!([time, line])).collect();
            streams.push(json!({"stream": {"job": "crash", "of": stream}, "values": values}));
        }
        let answer = push_json(client, None, &streams)?;
        assert_eq!(answer.status, 204, "{}", answer.body);
        self.unanswered.remove(&number);
        self.acknowledged.insert(number);
        Ok(())
    }

    /// Returns the streams and lines of a push. Lines are unique, and a retried push has the same lines.
    fn parts(&self, number: usize) -> [(String, Vec<String>); 2] {
        let lines = |kind: &str, count: usize| {
            (0..count).map(|line| format!("client-{} push {number} {kind} {line}", self.id)).collect()
        };
        [
            (format!("client-{}", self.id), lines("own", OWN_LINES)),
            ("all".to_owned(), lines("shared", SHARED_LINES)),
        ]
    }
}

/// Compares the stored lines with the expectations of the clients.
#[track_caller]
fn check_all(larch: &ServerProcess, senders: &[Sender], when: &str) {
    for sender in senders {
        let mut found = rows(larch, sender);
        let total: usize = found.values().sum();
        assert_eq!(
            count(larch, sender),
            total.to_string(),
            "{when}: the count and the rows of {}",
            sender.id
        );
        for number in &sender.acknowledged {
            for (_, lines) in sender.parts(*number) {
                for line in lines {
                    assert_eq!(found.remove(&line), Some(1), "{when}: acknowledged: {line}");
                }
            }
        }
        for number in &sender.unanswered {
            for (stream, lines) in sender.parts(*number) {
                let times: Vec<usize> = lines.iter().map(|line| found.remove(line).unwrap_or(0)).collect();
                // Lines of one stream in a push are stored together or not at all.
                let is_all_or_none = times[0] <= 1 && times.iter().all(|count| *count == times[0]);
                assert!(
                    is_all_or_none,
                    "{when}: unanswered, in {stream}: {lines:?} are there {times:?} times"
                );
            }
        }
        assert!(found.is_empty(), "{when}: never sent: {found:?}");
    }
}

/// Counts how often each line of a client is returned.
fn rows(larch: &ServerProcess, sender: &Sender) -> BTreeMap<String, usize> {
    let query = format!(r#"{{job="crash"}} |= "client-{} ""#, sender.id);
    let start = sender.begin.nanos().to_string();
    let end = end(sender).nanos().to_string();
    let limit = QUERY_LIMIT.to_string();
    let parameters = [("query", query.as_str()), ("start", &start), ("end", &end), ("limit", &limit)];
    let mut rows = BTreeMap::new();
    for line in lines_in(&larch.get(&with_query("/loki/api/v1/query_range", parameters))) {
        *rows.entry(line).or_default() += 1;
    }
    assert!(rows.len() < QUERY_LIMIT, "more lines than one query returns");
    rows
}

/// Counts the lines of a client with a metric query.
fn count(larch: &ServerProcess, sender: &Sender) -> String {
    let query = format!(r#"sum(count_over_time({{job="crash"}} |= "client-{} " [2h]))"#, sender.id);
    let time = end(sender).nanos().to_string();
    let answer = ask(larch, &with_query("/loki/api/v1/query", [("query", query.as_str()), ("time", &time)]));
    let sample = answer["data"]["result"].as_array().expect("samples").first();
    sample.map_or("0", |sample| sample["value"][1].as_str().expect("a number")).to_owned()
}

/// A time after all rows.
fn end(sender: &Sender) -> Timestamp {
    sender.begin.plus(Span::from_hours(1))
}

#[track_caller]
fn ask(larch: &ServerProcess, path: &str) -> Value {
    let answer = larch.get(path);
    assert_eq!(answer.status, 200, "{path}: {}", answer.body);
    serde_json::from_str(&answer.body).expect(&answer.body)
}
