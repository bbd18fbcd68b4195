//! Liveness of other processes, from the times of their heartbeats.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use larch_types::{Address, Monotonic};

use crate::member::{Member, MemberState, ServiceKind};
use crate::record::{ProcessPhase, Record};

/// How long a process that has disappeared is listed as unhealthy.
pub(crate) const FORGET_AFTER: Duration = Duration::from_hours(1);

/// The other processes that gossip has told of.
#[derive(Debug)]
pub(crate) struct Table {
    /// Zero disables it: processes are healthy until they are forgotten.
    heartbeat_timeout: Duration,
    processes: HashMap<String, Entry>,
}

/// A restart of the gossip task begins a new generation and counts heartbeats from 0 again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Beat {
    pub(crate) generation: u64,
    pub(crate) count: u64,
}

#[derive(Debug)]
struct Entry {
    beat: Beat,
    changed_at: Monotonic,
    /// The first heartbeat may be an old one that others still repeat. Only a change proves that the process is alive.
    has_changed: bool,
    record: Option<Record>,
}

impl Table {
    pub(crate) fn new(heartbeat_timeout: Duration) -> Self {
        Self { heartbeat_timeout, processes: HashMap::new() }
    }

    /// Notes what gossip says about a process now. `record` is `None` if it has not published anything yet.
    pub(crate) fn observe(&mut self, now: Monotonic, process: &str, beat: Beat, record: Option<Record>) {
        let Some(entry) = self.processes.get_mut(process) else {
            let entry = Entry { beat, changed_at: now, has_changed: false, record };
            self.processes.insert(process.to_owned(), entry);
            return;
        };
        if beat < entry.beat {
            return;
        }
        if beat > entry.beat {
            *entry = Entry { beat, changed_at: now, has_changed: true, record: entry.record.take() };
        }
        if record.is_some() {
            entry.record = record;
        }
    }

    /// The gRPC address of a process, and when its heartbeat changed last.
    pub(crate) fn last_heard(&self, process: &str) -> Option<(Address, Monotonic)> {
        let entry = self.processes.get(process)?;
        Some((entry.record.as_ref()?.members.first()?.address.clone(), entry.changed_at))
    }

    /// Forgets processes that have left or that were silent for long, and returns the services of the others.
    pub(crate) fn members(&mut self, now: Monotonic) -> Vec<Member> {
        self.processes.retain(|_, entry| now.since(entry.changed_at) < FORGET_AFTER);
        let mut members = Vec::new();
        for entry in self.processes.values() {
            let Some(record) = entry.record.as_ref().filter(|record| record.phase != ProcessPhase::Left)
            else {
                continue;
            };
            let silence = now.since(entry.changed_at);
            let is_healthy =
                entry.has_changed && (self.heartbeat_timeout.is_zero() || silence < self.heartbeat_timeout);
            for member in &record.members {
                let state = if is_healthy { member.state } else { MemberState::Unhealthy };
                members.push(Member { state, ..member.clone() });
            }
        }
        remove_replaced(&mut members);
        members
    }
}

/// Removes crashed services whose address belongs to a live one now. Ingesters stay, because they may hold rows.
fn remove_replaced(members: &mut Vec<Member>) {
    let live: HashSet<(ServiceKind, Address)> = members
        .iter()
        .filter(|member| member.state != MemberState::Unhealthy)
        .map(|member| (member.kind, member.address.clone()))
        .collect();
    members.retain(|member| {
        member.state != MemberState::Unhealthy
            || member.kind == ServiceKind::Ingester
            || !live.contains(&(member.kind, member.address.clone()))
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use larch_types::NodeId;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn record(kind: ServiceKind, node: u128, phase: ProcessPhase) -> Option<Record> {
        let node = NodeId::from_u128(node);
        let address = "a:1".parse().unwrap();
        let member = Member { kind, node, address, state: MemberState::Active, process: Arc::default() };
        Some(Record { phase, members: vec![member] })
    }

    fn at(seconds: u64) -> Monotonic {
        Monotonic::from_start(Duration::from_secs(seconds))
    }

    fn beat(count: u64) -> Beat {
        Beat { generation: 1, count }
    }

    fn states(table: &mut Table, seconds: u64) -> Vec<MemberState> {
        table.members(at(seconds)).iter().map(|member| member.state).collect()
    }

    #[test]
    fn heartbeats_decide_about_health() {
        let mut table = Table::new(TIMEOUT);
        let record = || record(ServiceKind::Ingester, 1, ProcessPhase::Active);
        table.observe(at(0), "p", beat(5), record());
        assert_eq!(states(&mut table, 0), [MemberState::Unhealthy], "it may have died long ago");
        table.observe(at(1), "p", beat(6), record());
        assert_eq!(states(&mut table, 1), [MemberState::Active]);
        table.observe(at(50), "p", beat(6), record());
        assert_eq!(states(&mut table, 60), [MemberState::Active]);
        assert_eq!(states(&mut table, 61), [MemberState::Unhealthy]);
        table.observe(at(70), "p", Beat { generation: 2, count: 0 }, None);
        assert_eq!(states(&mut table, 70), [MemberState::Active], "the gossip task has restarted");
        assert_eq!(states(&mut table, 70 + 3600), []);
    }

    #[test]
    fn processes_that_left_are_not_listed() {
        let mut table = Table::new(TIMEOUT);
        table.observe(at(0), "p", beat(1), record(ServiceKind::Ingester, 1, ProcessPhase::Active));
        table.observe(at(1), "p", beat(2), record(ServiceKind::Ingester, 1, ProcessPhase::Left));
        assert_eq!(states(&mut table, 1), []);
    }

    #[test]
    fn a_crashed_service_is_replaced_at_its_address() {
        for (kind, want) in [(ServiceKind::WorkQueue, 1), (ServiceKind::Ingester, 2)] {
            let mut table = Table::new(TIMEOUT);
            for (process, node, seconds) in [("old", 1, 0), ("old", 1, 1), ("new", 2, 99), ("new", 2, 100)] {
                table.observe(at(seconds), process, beat(seconds), record(kind, node, ProcessPhase::Active));
            }
            assert_eq!(states(&mut table, 100).len(), want, "{kind:?}");
        }
    }
}
