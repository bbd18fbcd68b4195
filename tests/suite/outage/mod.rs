//! Object storage fails while clients push to a process with a small disk budget. Pushes continue until the budget is
//! used up and then fail with the reason. Queries succeed or fail with a reason. The process is killed during the
//! outage. Afterwards, every acknowledged row is in the store exactly once.
//!
//! The outage ends when all of this was observed. In a soak, it lasts at least ten seconds.

mod moves;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use larch_testkit::http::{DEADLINE, HttpResponse, with_query};
use larch_testkit::process::{ServerProcess, with_config};
use larch_testkit::soak;
use larch_tests::{StoreMode, StoreServer, binary, json_stream, lines_in, now, push_json, start_larch};
use larch_types::{Span, Timestamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use regex::Regex;
use serde_json::json;

/// Budget for the log and segment files.
const BUDGET: u64 = 4 << 20;

/// Size of a push: a fortieth of the budget.
const ROWS: usize = 10;
const LINE_BYTES: usize = 10_000;

/// Query all rows after this many pushes.
const QUERY_EVERY: usize = 20;

/// Delay after a rejected push.
const REST: Duration = Duration::from_millis(50);

struct Workload {
    folder: PathBuf,
    settings: String,
    larch: Option<ServerProcess>,
    random: StdRng,
    begin: Timestamp,
    pushes: usize,
    acknowledged: BTreeSet<String>,
    refused: BTreeSet<String>,
    answered: usize,
}

impl Workload {
    fn new(folder: &Path, server: &StoreServer) -> Self {
        let settings = format!(
            "
auth_enabled: false
common: {{path_prefix: ./data, replication_factor: 1, storage: {storage}}}
schema_config: {{configs: [{{from: 2024-01-01, store: tsdb, object_store: s3, schema: v13, index: {{prefix: index_, period: 24h}}}}]}}
ingester:
  flush_check_period: 1s
  flush_op_backoff: {{min_period: 100ms, max_period: 1s}}
  # However full the disk of the test is.
  wal: {{disk_budget: {BUDGET}B, disk_full_threshold: 0}}
limits_config: {{ingestion_rate_mb: 1000, ingestion_burst_size_mb: 1000, per_stream_rate_limit: 1GB, per_stream_rate_limit_burst: 1GB}}
",
            storage = server.settings()
        );
        let begin = now().plus(Span::from_mins(-10));
        let mut workload = Self {
            folder: folder.to_owned(),
            settings,
            larch: None,
            random: StdRng::seed_from_u64(20_261_130),
            begin,
            pushes: 0,
            acknowledged: BTreeSet::new(),
            refused: BTreeSet::new(),
            answered: 0,
        };
        workload.start();
        workload
    }

    fn start(&mut self) {
        self.larch = Some(start_larch(&self.folder, &self.settings));
    }

    fn larch(&self) -> &ServerProcess {
        self.larch.as_ref().expect("a process that runs")
    }

    fn kill(&mut self) {
        self.larch.take().expect("a process that runs").kill();
    }

    /// Pushes random lines, which do not compress.
    fn push(&mut self) -> HttpResponse {
        let mut lines = Vec::new();
        for row in 0..ROWS {
            let noise: String =
                (0..LINE_BYTES).map(|_| char::from(self.random.random_range(b' '..=b'~'))).collect();
            lines.push(format!("{}-{row} {noise}", self.pushes));
        }
        let time = self.begin.plus(Span::from_millis(self.pushes as i64)).nanos();
        let stream = json_stream(&json!({"app": "outage"}), lines.iter().map(|line| (time, line)));
        let answer = push_json(&mut self.larch().client(), None, &[stream]).expect("an answer");
        self.pushes += 1;
        let names = lines.iter().map(|line| name(line));
        match answer.status {
            204 => self.acknowledged.extend(names),
            _ => self.refused.extend(names),
        }
        answer
    }

    /// Queries all rows. Acknowledged rows must appear once and others at most once, or the query must fail with a
    /// reason.
    fn query(&mut self) -> bool {
        let mut found: BTreeMap<String, usize> = BTreeMap::new();
        for first in (0..self.pushes).step_by(QUERY_EVERY) {
            let at = |push: usize| self.begin.plus(Span::from_millis(push as i64)).nanos().to_string();
            let start = at(first);
            let end = at(first + QUERY_EVERY);
            let limit = (QUERY_EVERY * ROWS).to_string();
            let parameters =
                [("query", r#"{app="outage"}"#), ("start", &start), ("end", &end), ("limit", &limit)];
            let answer = self.larch().get(&with_query("/loki/api/v1/query_range", parameters));
            if answer.status != 200 {
                assert!((500..=504).contains(&answer.status), "{answer:?}");
                assert!(!answer.body.trim().is_empty(), "a failure says why");
                return false;
            }
            for line in lines_in(&answer) {
                *found.entry(name(&line)).or_default() += 1;
            }
        }
        for row in &self.acknowledged {
            assert_eq!(found.remove(row), Some(1), "acknowledged: {row}");
        }
        for (row, count) in found {
            assert!(count == 1 && self.refused.contains(&row), "{row} is there {count} times");
        }
        self.answered += 1;
        true
    }

    /// Pushes until the server rejects a push for the given reason.
    fn push_until_refused(&mut self, reason: &Regex) -> HttpResponse {
        let begun = now();
        while now().since(begun) < Span::from(DEADLINE) {
            let answer = self.push();
            match answer.status {
                204 if self.pushes.is_multiple_of(QUERY_EVERY) => drop(self.query()),
                204 => {}
                429 if reason.is_match(&answer.body) => return answer,
                429 => std::thread::park_timeout(REST),
                _ => panic!("{answer:?}"),
            }
        }
        panic!("no push is refused")
    }

    fn push_until_taken(&mut self) {
        let begun = now();
        while self.push().status != 204 {
            assert!(now().since(begun) < Span::from(DEADLINE), "pushes are refused still");
            std::thread::park_timeout(REST);
        }
    }

    /// Waits until all rows are in the object store.
    fn wait_until_all_is_stored(&self) {
        let flushed = self.larch().request("POST", "/flush", &[], "");
        assert_eq!(flushed.status, 204, "{}", flushed.body);
        let is_zero =
            |answer: &HttpResponse, name: &str| answer.body.lines().any(|line| line == format!("{name} 0"));
        self.larch().get_until("/metrics", |answer| {
            is_zero(answer, "loki_ingester_memory_chunks")
                && is_zero(answer, "loki_ingester_flush_queue_length")
        });
    }
}

/// Returns the part of a line before its random data.
fn name(line: &str) -> String {
    line.split(' ').next().unwrap_or_default().to_owned()
}

#[test]
fn nothing_is_lost_while_the_store_is_away() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = StoreServer::start();
    let mut workload = Workload::new(folder.path(), &server);
    // Push more than the budget. Uploads must free space.
    for _ in 0..BUDGET as usize * 5 / 4 / (ROWS * LINE_BYTES) {
        workload.push_until_taken();
    }
    workload.wait_until_all_is_stored();
    assert!(workload.query(), "nothing is in the way");

    let begun = now();
    server.set_mode(StoreMode::Refuses);
    assert!(workload.query(), "what was read once needs no store");
    let full = Regex::new(
        r"the disk budget of the write-ahead log is used up \(\d+ of 4194304 bytes\): \d+ bytes wait for their upload, and uploads fail: ",
    )
    .expect("a pattern");
    let before = workload.acknowledged.len();
    let answer = workload.push_until_refused(&full);
    assert_eq!(answer.header("retry-after"), Some("1"), "{answer:?}");
    assert!(
        answer.body.contains("the store is not available"),
        "it names the failure of the store: {}",
        answer.body
    );
    let taken = workload.acknowledged.len() - before;
    assert!(taken > ROWS, "{taken} rows were taken while the store was away");

    server.set_mode(StoreMode::Closes);
    workload.kill();
    workload.start();
    workload.query();
    let answer = workload.push_until_refused(&full);
    assert_eq!(answer.header("retry-after"), Some("1"), "{answer:?}");
    workload.query();
    while now().since(begun) < Span::from_secs(soak::size(0, 10)) {
        workload.push();
        workload.query();
        std::thread::park_timeout(REST);
    }

    server.set_mode(StoreMode::Answers);
    workload.push_until_taken();
    workload.wait_until_all_is_stored();
    assert!(workload.query(), "the store is back");
    workload.kill();
    std::fs::remove_dir_all(folder.path().join("data/wal")).expect("remove the log");
    workload.start();
    assert!(workload.query(), "the store has all of it");
    println!(
        "{} rows, {} refused, {} queries answered",
        workload.acknowledged.len(),
        workload.refused.len(),
        workload.answered
    );
}
