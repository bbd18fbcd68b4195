//! Records faults, requests and violations, and prints the summary.

use std::collections::{BTreeMap, BTreeSet};

use larch_tests::{Node, now};
use larch_types::{Span, Timestamp};
use parking_lot::Mutex;

use super::machines::STORE;

/// A healed fault still counts for this long, because connections and gossip need time to notice.
pub(super) const AFTERMATH: Span = Span::from_secs(10);

/// Limit for a protected request: one to a healthy process, while at most one zone is affected and the store is well.
const MAX_TIME: Span = Span::from_secs(15);

/// Requests in flight may fail with a process. Without this limit, a cluster that only returns errors would pass.
const MAX_FAILED_PERCENT: usize = 5;

/// The fault during which pushes and queries of rows in memory are protected too.
pub(super) const LONE_HANG: &str = "store-hang-alone";
pub(super) const MEMORY_QUERY: &str = "memory query";

/// Printed for each kind of violation or error.
const EXAMPLES: usize = 5;

#[derive(Default)]
pub(super) struct Report(Mutex<Records>);

#[derive(Default)]
struct Records {
    faults: Vec<FaultRecord>,
    /// By kind of request, and by whether they were protected.
    requests: BTreeMap<(&'static str, bool), Tally>,
    violations: BTreeMap<&'static str, usize>,
    events: BTreeMap<&'static str, usize>,
}

struct FaultRecord {
    kind: &'static str,
    nodes: Vec<Node>,
    begin: Timestamp,
    /// The time at which its processes were ready again.
    end: Option<Timestamp>,
}

#[derive(Default)]
struct Tally {
    requests: usize,
    errors: usize,
    slowest: Span,
}

impl Report {
    /// Returns the number of the fault.
    pub(super) fn begin_fault(&self, kind: &'static str, nodes: &[Node]) -> usize {
        let faults = &mut self.0.lock().faults;
        log(&format!(
            "fault {}: {kind} {:?}",
            faults.len(),
            Vec::from_iter(nodes.iter().map(|node| node.name))
        ));
        faults.push(FaultRecord { kind, nodes: nodes.to_vec(), begin: now(), end: None });
        faults.len() - 1
    }

    pub(super) fn end_fault(&self, number: usize) {
        log(&format!("fault {number} is healed"));
        self.0.lock().faults[number].end = Some(now());
    }

    /// Number of faults that affect a machine now.
    pub(super) fn count_faults(&self, node: Node) -> usize {
        self.0.lock().faults.iter().filter(|fault| fault.end.is_none() && fault.nodes.contains(&node)).count()
    }

    /// The begin of the current [`LONE_HANG`]. Later rows cannot be in the store.
    pub(super) fn lone_hang(&self) -> Option<Timestamp> {
        let records = self.0.lock();
        records
            .faults
            .last()
            .filter(|fault| fault.kind == LONE_HANG && fault.end.is_none())
            .map(|fault| fault.begin)
    }

    /// Records a request to `entry` that has just ended.
    pub(super) fn request(&self, kind: &'static str, entry: Node, begun: Timestamp, error: Option<&str>) {
        let took = now().since(begun);
        let mut records = self.0.lock();
        let faults =
            records.faults.iter().filter(|fault| fault.end.is_none_or(|end| end.plus(AFTERMATH) > begun));
        let needs_store = !["push", MEMORY_QUERY].contains(&kind);
        let faults = faults.filter(|fault| needs_store || fault.kind != LONE_HANG);
        let affected: Vec<Node> = faults.flat_map(|fault| fault.nodes.clone()).collect();
        let zones: BTreeSet<&str> = affected.iter().map(|node| node.zone).collect();
        let is_protected = zones.len() <= 1 && !affected.contains(&STORE) && !affected.contains(&entry);
        let tally = records.requests.entry((kind, is_protected)).or_default();
        tally.requests += 1;
        tally.errors += usize::from(error.is_some());
        tally.slowest = tally.slowest.max(took);
        let is_example = error.is_some() && tally.errors <= EXAMPLES;
        drop(records);
        let text = || {
            format!("{kind} at {} after {:.1} s: {}", entry.name, took.as_secs_f64(), error.unwrap_or("ok"))
        };
        if is_protected && took > MAX_TIME {
            self.violation("a protected request is slow", text());
        } else if is_protected && is_example {
            log(&format!("a protected request has failed: {}", text()));
        }
    }

    /// Counts something for the summary.
    pub(super) fn count(&self, event: &'static str, number: usize) {
        *self.0.lock().events.entry(event).or_default() += number;
    }

    pub(super) fn violation(&self, kind: &'static str, details: String) {
        let mut records = self.0.lock();
        let count = records.violations.entry(kind).or_default();
        *count += 1;
        if *count <= EXAMPLES {
            log(&format!("VIOLATION: {kind}: {details}"));
        }
    }

    /// Prints the summary. Returns whether the run has passed.
    pub(super) fn print(&self) -> bool {
        let mut records = self.0.lock();
        let Records { faults, requests, violations, events } = &mut *records;
        println!(
            "\nProtected: its process and any store that it needs are well, and at most one zone is affected."
        );
        println!("{:<14}{:>10}{:>10}{:>8}{:>10}", "request", "protected", "count", "errors", "slowest");
        for ((kind, is_protected), Tally { requests, errors, slowest }) in requests {
            println!("{kind:<14}{is_protected:>10}{requests:>10}{errors:>8}{:>8.1} s", slowest.as_secs_f64());
            if *is_protected && *errors * 100 > *requests * MAX_FAILED_PERCENT {
                *violations.entry("too many protected requests fail").or_default() += *errors;
            }
        }
        let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
        faults.iter().for_each(|fault| *kinds.entry(fault.kind).or_default() += 1);
        println!("faults: {kinds:?}\nclients: {events:?}\nviolations: {violations:?}");
        violations.is_empty()
    }
}

/// Prints the time as the logs of the servers do.
fn log(text: &str) {
    println!("{} {}", Timestamp::from_millis(now().millis()), text.trim_end());
}
